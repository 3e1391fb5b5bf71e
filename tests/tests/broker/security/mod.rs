//! TLS, authentication and authorization, with our own client.

mod acls;
mod audit;
mod authorization;
mod doctor;
mod dry_runs;
mod links;
mod logins;
mod logstash;
mod quotas;
mod secure;
mod users;
mod zookeeper;

use std::time::Duration;

use sapwood_tests::authority::{Authority, text};
use sapwood_tests::fixtures::listeners::{list, start_with_tls};
use sapwood_tests::process::{CmdOutput, wait};

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn a_client_without_a_required_certificate_is_rejected() {
    let authority = Authority::new("ours").expect("an authority");
    let ca = authority.certificate();
    let (mut broker, address) = start_with_tls(&authority, |properties| {
        properties.set("ssl.client.auth", "required").set("ssl.truststore.location", &text(&ca));
    });
    let client = authority.sign("client", &[]).expect("a certificate");
    let known = list(&address, &[("ssl.ca.location", &ca), ("ssl.keystore.location", &client)]);
    assert_eq!(known.code, Some(0), "{known:?}");

    let anonymous = list(&address, &[("ssl.ca.location", &ca)]);
    assert!(
        anonymous.err.contains("a certificate is required, but none was presented"),
        "{anonymous:?}"
    );
    let others = Authority::new("others").expect("an authority").sign("client", &[]);
    let others = others.expect("a certificate");
    let other = list(&address, &[("ssl.ca.location", &ca), ("ssl.keystore.location", &others)]);
    assert_ne!(other.code, Some(0), "{other:?}");
    let output = broker.child().output();
    assert!(output.contains("a certificate is required, but none was presented"), "{output}");
}

#[test]
fn a_mix_up_of_tls_and_plaintext_is_named_in_the_log() {
    let authority = Authority::new("ours").expect("an authority");
    let (mut broker, address) = start_with_tls(&authority, |_| {});
    let plain = CmdOutput::by_sapwood(&["-b", &address, "--timeout", "5s", "topic", "list"]);
    assert_ne!(plain.expect("sapwood runs").code, Some(0));
    let ca = authority.certificate();
    let secured = list(&broker.address().to_string(), &[("ssl.ca.location", &ca)]);
    assert_ne!(secured.code, Some(0), "{secured:?}");
    // The broker may log the error slightly later than the client.
    let expected = [
        "TLS handshake failed: it does not speak TLS",
        "the peer speaks TLS; this listener does not",
    ];
    let output = wait::until("the broker's log", LIMIT, || {
        let output = broker.child().output();
        expected.iter().all(|line| output.contains(line)).then_some(())
    });
    output.expect("both errors are logged");
}

#[test]
fn a_replaced_certificate_is_used_for_new_connections() {
    let authority = Authority::new("ours").expect("an authority");
    let (mut broker, address) = start_with_tls(&authority, |_| {});
    let ca = authority.certificate();
    assert_eq!(list(&address, &[("ssl.ca.location", &ca)]).code, Some(0));
    authority.sign("broker", &["elsewhere"]).expect("another certificate");
    let refused = wait::until("the new certificate", LIMIT, || {
        let output = list(&address, &[("ssl.ca.location", &ca)]);
        (output.code != Some(0)).then_some(output)
    });
    let refused = refused.expect("the new certificate is used");
    assert!(refused.err.contains("its certificate is for another host"), "{refused:?}");
    assert!(refused.err.contains("try: check the certificate in the broker's"), "{refused:?}");
    authority.sign("broker", &["127.0.0.1"]).expect("a valid certificate");
    let reloaded = wait::until("the good certificate", LIMIT, || {
        (list(&address, &[("ssl.ca.location", &ca)]).code == Some(0)).then_some(())
    });
    reloaded.expect("the new certificate is used");
    authority.sign_for_the_past("broker", &["127.0.0.1"]).expect("an expired certificate");
    let noticed = wait::until("the expired certificate", LIMIT, || {
        let output = list(&address, &[("ssl.ca.location", &ca)]);
        (output.err.contains("its certificate has expired")).then_some(())
    });
    noticed.expect("clients see the expiry");
    assert!(broker.child().output_tail().contains("2020-01-01T00:00:00Z"), "no date in the log");
}
