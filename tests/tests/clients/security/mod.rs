//! TLS and authentication, with common clients and among brokers.

mod admission;
mod authorization;
mod certificates;
mod doctor;
mod quotas;
mod secure;
mod tokens;
mod users;

use std::process::Command;
use std::time::Duration;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::{MODULE, add, add_tls, key_store, list, start_with_tls};
use sapwood_tests::peers::{CONFLUENT_KAFKA, Peer, apache};
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, run_checked, wait};

const LIMIT: Duration = Duration::from_secs(120);

fn librdkafka(topic: &str, settings: &[String]) -> Command {
    let packages = [CONFLUENT_KAFKA];
    let peer = Peer::python("confluent-kafka", "round_trip.py", &packages).expect("librdkafka");
    let mut python = peer.into_command();
    python.arg(topic).args(settings);
    python
}

/// Checks that records written to one broker are replicated to all.
fn assert_replicates(cluster: &Cluster) {
    let settings = [format!("bootstrap.servers={}", cluster.bootstrap()), "acks=all".into()];
    run_checked("librdkafka", &mut librdkafka("copied", &settings), LIMIT).expect("a round trip");
    let in_sync = wait::until("three in-sync replicas", LIMIT, || {
        let output =
            CmdOutput::by_sapwood(&["-b", &cluster.bootstrap(), "cluster", "health"]).ok()?;
        (output.code == Some(0)).then_some(())
    });
    in_sync.expect("all replicas are in sync");
}

#[test]
fn librdkafka_java_and_our_cli_connect_over_tls() {
    let authority = Authority::new("ours").expect("an authority");
    let (_broker, address) = start_with_tls(&authority, |_| {});
    let ca = text(&authority.certificate());
    let settings = [
        format!("bootstrap.servers={address}"),
        "security.protocol=SSL".into(),
        format!("ssl.ca.location={ca}"),
    ];
    run_checked("librdkafka", &mut librdkafka("secured", &settings), LIMIT).expect("a round trip");

    let dir = tempfile::tempdir().expect("a directory");
    let trust = format!("ssl.truststore.location={ca}");
    let lines = ["security.protocol=SSL", "ssl.truststore.type=PEM", &trust];
    let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
    let tool = "org.apache.kafka.tools.TopicCommand";
    let arguments = ["--bootstrap-server", &address, "--command-config", &file, "--list"];
    let listed = apache::run_tool(tool, &arguments).expect("Java's client logs in");
    assert!(listed.contains("secured"), "{listed}");

    let listed = list(&address, &[("ssl.ca.location", &authority.certificate())]);
    assert!(listed.out.contains("secured"), "{listed:?}");
    let untrusting = list(&address, &[]);
    assert!(untrusting.err.contains("not signed by a trusted authority"), "{untrusting:?}");
}

#[test]
fn brokers_and_controllers_connect_to_each_other_over_tls() {
    let authority = Authority::new("ours").expect("an authority");
    let ca = text(&authority.certificate());
    let key_store = authority.sign("node", &["127.0.0.1"]).expect("a certificate");
    let cluster = Cluster::start_with(3, |_, properties| {
        add_tls(properties, &key_store);
        let map = properties.get("listener.security.protocol.map");
        let map = map.replace("CONTROLLER:PLAINTEXT", "CONTROLLER:SSL");
        properties
            .set("listener.security.protocol.map", &map)
            .set("inter.broker.listener.name", "SSL")
            .set("ssl.keystore.location", &text(&key_store))
            .set("ssl.truststore.location", &ca)
            .set("ssl.client.auth", "required")
            // Brokers are authorized by the names in their certificates.
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:CN=node;User:ANONYMOUS");
    });
    assert_replicates(&cluster.expect("three brokers"));
}

