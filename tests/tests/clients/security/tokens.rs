//! Authentication with tokens instead of passwords: OAuth tokens (OAUTHBEARER), and the cluster's
//! delegation tokens (KIP-48).

use std::os::unix::process::CommandExt;

use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::add;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::peers::apache;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_checked, sapwood_command};
use sapwood_tests::provider::{AUDIENCE, Provider};

use super::users::MODULE;
use super::{LIMIT, librdkafka};

const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer";

/// Adds a listener that accepts the tokens of a provider. Returns its address.
fn add_oauth(properties: &mut Properties, provider: &Provider) -> String {
    let address = add(properties, "SASL_PLAINTEXT");
    properties
        .set("sasl.enabled.mechanisms", "OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.url", &provider.keys())
        .set("sasl.oauthbearer.expected.audience", AUDIENCE)
        .set("sasl.oauthbearer.expected.issuer", "us")
        // As in configuration files for Kafka.
        .set(
            "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class",
            &format!("{OAUTH}.OAuthBearerValidatorCallbackHandler"),
        )
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", "User:ada;User:ANONYMOUS");
    address
}

#[test]
fn librdkafka_java_and_our_cli_log_in_with_a_providers_token() {
    let (ada, eve) = (Provider::start("ada", 600), Provider::start("ada", 600));
    let ada = ada.expect("a provider");
    let eve = eve.expect("another provider");
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| address = add_oauth(properties, &ada));
    let _broker = broker.expect("a broker");
    let settings = |tokens: String| {
        vec![
            format!("bootstrap.servers={address}"),
            "security.protocol=SASL_PLAINTEXT".into(),
            "sasl.mechanism=OAUTHBEARER".into(),
            format!("sasl.oauthbearer.token.endpoint.url={tokens}"),
            "sasl.oauthbearer.client.id=us".into(),
            "sasl.oauthbearer.client.secret=ours".into(),
        ]
    };
    let ours = settings(ada.tokens());
    let listed = with(&ours, &["topic", "create", "logs"]);
    assert_eq!(listed.code, Some(0), "{listed:?}");
    let forged = with(&settings(eve.tokens()), &["topic", "list"]);
    assert_eq!(forged.code, Some(4), "a token of another provider must be rejected: {forged:?}");

    let mut theirs = ours.clone();
    theirs.push("sasl.oauthbearer.method=oidc".into());
    run_checked("librdkafka", &mut librdkafka("signed", &theirs), LIMIT).expect("a round trip");

    let dir = tempfile::tempdir().expect("a directory");
    let jaas = format!(
        "sasl.jaas.config={OAUTH}.OAuthBearerLoginModule required clientId=\"us\" clientSecret=\"ours\";"
    );
    let handler =
        format!("sasl.login.callback.handler.class={OAUTH}.OAuthBearerLoginCallbackHandler");
    let from = format!("sasl.oauthbearer.token.endpoint.url={}", ada.tokens());
    let lines =
        ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", &jaas, &handler, &from];
    let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
    let mut topics = apache::tool("org.apache.kafka.tools.TopicCommand").expect("the tool");
    topics.args(["--bootstrap-server", &address, "--command-config", &file, "--list"]);
    let allowed = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={}", ada.tokens());
    topics.env("JAVA_TOOL_OPTIONS", allowed);
    let listed = run_checked("TopicCommand", &mut topics, LIMIT).expect("Java's client logs in");
    assert!(listed.contains("signed"), "{listed}");
}

