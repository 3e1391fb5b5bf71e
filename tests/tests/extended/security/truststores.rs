//! A truststore admits the peers that Java's does. The expectations were compared with the trust
//! manager of Java 17.

use sapwood_tests::admission::{Matrix, Peer, Store};
use sapwood_tests::authority::text;
use sapwood_tests::fixtures::listeners::{add_tls, list};
use sapwood_tests::peers::Kind;
use sapwood_tests::process::Sapwood;

#[test]
fn each_cell_of_the_matrix_admits_the_clients_that_kafka_admits() {
    let matrix = Matrix::generate();
    let _broker = Sapwood::start_with(|properties| matrix.configure(properties)).expect("a broker");
    matrix.check(Kind::Sapwood);
}

/// Like Java, the broker then trusts the authorities of the system, and not its own keystore.
#[test]
fn without_a_truststore_not_even_the_brokers_own_certificate_is_admitted() {
    let own = Peer::authority("ours").sign("broker");
    let mut address = String::new();
    let _broker = Sapwood::start_with(|properties| {
        address = add_tls(properties, &own.pem());
        properties.set("ssl.client.auth", "required");
    })
    .expect("a broker");
    assert!(!connects(&address, &own, &own));
}

/// Starts a broker that requires certificates. Returns it with the address of its TLS listener.
fn start(own: &Peer, truststore: &[u8]) -> (Sapwood, String) {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add_tls(properties, &own.pem());
        properties
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", &text(&own.write("truststore", truststore)))
            .set("ssl.truststore.password", Store::PASSWORD);
    });
    (broker.expect("a broker"), address)
}

fn connects(address: &str, trusted: &Peer, client: &Peer) -> bool {
    let trusted = trusted.pem();
    let own = client.pem();
    list(address, &[("ssl.ca.location", &trusted), ("ssl.keystore.location", &own)]).code == Some(0)
}

#[test]
fn a_key_in_a_truststore_admits_only_its_own_certificate() {
    let authority = Peer::authority("ours");
    let trusted = Peer::authority("trusted");
    let [own, second, other] = ["own", "second", "other"].map(|name| authority.sign(name));
    let entries = Store { keys: vec![&own, &second], trusted: vec![&trusted] };
    for store in [entries.pkcs12(), entries.jks()] {
        let (_broker, address) = start(&own, &store);
        for (name, client, is_admitted) in [
            ("another of the key's authority", &other, false),
            ("the key's own", &own, true),
            ("that of the second key", &second, true),
            ("one that the key has signed", &own.sign("admin"), false),
            ("one of a trusted authority", &trusted.sign("client"), true),
        ] {
            assert_eq!(connects(&address, &authority, client), is_admitted, "{name}");
        }
    }
}

#[test]
fn a_trusted_certificate_needs_no_authority_on_either_side() {
    let authority = Peer::authority("ours");
    let client = Peer::authority("self-signed");
    let own = authority.sign("own");
    let (_broker, address) = start(&own, client.certificate.pem().as_bytes());
    assert!(connects(&address, &own, &client));
    assert!(!connects(&address, &authority.sign("own"), &client), "the key differs");
    assert!(!connects(&address, &own, &Peer::authority("self-signed")), "the key differs");
}
