//! A peer of TLS: a key and its certificate.

use std::fs;
use std::path::PathBuf;

use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair, SigningKey,
};
use rustls::pki_types::CertificateDer;
use tempfile::TempDir;

const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;

/// A key and its certificate, which is valid for 127.0.0.1. Its files are deleted when it is
/// dropped.
#[derive(Debug)]
pub struct Peer {
    params: CertificateParams,
    pub(super) key: KeyPair,
    /// Its own certificate.
    pub certificate: Certificate,
    /// Its own certificate, followed by those of its issuers.
    pub(super) chain: Vec<CertificateDer<'static>>,
    dir: TempDir,
}

impl Peer {
    /// Signs a certificate with the key of `issuer`, or with its own. A peer that is named after a
    /// type of key gets such a key.
    pub(super) fn new(
        name: &str,
        issuer: Option<&Self>,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Self {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a host");
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let algorithm = match name {
            "p-521" => &rcgen::PKCS_ECDSA_P521_SHA512,
            "ed25519" => &rcgen::PKCS_ED25519,
            "rsa" => &rcgen::PKCS_RSA_SHA256,
            _ => &rcgen::PKCS_ECDSA_P256_SHA256,
        };
        let key = KeyPair::generate_for(algorithm).expect("a key");
        let certificate = match issuer {
            Some(it) => params.signed_by(&key, &Issuer::from_params(&it.params, &it.key)),
            None => params.self_signed(&key),
        };
        let certificate = certificate.expect("a certificate");
        let mut chain = vec![certificate.der().clone()];
        chain.extend(issuer.into_iter().flat_map(|it| it.chain.clone()));
        Self { params, key, certificate, chain, dir: TempDir::new().expect("a directory") }
    }

    /// Makes it present a certificate of version 1, as `openssl x509 -req` creates them.
    pub(super) fn downgrade(&mut self, issuer: &Self) {
        let parts = items(&self.certificate.der()[..]);
        // The version comes first, and the extensions come last.
        let signed = encode(SEQUENCE, &items(parts[0])[1..7].concat());
        let bits = [vec![0], issuer.key.sign(&signed).expect("a signature")].concat();
        let parts = [signed, parts[1].to_vec(), encode(BIT_STRING, &bits)];
        self.chain[0] = encode(SEQUENCE, &parts.concat()).into();
    }

    /// Makes it present a certificate that its issuer has not signed.
    pub(super) fn damage_signature(&mut self) {
        let mut certificate = self.chain[0].to_vec();
        *certificate.last_mut().expect("a signature") ^= 1;
        self.chain[0] = certificate.into();
    }

    /// Changes the outer tag of its issuer's certificate, which no signature covers.
    pub(super) fn disguise_issuer(&mut self) {
        let mut certificate = self.chain[1].to_vec();
        certificate[0] = SET;
        self.chain[1] = certificate.into();
    }

    /// Creates an authority with a self-signed certificate.
    pub fn authority(name: &str) -> Self {
        Self::new(name, None, |it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained))
    }

    /// Creates a peer whose certificate this one has signed.
    pub fn sign(&self, name: &str) -> Self {
        Self::new(name, Some(self), |_| ())
    }

    /// Writes a file, and returns its path.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let file = self.dir.path().join(name);
        fs::write(&file, content).expect("a file");
        file
    }

    /// Writes a file with the key and its own certificate, and returns its path.
    pub fn pem(&self) -> PathBuf {
        self.write("own.pem", self.key.serialize_pem() + &self.certificate.pem())
    }
}

/// Returns the items of a sequence in DER.
fn items(sequence: &[u8]) -> Vec<&[u8]> {
    let mut rest = &sequence[sizes(sequence).0..];
    let mut items = Vec::new();
    while !rest.is_empty() {
        let (header, content) = sizes(rest);
        let (item, after) = rest.split_at(header + content);
        items.push(item);
        rest = after;
    }
    items
}

/// Returns the sizes of the header and the content of a value in DER.
fn sizes(value: &[u8]) -> (usize, usize) {
    match value[1] {
        0x81 => (3, usize::from(value[2])),
        0x82 => (4, usize::from(u16::from_be_bytes([value[2], value[3]]))),
        short => (2, usize::from(short)),
    }
}

fn encode(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut value = match u16::try_from(content.len()).expect("a small value").to_be_bytes() {
        [0, short @ 0..0x80] => vec![tag, short],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    value.extend_from_slice(content);
    value
}