#[test]
fn java_key_stores_and_trust_stores_are_accepted() {
    let dir = tempfile::tempdir().expect("a directory");
    for kind in ["JKS", "PKCS12"] {
        let (store, certificate) = key_store(dir.path(), kind);
        let mut address = String::new();
        let broker = Sapwood::start_with(|properties| {
            address = add_tls(properties, &store);
            properties.set("ssl.keystore.password", "a store's");
        });
        let _broker = broker.unwrap_or_else(|error| panic!("{kind}: {error:#}"));
        let listed = list(&address, &[("ssl.ca.location", &certificate)]);
        assert_eq!(listed.code, Some(0), "{kind}: {listed:?}");
        let password = "ssl.truststore.password=a store's";
        let trust = format!("ssl.truststore.location={}", store.display());
        let settings = ["-X", "security.protocol=SSL", "-X", &trust, "-X"];
        let command = ["-b", &address, "topic", "list"];
        let with =
            |password| CmdOutput::by_sapwood(&[&settings[..], &[password], &command].concat());
        let listed = with(password).expect("sapwood runs");
        assert_eq!(listed.code, Some(0), "{kind}: {listed:?}");
        let refused = with("ssl.truststore.password=another").expect("sapwood runs");
        assert!(refused.err.contains("the password is wrong"), "{kind}: {refused:?}");
    }
}

#[test]
fn only_clients_with_a_valid_password_can_log_in() {
    let authority = Authority::new("ours").expect("an authority");
    let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_SSL");
        properties
            .set("ssl.keystore.location", &text(&key_store))
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set(
                "listener.name.sasl_ssl.plain.sasl.jaas.config",
                &format!("{MODULE} user_ada=\"hers\";"),
            );
    });
    let mut broker = broker.expect("a broker");
    let ca = format!("ssl.ca.location={}", text(&authority.certificate()));
    let settings = [
        format!("bootstrap.servers={address}"),
        "security.protocol=SASL_SSL".into(),
        "sasl.mechanisms=PLAIN".into(),
        "sasl.username=ada".into(),
        "sasl.password=hers".into(),
        ca.clone(),
    ];
    run_checked("librdkafka", &mut librdkafka("logged-in", &settings), LIMIT)
        .expect("a round trip");

    let dir = tempfile::tempdir().expect("a directory");
    let trust = format!("ssl.truststore.location={}", text(&authority.certificate()));
    let jaas = format!("sasl.jaas.config={MODULE} username=\"ada\" password=\"hers\";");
    let lines = [
        "security.protocol=SASL_SSL",
        "ssl.truststore.type=PEM",
        &trust,
        "sasl.mechanism=PLAIN",
        &jaas,
    ];
    let file = apache::settings(dir.path(), "client.properties", &lines).expect("a file");
    let arguments = ["--bootstrap-server", &address, "--command-config", &file, "--list"];
    let listed = apache::run_tool("org.apache.kafka.tools.TopicCommand", &arguments);
    assert!(listed.expect("Java's client logs in").contains("logged-in"));
    let listed =
        CmdOutput::by_sapwood(&["-b", &address, "--command-config", &file, "topic", "list"]);
    assert_eq!(listed.expect("sapwood runs").code, Some(0));

    let with = |more: &[&str]| {
        let mut arguments = vec!["-b", &address, "-X", &ca];
        arguments.extend(more.iter().flat_map(|setting| ["-X", setting]));
        CmdOutput::by_sapwood(&[&arguments[..], &["topic", "list"]].concat()).expect("sapwood runs")
    };
    let mut wrong = vec!["security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.username=ada"];
    wrong.push("sasl.password=his");
    let wrong = with(&wrong);
    assert_eq!(wrong.code, Some(4), "{wrong:?}");
    assert!(wrong.err.contains("Invalid username or password"), "{wrong:?}");
    let anonymous = with(&["security.protocol=SSL"]);
    assert_ne!(anonymous.code, Some(0), "{anonymous:?}");
    // The client may end before the broker has logged the error.
    for words in ["a client failed to authenticate", "the client has not authenticated"] {
        wait::until(words, LIMIT, || broker.child().output().contains(words).then_some(()))
            .expect("the event is logged");
    }
    assert!(!broker.child().output().contains("hers"), "a password is in the log");
}

#[test]
fn brokers_log_in_to_each_other() {
    let jaas = format!("{MODULE} username=\"broker\" password=\"theirs\" user_broker=\"theirs\";");
    let cluster = Cluster::start_with(3, |_, properties| {
        add(properties, "SASL_PLAINTEXT");
        properties
            .set("inter.broker.listener.name", "SASL_PLAINTEXT")
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &jaas);
    });
    assert_replicates(&cluster.expect("three brokers"));
}
