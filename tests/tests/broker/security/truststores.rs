//! A truststore admits the peers that Java's does. The expectations were compared with the trust manager of Java 17.

use std::fs;
use std::path::PathBuf;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use p12_keystore::{KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use sapwood_tests::authority::text;
use sapwood_tests::fixtures::listeners::{add_tls, list};
use sapwood_tests::process::Sapwood;
use tempfile::TempDir;

const PASSWORD: &str = "secret";

/// A key and its certificate.
struct Peer {
    params: CertificateParams,
    key: KeyPair,
    certificate: Certificate,
    dir: TempDir,
}

impl Peer {
    /// Signs a certificate with the key of `issuer`, or with its own.
    fn new(name: &str, is_ca: IsCa, issuer: Option<&Self>) -> Self {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a host");
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = is_ca;
        let key = KeyPair::generate().expect("a key");
        let certificate = match issuer {
            Some(it) => params.signed_by(&key, &Issuer::from_params(&it.params, &it.key)),
            None => params.self_signed(&key),
        };
        let dir = TempDir::new().expect("a directory");
        Self { params, key, certificate: certificate.expect("a certificate"), dir }
    }

    fn authority(name: &str) -> Self {
        Self::new(name, IsCa::Ca(BasicConstraints::Unconstrained), None)
    }

    fn sign(&self, name: &str) -> Self {
        Self::new(name, IsCa::NoCa, Some(self))
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let file = self.dir.path().join(name);
        fs::write(&file, content).expect("a file");
        file
    }

    fn pem(&self) -> PathBuf {
        self.write("own.pem", self.key.serialize_pem() + &self.certificate.pem())
    }
}

/// Returns a store with keys that `authority` has signed, and an entry for `trusted`.
fn pkcs12(keys: &[&Peer], authority: &Peer, trusted: &Peer) -> Vec<u8> {
    let certificate = |it: &Peer| {
        p12_keystore::Certificate::from_der(it.certificate.der()).expect("a certificate")
    };
    let mut store = KeyStore::new();
    for (id, peer) in (0_u8..).zip(keys) {
        let key = PrivateKey::from_der(&peer.key.serialize_der()).expect("a key");
        let chain = PrivateKeyChain::new(vec![id], key, [peer, authority].map(certificate));
        store.add_entry(&id.to_string(), KeyStoreEntry::PrivateKeyChain(chain));
    }
    store.add_entry("trusted", KeyStoreEntry::Certificate(certificate(trusted)));
    store.writer(PASSWORD).write().expect("a store")
}

/// Like [`pkcs12`]. The keys are unreadable, like those with a password of their own.
fn jks(keys: &[&Peer], authority: &Peer, trusted: &Peer) -> Vec<u8> {
    let number = |number: usize| (number as u32).to_be_bytes().to_vec();
    let certificate = |it: &Peer| {
        let der = it.certificate.der();
        [b"\0\x05X.509", &number(der.len())[..], der].concat()
    };
    // An entry begins with its kind, an empty alias and a date.
    let entry = |kind| [number(kind), vec![0; 10]].concat();
    let mut store = [number(0xfeed_feed), number(2), number(keys.len() + 1)].concat();
    for peer in keys {
        store.extend(
            [entry(1), number(0), number(2), certificate(peer), certificate(authority)].concat(),
        );
    }
    store.extend([entry(2), certificate(trusted)].concat());
    let password = Vec::from_iter(PASSWORD.encode_utf16().flat_map(u16::to_be_bytes));
    let signed = [&password[..], b"Mighty Aphrodite", &store].concat();
    [&store[..], digest(&SHA1_FOR_LEGACY_USE_ONLY, &signed).as_ref()].concat()
}

/// Starts a broker that requires certificates. Returns it with the address of its TLS listener.
fn start(own: &Peer, truststore: &[u8]) -> (Sapwood, String) {
    let mut address = String::new();
    let broker = Sapwood::start_with(|properties| {
        address = add_tls(properties, &own.pem());
        properties
            .set("ssl.client.auth", "required")
            .set("ssl.truststore.location", &text(&own.write("truststore", truststore)))
            .set("ssl.truststore.password", PASSWORD);
    });
    (broker.expect("a broker"), address)
}

fn connects(address: &str, trusted: &Peer, client: &Peer) -> bool {
    let (trusted, own) = (trusted.pem(), client.pem());
    list(address, &[("ssl.ca.location", &trusted), ("ssl.keystore.location", &own)]).code == Some(0)
}

#[test]
fn a_key_in_a_truststore_admits_only_its_own_certificate() {
    let (authority, trusted) = (Peer::authority("ours"), Peer::authority("trusted"));
    let [own, second, other] = ["own", "second", "other"].map(|name| authority.sign(name));
    for store in [pkcs12, jks] {
        let (_broker, address) = start(&own, &store(&[&own, &second], &authority, &trusted));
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
    let (authority, client) = (Peer::authority("ours"), Peer::authority("self-signed"));
    let own = authority.sign("own");
    let (_broker, address) = start(&own, client.certificate.pem().as_bytes());
    assert!(connects(&address, &own, &client));
    assert!(!connects(&address, &authority.sign("own"), &client), "the key differs");
    assert!(!connects(&address, &own, &Peer::authority("self-signed")), "the key differs");
}
