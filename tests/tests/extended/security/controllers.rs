//! The controller listener accepts internal messages only from the nodes of the cluster.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::process::{Cluster, Sapwood, wait};

use super::LIMIT;

/// Waits until the audit log shows that this principal was denied `CLUSTER_ACTION`.
fn await_denial(audit_log: &Path, principal: &str) {
    let denial = wait::until("the denial in the audit log", LIMIT, || {
        let lines = fs::read_to_string(audit_log).ok()?;
        let mut lines = lines.lines().filter_map(|line| serde_json::from_str(line).ok());
        lines.find(|line: &serde_json::Value| {
            line["principal"] == principal && line["operation"] == "CLUSTER_ACTION"
        })
    });
    assert_eq!(denial.expect("the denial is logged")["allowed"], false);
}

/// Previously, any connection could submit any change of the metadata, such as an ACL that allows
/// everything.
#[test]
fn an_anonymous_connection_gets_no_response_to_an_internal_message() {
    let dir = tempfile::tempdir().expect("a directory");
    let audit_log = dir.path().join("audit.log");
    let broker = Sapwood::start_with(|properties| {
        properties
            .set("authorizer.class.name", AUTHORIZER)
            .set("allow.everyone.if.no.acl.found", "true")
            .set("audit.log.file", &text(&audit_log));
    });
    let broker = broker.expect("a broker");
    let controller = broker.properties().get("controller.quorum.bootstrap.servers");
    let mut stream = TcpStream::connect(controller).expect("the controller listens");
    stream.set_read_timeout(Some(LIMIT)).expect("the timeout is valid");
    // The API key "SW", version 0, correlation id 1, no client id, and one byte of a message.
    stream.write_all(b"\0\0\0\x0bSW\0\0\0\0\0\x01\xff\xff\0").expect("the frame is sent");
    assert_eq!(stream.read(&mut [0; 64]).expect("the connection is closed"), 0);
    await_denial(&audit_log, "User:ANONYMOUS");
}

#[test]
fn a_certificate_from_the_same_authority_does_not_authorize_a_node() {
    let authority = Authority::new("ours").expect("an authority");
    let [node, eve] = ["node", "eve"].map(|name| authority.sign(name, &["127.0.0.1"]));
    let [node, eve] = [node, eve].map(|signed| text(&signed.expect("a certificate")));
    let cluster = Cluster::start_with(3, |_, properties| {
        let audit_log = properties.dir().join("audit.log");
        properties
            .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")
            .set("ssl.keystore.location", &node)
            .set("ssl.truststore.location", &text(&authority.certificate()))
            .set("ssl.client.auth", "required")
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:CN=node;User:ANONYMOUS")
            .set("audit.log.file", &text(&audit_log));
    });
    let mut cluster = cluster.expect("three brokers");
    let intruder = &mut cluster.brokers[2];
    intruder.stop().expect("a clean shutdown");
    intruder.configure(|properties| {
        properties.set("ssl.keystore.location", &eve);
    });
    intruder.restart_without_waiting().expect("the process starts");
    await_denial(&cluster.brokers[0].properties().dir().join("audit.log"), "User:CN=eve");
}
