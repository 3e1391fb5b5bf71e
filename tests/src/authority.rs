//! A certificate authority for one test, and the certificates that it signs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    date_time_ymd,
};
use tempfile::TempDir;

use crate::process::wait;

/// A certificate authority. Its files are deleted when it is dropped.
#[derive(Debug)]
pub struct Authority {
    dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates an authority. Its own certificate is in the file [`Authority::certificate`].
    pub fn new(name: &str) -> Result<Self> {
        let dir = TempDir::new().context("a directory for certificates")?;
        let mut params = params(name, &[])?;
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // Python 3.13 and later require this, and the identifier in `params` (RFC 5280).
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate()?;
        fs::write(dir.path().join("ca.pem"), params.self_signed(&key)?.pem())?;
        Ok(Self { dir, issuer: Issuer::new(params, key) })
    }

    /// The path of the authority's own certificate, for clients and brokers that should trust it.
    pub fn certificate(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// Writes a file with a key and a signed certificate for these hosts. Atomically replaces a
    /// file of the same name.
    pub fn sign(&self, name: &str, hosts: &[&str]) -> Result<PathBuf> {
        self.sign_these(name, &params(name, hosts)?)
    }

    /// Like [`Authority::sign`], but the certificate has expired.
    pub fn sign_for_the_past(&self, name: &str, hosts: &[&str]) -> Result<PathBuf> {
        let mut params = params(name, hosts)?;
        params.not_after = date_time_ymd(2020, 1, 1);
        self.sign_these(name, &params)
    }

    /// Like [`Authority::sign`], but the certificate expires in this many days.
    pub fn sign_for_days(&self, name: &str, hosts: &[&str], days: u64) -> Result<PathBuf> {
        let mut params = params(name, hosts)?;
        let now = date_time_ymd(1970, 1, 1) + Duration::from_millis(wait::wall_ms().try_into()?);
        params.not_after = now + Duration::from_secs(days * 86_400);
        self.sign_these(name, &params)
    }

    fn sign_these(&self, name: &str, params: &CertificateParams) -> Result<PathBuf> {
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        let file = self.dir.path().join(format!("{name}.pem"));
        let written = file.with_extension("new");
        fs::write(&written, key.serialize_pem() + &certificate.pem())?;
        fs::rename(&written, &file)?;
        Ok(file)
    }
}

fn params(name: &str, hosts: &[&str]) -> Result<CertificateParams> {
    let mut params =
        CertificateParams::new(hosts.iter().map(ToString::to_string).collect::<Vec<_>>())?;
    params.distinguished_name.push(DnType::CommonName, name);
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

/// The path as text, for a settings file.
pub fn text(path: &Path) -> String {
    path.display().to_string()
}
