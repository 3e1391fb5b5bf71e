//! A truststore, in each of Java's formats.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};

use super::Peer;

/// The entries of a truststore.
#[derive(Debug)]
pub struct Store<'a> {
    /// The peers whose keys and chains it has.
    pub keys: Vec<&'a Peer>,
    /// The peers whose certificates it has.
    pub trusted: Vec<&'a Peer>,
}

impl Store<'_> {
    /// The password of the formats that have one.
    pub const PASSWORD: &'static str = "secret";

    /// Returns the certificates as PEM. That format has no entries for keys.
    pub(super) fn pem(&self) -> Vec<u8> {
        self.trusted.iter().flat_map(|peer| peer.certificate.pem().into_bytes()).collect()
    }

    /// Returns the store as PKCS12.
    pub fn pkcs12(&self) -> Vec<u8> {
        let certificate = |der: &[u8]| Certificate::from_der(der).expect("a certificate");
        let mut store = KeyStore::new();
        for (id, peer) in (0_u8..).zip(&self.keys) {
            let key = PrivateKey::from_der(&peer.key.serialize_der()).expect("a key");
            let chain = peer.chain.iter().map(|der| certificate(&der[..]));
            let entry = KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new(vec![id], key, chain));
            store.add_entry(&format!("key-{id}"), entry);
        }
        for (id, peer) in self.trusted.iter().enumerate() {
            let entry = KeyStoreEntry::Certificate(certificate(&peer.certificate.der()[..]));
            store.add_entry(&format!("trusted-{id}"), entry);
        }
        store.writer(Self::PASSWORD).write().expect("a store")
    }

    /// Returns the store as JKS. The keys are unreadable, like those with a password of their own.
    pub fn jks(&self) -> Vec<u8> {
        let number = |number: usize| (number as u32).to_be_bytes().to_vec();
        let certificate = |der: &[u8]| [b"\0\x05X.509", &number(der.len())[..], der].concat();
        // An entry begins with its kind, an alias of one letter and a date.
        let entry = |kind, alias: u8| [number(kind), vec![0, 1, alias], vec![0; 8]].concat();
        let count = self.keys.len() + self.trusted.len();
        let mut store = [number(0xfeed_feed), number(2), number(count)].concat();
        for (alias, peer) in (b'0'..).zip(&self.keys) {
            store.extend([entry(1, alias), number(0), number(peer.chain.len())].concat());
            store.extend(peer.chain.iter().flat_map(|der| certificate(&der[..])));
        }
        for (alias, peer) in (b'a'..).zip(&self.trusted) {
            store.extend([entry(2, alias), certificate(&peer.certificate.der()[..])].concat());
        }
        let password = Vec::from_iter(Self::PASSWORD.encode_utf16().flat_map(u16::to_be_bytes));
        let signed = [&password[..], b"Mighty Aphrodite", &store].concat();
        [&store[..], digest(&SHA1_FOR_LEGACY_USE_ONLY, &signed).as_ref()].concat()
    }
}
