//! A peer of TLS: a key and its certificate.

use std::fs;
use std::path::PathBuf;

use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::pki_types::CertificateDer;
use tempfile::TempDir;

/// A key and its certificate, which is valid for 127.0.0.1. Its files are deleted when it is dropped.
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
    /// Signs a certificate with the key of `issuer`, or with its own.
    pub(super) fn new(
        name: &str,
        issuer: Option<&Self>,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Self {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a host");
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let key = KeyPair::generate().expect("a key");
        let certificate = match issuer {
            Some(it) => params.signed_by(&key, &Issuer::from_params(&it.params, &it.key)),
            None => params.self_signed(&key),
        };
        let certificate = certificate.expect("a certificate");
        let mut chain = vec![certificate.der().clone()];
        chain.extend(issuer.into_iter().flat_map(|it| it.chain.clone()));
        Self { params, key, certificate, chain, dir: TempDir::new().expect("a directory") }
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
