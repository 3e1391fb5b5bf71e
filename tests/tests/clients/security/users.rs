//! Common clients log in as users of the cluster.

use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::logins::{add_logins, login, with};
use sapwood_tests::peers::apache;
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, run_checked};

use super::{LIMIT, assert_replicates, librdkafka};

pub(super) const MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";

#[test]
fn a_user_can_log_in_with_every_mechanism_until_deleted() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| address = add_logins(properties));
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let user = |arguments: &[&str]| {
        let arguments = [&["-b", &open, "user"], arguments].concat();
        CmdOutput::by_sapwood(&arguments).expect("sapwood runs")
    };
    let created = user(&["create", "a,b=c", "--password", "it is his"]);
    assert_eq!(created.out, "created user \"a,b=c\"\n", "{created:?}");
    assert_eq!(user(&["create", "a,b=c"]).code, Some(3), "the user exists already");
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let settings = login(&address, mechanism, "a,b=c", "it is his");
        let listed = with(&settings, &["topic", "list"]);
        assert_eq!(listed.code, Some(0), "{mechanism}: {listed:?}");
        run_checked("librdkafka", &mut librdkafka("logged-in", &settings), LIMIT)
            .expect("a round trip");
        let wrong = with(&login(&address, mechanism, "a,b=c", "it is not"), &["topic", "list"]);
        assert_eq!(wrong.code, Some(4), "{mechanism}: {wrong:?}");
    }

    let created = user(&["passwd", "a,b=c"]).out;
    let password = created.lines().next().and_then(|line| line.strip_prefix("password of a,b=c: "));
    let settings = login(&address, "SCRAM-SHA-512", "a,b=c", password.expect("a password"));
    assert_eq!(with(&settings, &["topic", "list"]).code, Some(0));
    let listed = user(&["list", "--no-headers"]).out;
    assert_eq!(listed.trim(), "a,b=c  SCRAM-SHA-256,SCRAM-SHA-512");
    assert_eq!(user(&["delete", "a,b=c", "-y"]).out, "deleted user \"a,b=c\"\n");
    assert_eq!(with(&settings, &["topic", "list"]).code, Some(4));
    assert_eq!(user(&["delete", "a,b=c", "-y"]).code, Some(3));
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn java_clients_log_in_as_users_created_by_kafkas_own_script() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| address = add_logins(properties));
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let credentials = "SCRAM-SHA-256=[iterations=8192,password=hers],SCRAM-SHA-512=[password=hers]";
    let arguments = ["--bootstrap-server", &open, "--alter", "--entity-type", "users"];
    let arguments =
        [&arguments[..], &["--entity-name", "ada", "--add-config", credentials]].concat();
    let output = apache::run_tool("org.apache.kafka.tools.ConfigCommand", &arguments);
    assert!(output.expect("Kafka's tool runs").contains("Completed updating config for user ada."));

    let dir = tempfile::tempdir().expect("a directory");
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let jaas = format!("sasl.jaas.config={MODULE} username=\"ada\" password=\"hers\";");
        let mechanism = format!("sasl.mechanism={mechanism}");
        let lines = ["security.protocol=SASL_PLAINTEXT", &mechanism, &jaas];
        let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
        let arguments = ["--bootstrap-server", &address, "--command-config", &file, "--list"];
        let listed = apache::run_tool("org.apache.kafka.tools.TopicCommand", &arguments);
        listed.expect("Java's client logs in");
        let listed =
            CmdOutput::by_sapwood(&["-b", &address, "--command-config", &file, "topic", "list"]);
        assert_eq!(listed.expect("sapwood runs").code, Some(0));
    }
}

#[test]
fn brokers_log_in_as_a_user_of_their_cluster() {
    let jaas = format!("{MODULE} username=\"broker\" password=\"theirs\";");
    let cluster = Cluster::start_with(3, |_, properties| {
        add_logins(properties);
        // Brokers authenticate as this super user, and so may write the records that they
        // replicate.
        properties.set("authorizer.class.name", AUTHORIZER);
        properties.set("super.users", "User:broker;User:ANONYMOUS");
        properties.set("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", &jaas);
    });
    let mut cluster = cluster.expect("three brokers");
    let bootstrap = cluster.bootstrap();
    let created = ["-b", &bootstrap, "user", "create", "broker", "--password", "theirs"];
    assert_eq!(CmdOutput::by_sapwood(&created).expect("sapwood runs").code, Some(0));
    for broker in &mut cluster.brokers {
        let restarted = broker.restart_with(|properties| {
            properties.set("inter.broker.listener.name", "SASL_PLAINTEXT");
        });
        restarted.expect("a broker");
    }
    assert_replicates(&cluster);
}
