//! `sapwood doctor`, which explains failed connections, and the HTTP port with TLS.

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::{add, add_tls};
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, wait};

use super::LIMIT;

#[test]
fn doctor_distinguishes_bad_certificates_wrong_passwords_and_missing_permissions() {
    let ours = Authority::new("ours");
    let theirs = Authority::new("theirs");
    let ours = ours.expect("an authority");
    let theirs = theirs.expect("another authority");
    let key_store = ours.sign("broker", &["localhost", "127.0.0.1"]).expect("a certificate");
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add(properties, "SASL_SSL");
        properties.set("sasl.enabled.mechanisms", "SCRAM-SHA-256");
        properties.set("ssl.keystore.location", &text(&key_store));
        properties.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:ANONYMOUS");
    });
    let broker = broker.expect("a broker");
    let open = broker.address().to_string();
    let create_user = ["-b", &open, "user", "create", "ada", "--password", "hers"];
    assert_eq!(CmdOutput::by_sapwood(&create_user).expect("sapwood runs").code, Some(0));
    let doctor = |authority: &Authority, password: &str| {
        let settings = [
            "security.protocol=SASL_SSL".to_owned(),
            format!("ssl.ca.location={}", text(&authority.certificate())),
            "sasl.mechanism=SCRAM-SHA-256".into(),
            "sasl.username=ada".into(),
            format!("sasl.password={password}"),
        ];
        let mut arguments = vec!["-b", &address];
        arguments.extend(settings.iter().flat_map(|setting| ["-X", setting]));
        arguments.extend(["doctor", "-o", "json"]);
        let output = CmdOutput::by_sapwood(&arguments).expect("sapwood runs");
        assert_ne!(output.code, Some(0), "{output:?}");
        output.out
    };
    let certificate = doctor(&theirs, "hers");
    assert!(certificate.contains("not signed by a trusted authority"), "{certificate}");
    let password = doctor(&ours, "his");
    assert!(password.contains("Invalid username or password"), "{password}");
    let right = doctor(&ours, "hers");
    assert!(right.contains("sapwood acl create --allow USER --cluster"), "{right}");
    let rows: Vec<serde_json::Value> = serde_json::from_str(&right).expect("a list");
    let denial = rows.iter().find(|row| row["check"] == "permissions").expect("a finding");
    assert_eq!(denial["status"], "warning", "a missing permission is not a cluster error");
}

/// Previously, the advice was to start the broker.
#[test]
fn an_expired_certificate_of_one_broker_is_named_as_the_cause() {
    let authority = Authority::new("ours").expect("an authority");
    let valid = authority.sign("valid", &["127.0.0.1"]).expect("a certificate");
    let expired = authority.sign_for_the_past("expired", &["127.0.0.1"]).expect("a certificate");
    let cluster = Cluster::start_with(3, |id, properties| {
        add_tls(properties, if id == 3 { &expired } else { &valid });
    });
    let cluster = cluster.expect("three brokers");
    let listeners = cluster.brokers[0].properties().get("advertised.listeners");
    let (_, address) = listeners.rsplit_once("SSL://").expect("a TLS listener");
    let ca = format!("ssl.ca.location={}", text(&authority.certificate()));
    let words = ["cluster", "health", "-b", address, "-X", "security.protocol=SSL", "-X", &ca];
    let health = || CmdOutput::by_sapwood(&words).expect("sapwood runs").out;
    let is_cause = |row: &str| {
        row.contains("Broker 3 is running, but TLS fails")
            && row.contains("certificate has expired")
    };
    wait::until("the cause", LIMIT, || health().lines().any(is_cause).then_some(()))
        .unwrap_or_else(|timeout| panic!("{timeout}\n{}", health()));
}
