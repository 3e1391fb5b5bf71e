//! Authorization, with common clients.

use sapwood_tests::fixtures::acls::{operator, start};
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::peers::apache;
use sapwood_tests::process::{run, run_checked};

use super::users::MODULE;
use super::{LIMIT, librdkafka};

#[test]
fn acls_limit_what_a_user_can_do_and_see() {
    let (_broker, open, address) = start();
    for topic in ["logs", "secret"] {
        operator(&open, &["topic", "create", topic]);
    }
    let ada = login(&address, "SCRAM-SHA-256", "ada", "hers");
    let as_ada = |command: &[&str]| with(&ada, command);
    let refused = |command: &[&str]| {
        let output = as_ada(command);
        assert_eq!(output.code, Some(4), "{command:?}: {output:?}");
        output
    };
    assert_eq!(as_ada(&["topic", "list", "--no-headers"]).out, "");
    refused(&["topic", "describe", "logs"]);
    refused(&["topic", "describe", "not-there"]);
    refused(&["topic", "create", "hers"]);
    refused(&["topic", "delete", "logs", "-y"]);
    refused(&["acl", "list"]);
    refused(&["user", "list"]);

    let (status, _) = run("librdkafka", &mut librdkafka("logs", &ada), LIMIT).expect("output");
    assert!(!status.success(), "ada has no permission yet");
    operator(&open, &["acl", "create", "--allow", "ada", "--producer", "--topic", "logs"]);
    operator(
        &open,
        &["acl", "create", "--allow", "ada", "--consumer", "--topic", "logs", "--group", "*"],
    );
    // New ACLs also apply to open connections, so a client that retries succeeds.
    run_checked("librdkafka", &mut librdkafka("logs", &ada), LIMIT).expect("a round trip");
    assert!(as_ada(&["topic", "list"]).out.contains("logs"));
    assert!(!as_ada(&["topic", "list"]).out.contains("secret"));
    refused(&["topic", "delete", "logs", "-y"]);
    refused(&["topic", "alter", "logs", "-c", "retention.ms=1000"]);

    operator(&open, &["acl", "create", "--deny", "ada", "--topic", "logs", "--operation", "all"]);
    refused(&["topic", "describe", "logs"]);
    let listed = operator(&open, &["acl", "list", "--user", "ada", "--no-headers"]).out;
    assert!(listed.starts_with("User:ada  *  DENY   ALL "), "{listed}");
    operator(&open, &["acl", "delete", "--user", "ada", "-y"]);
    assert_eq!(operator(&open, &["acl", "list", "--no-headers"]).out, "");
}

#[test]
fn acls_from_kafkas_own_script_apply_to_java_clients() {
    let (_broker, open, address) = start();
    operator(&open, &["topic", "create", "logs-web"]);
    let acls = |arguments: &[&str]| {
        let arguments = [&["--bootstrap-server", &open], arguments].concat();
        apache::run_tool("org.apache.kafka.tools.AclCommand", &arguments).expect("output")
    };
    let added = ["--add", "--allow-principal", "User:ada", "--operation", "Describe", "--topic"];
    acls(&[&added[..], &["logs-", "--resource-pattern-type", "prefixed"]].concat());
    let listed = acls(&["--list", "--principal", "User:ada"]);
    assert!(listed.contains("name=logs-, patternType=PREFIXED"), "{listed}");
    assert!(listed.contains("operation=DESCRIBE, permissionType=ALLOW"), "{listed}");

    let dir = tempfile::tempdir().expect("a directory");
    let jaas = format!("sasl.jaas.config={MODULE} username=\"ada\" password=\"hers\";");
    let lines = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", &jaas];
    let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
    let topics = |arguments: &[&str]| {
        let first = ["--bootstrap-server", &address, "--command-config", &file];
        apache::run_tool("org.apache.kafka.tools.TopicCommand", &[&first, arguments].concat())
    };
    assert!(topics(&["--list"]).expect("ada may list the topic").contains("logs-web"));
    let refused = topics(&["--delete", "--topic", "logs-web"]).expect_err("ada may not delete it");
    assert!(format!("{refused:#}").contains("TopicAuthorizationException"), "{refused:#}");

    acls(&["--remove", "--force", "--topic", "logs-", "--resource-pattern-type", "prefixed"]);
    assert!(!topics(&["--list"]).expect("Kafka's tool runs").contains("logs-web"));
}
