//! Enables security on an unsecured cluster, one broker at a time, while clients write and read.

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Child, Cluster, Properties, free_port};
use std::path::Path;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                     username=\"broker\" password=\"theirs\" user_broker=\"theirs\";";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required \
                     username=\"broker\" password=\"theirs\";";

/// Adds a listener with TLS and SASL authentication, and returns its address.
fn add_logins(properties: &mut Properties) -> String {
    let address = format!("127.0.0.1:{}", free_port());
    for key in ["listeners", "advertised.listeners"] {
        let listeners = format!("{},SASL_SSL://{address}", properties.get(key));
        properties.set(key, &listeners);
    }
    let map = properties.get("listener.security.protocol.map");
    properties
        .set("listener.security.protocol.map", &format!("{map},SASL_SSL:SASL_SSL"))
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.sasl_ssl.plain.sasl.jaas.config", PLAIN);
    address
}

/// Restarts all nodes together, with client certificates on the controller listener.
fn secure_controllers(cluster: &mut Cluster, key_store: &Path, ca: &Path) {
    for broker in &mut cluster.brokers {
        broker.stop().expect("a clean shutdown");
        broker.configure(|properties| {
            properties
                .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")
                .set("ssl.keystore.location", &text(key_store))
                .set("ssl.truststore.location", &text(ca))
                .set("listener.name.controller.ssl.client.auth", "required");
        });
    }
    for broker in &mut cluster.brokers {
        broker.restart_without_waiting().expect("the broker restarts");
    }
    succeeds_in_time(cluster, &["cluster", "health"]);
}

/// Changes the settings of one broker after the other, while the clients keep working.
fn change(
    cluster: &mut Cluster,
    clients: &mut [(&Endurance, &mut Child)],
    mut change: impl FnMut(&mut Properties),
) {
    for number in 0..cluster.brokers.len() {
        let id = (number + 1).to_string();
        succeeds_in_time(cluster, &["cluster", "health", "--can-stop", &id]);
        let broker = &mut cluster.brokers[number];
        broker.stop().expect("a clean shutdown");
        broker.restart_with(&mut change).expect("the broker restarts");
        for (endurance, shipping) in &mut *clients {
            endurance.await_more(100, shipping).expect("records are acknowledged");
        }
    }
    succeeds_in_time(cluster, &["cluster", "health"]);
}

#[test]
#[ignore = "soak tier"]
fn a_cluster_can_be_secured_one_broker_at_a_time() {
    let authority = Authority::new("ours").expect("an authority");
    let hosts = ["localhost", "127.0.0.1"];
    let key_store = authority.sign("broker", &hosts).expect("a certificate");
    let ca = authority.certificate();
    let mut cluster = Cluster::start(3).expect("three brokers");
    let open = Endurance::on(cluster.bootstrap(), "open").expect("the client");
    open.run("create").expect("the topic");
    secure_controllers(&mut cluster, &key_store, &ca);
    let mut plaintext_process = open.ship().expect("the client starts");
    open.await_more(100, &mut plaintext_process).expect("records are acknowledged");

    let mut addresses = Vec::new();
    change(&mut cluster, &mut [(&open, &mut plaintext_process)], |one| {
        addresses.push(add_logins(one))
    });
    for user in [["ada", "hers"], ["broker", "theirs"]] {
        let created = run_cli(&cluster, &["user", "create", user[0], "--password", user[1]]);
        assert_eq!(created.code, Some(0), "{created:?}");
    }
    let moved = Endurance::on(addresses.join(","), "moved").expect("the client").with(vec![
        "security.protocol=SASL_SSL".into(),
        format!("ssl.ca.location={}", text(&ca)),
        "sasl.mechanism=SCRAM-SHA-512".into(),
        "sasl.username=ada".into(),
        "sasl.password=hers".into(),
    ]);
    moved.run("create").expect("the topic");
    let mut secured_process = moved.ship().expect("the client starts");
    moved.await_more(100, &mut secured_process).expect("records are acknowledged");

    let mut clients = [(&open, &mut plaintext_process), (&moved, &mut secured_process)];
    // The brokers switch to the new listener for inter-broker traffic. Then ACLs are enabled.
    change(&mut cluster, &mut clients, |properties| {
        properties.set("inter.broker.listener.name", "SASL_SSL");
    });
    change(&mut cluster, &mut clients, |properties| {
        properties
            .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .set("super.users", "User:broker;User:CN=broker;User:ANONYMOUS")
            // Needed only until the ACLs have been created.
            .set("allow.everyone.if.no.acl.found", "true");
    });
    let permissions = ["--producer", "--consumer", "--topic", "moved", "--group", "*"];
    let granted =
        run_cli(&cluster, &[&["acl", "create", "--allow", "ada"], &permissions[..]].concat());
    assert_eq!(granted.code, Some(0), "{granted:?}");
    // All clients now use the new listener. Replace the certificate while connections are open, and
    // change the brokers' SASL mechanism.
    open.finish(&mut plaintext_process).expect("the client saw no anomalies");
    authority.sign("broker", &hosts).expect("another certificate");
    change(&mut cluster, &mut [(&moved, &mut secured_process)], |properties| {
        properties
            .set("allow.everyone.if.no.acl.found", "false")
            .set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")
            .set("listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config", SCRAM);
    });
    moved.run("commits").expect("no acknowledged commit is lost");
    moved.finish(&mut secured_process).expect("the client saw no anomalies");
    moved.verify().expect("no acknowledged record is lost");
    open.verify().expect("no acknowledged record is lost");
}