/// Java's client authenticates again before its session expires, and loses nothing (KIP-368).
#[test]
fn a_client_reauthenticates_without_losing_records() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_PLAINTEXT");
        properties.set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256");
        properties.set("connections.max.reauth.ms", "1500");
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let created = ["-b", &open, "user", "create", "ada", "--password", "hers"];
    assert_eq!(CmdOutput::by_sapwood(&created).expect("sapwood runs").code, Some(0));
    let dir = tempfile::tempdir().expect("a directory");
    let jaas = format!("sasl.jaas.config={MODULE} username=\"ada\" password=\"hers\";");
    let bootstrap = format!("bootstrap.servers={address}");
    let lines = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=SCRAM-SHA-256",
        "retries=0",
        "acks=all",
        &jaas,
        &bootstrap,
    ];
    let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
    let arguments = ["--topic", "logs", "--num-records", "600", "--throughput", "100"];
    let arguments = [&arguments[..], &["--record-size", "10", "--command-config", &file]].concat();
    let output = apache::run_tool("org.apache.kafka.tools.ProducerPerformance", &arguments);
    let output = output.expect("Kafka's tool runs");
    assert!(output.contains("600 records sent") && !output.contains("Exception"), "{output}");

    // Our own client switches to a new connection in time.
    let settings = login(&address, "SCRAM-SHA-256", "ada", "hers");
    let mut produce = sapwood_command().expect("the binary");
    produce.args(settings.iter().flat_map(|setting| ["-X", setting]));
    produce.args([
        "bench",
        "produce",
        "-t",
        "logs",
        "--duration",
        "4s",
        "--rate",
        "100",
        "-X",
        "retries=0",
    ]);
    let output = CmdOutput::by(&mut produce).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{output:?}");
}

#[test]
fn clients_log_in_with_delegation_tokens_from_kafkas_script_or_ours() {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_PLAINTEXT");
        properties.set("sasl.enabled.mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512");
        properties.set("delegation.token.secret.key", "a key");
        properties.set("authorizer.class.name", AUTHORIZER);
        properties.set("super.users", "User:ada;User:ANONYMOUS");
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    for user in ["ada", "bob"] {
        let created = ["-b", &open, "user", "create", user, "--password", "his"];
        assert_eq!(CmdOutput::by_sapwood(&created).expect("sapwood runs").code, Some(0));
    }
    let dir = tempfile::tempdir().expect("a directory");
    let settings = |user: &str, password: &str, more: &str| {
        let jaas =
            format!("sasl.jaas.config={MODULE} username=\"{user}\" password=\"{password}\"{more};");
        let lines = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", &jaas];
        apache::settings(dir.path(), &format!("{user}.properties"), &lines).expect("a file")
    };
    let ada = settings("ada", "his", "");
    let bob = settings("bob", "his", "");
    let script = |file: &str, arguments: &[&str]| {
        let mut ours = sapwood_command().expect("the binary");
        ours.arg0("kafka-delegation-tokens.sh").args(["--bootstrap-server", &address]);
        CmdOutput::by(ours.args(["--command-config", file]).args(arguments)).expect("sapwood runs")
    };
    let theirs = |file: &str, arguments: &[&str]| {
        let arguments =
            [&["--bootstrap-server", &address, "--command-config", file], arguments].concat();
        apache::run_tool("org.apache.kafka.tools.DelegationTokenCommand", &arguments)
    };
    let create = ["--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob"];
    // The last row of the table: id, secret, owner…
    let row = |output: &str| {
        let last = output.lines().rfind(|line| line.contains("User:ada")).expect("a token");
        last.split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    let created = row(&theirs(&ada, &create).expect("a token"));
    let id = &created[0];
    let secret = &created[1];
    let by_token = settings(id, secret, " tokenauth=\"true\"");
    let listed = ["--bootstrap-server", &address, "--command-config", &by_token, "--list"];
    let listed = apache::run_tool("org.apache.kafka.tools.TopicCommand", &listed);
    listed.expect("Java's client logs in as ada");
    let list = ["-b", &address, "--command-config", &by_token, "acl", "list"];
    let by_ours = || CmdOutput::by_sapwood(&list).expect("sapwood runs");
    assert_eq!(by_ours().code, Some(0), "{:?}", by_ours());
    let another = script(&by_token, &create);
    assert!(another.err.contains("not allowed on PLAINTEXT"), "{another:?}");

    // Both scripts print the same table.
    let of_theirs = theirs(&ada, &["--describe"]);
    let of_ours = script(&ada, &["--describe"]);
    assert_eq!(of_theirs.expect("Kafka's tool runs"), of_ours.out);
    let renewed = script(&bob, &["--renew", "--renew-time-period", "60000", "--hmac", secret]);
    assert!(renewed.out.contains("Completed renew operation"), "{renewed:?}");
    assert!(script(&bob, &["--describe"]).out.contains(id));
    let ended = theirs(&ada, &["--expire", "--expiry-time-period", "-1", "--hmac", secret]);
    assert!(ended.expect("Kafka's tool runs").contains("Completed expire operation"));
    assert_eq!(by_ours().code, Some(4), "the token has expired");
}
