//! Stores: files with certificates and keys, in one of three formats.
//!
//! The content of the file determines the format. Kafka's `ssl.keystore.type` is ignored, since it
//! is often wrong: Java also opens a PKCS12 store declared as JKS.

use std::{fmt, fs};

use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_cert::der::Decode;
use x509_cert::{Certificate, Version};

use super::jks::{self, Jks};
use super::pem;

/// An unusable store.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{origin}: {reason}")]
pub struct BadStore {
    /// The path, or a description of the source.
    pub origin: String,
    /// The reason.
    pub reason: Unreadable,
}

/// The reason why certificates or a key cannot be loaded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    /// The file is not readable.
    #[error("{0}")]
    File(String),
    /// It contains no certificate.
    #[error("it contains no certificate")]
    NoCertificate,
    /// It is a PKCS12 store in which Java would trust nothing.
    #[error(
        "it contains no certificate that is marked as trusted; add one with keytool -importcert, or use a PEM file"
    )]
    NothingTrusted,
    /// It contains no private key.
    #[error("it contains no private key")]
    NoKey,
    /// A part of it is damaged or invalid.
    #[error("its {0} is damaged")]
    Damaged(String),
    /// It requires a password, but none was given.
    #[error("it requires a password, but none is set")]
    Locked,
    /// The password is wrong.
    #[error("the password is wrong")]
    WrongPassword,
    /// The key is encrypted with this algorithm, which is not supported.
    #[error(
        "its key is encrypted with {0}, which is not supported; convert it: openssl pkcs8 -topk8 -v2 aes256 -in OLD -out NEW"
    )]
    Cipher(&'static str),
    /// The certificate is older than X.509 version 3, which rustls requires.
    #[error(
        "its certificate is not X.509 version 3; sign it again with an extension, such as subjectAltName (openssl x509 -req -extfile FILE)"
    )]
    OldCertificate,
}

/// The identity of a process: its certificate chain and private key.
pub struct Identity {
    /// The certificate chain, beginning with the process's own certificate.
    pub chain: Vec<CertificateDer<'static>>,
    /// The private key.
    pub key: PrivateKeyDer<'static>,
}

impl Clone for Identity {
    fn clone(&self) -> Self {
        Self { chain: self.chain.clone(), key: self.key.clone_key() }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("certificates", &self.chain.len()).finish_non_exhaustive()
    }
}

/// The passwords for a store.
#[derive(Clone, Copy, Default)]
pub struct Passwords<'a> {
    /// The password of the store (`ssl.keystore.password`, `ssl.truststore.password`).
    pub store: Option<&'a str>,
    /// The password of the key in it (`ssl.key.password`), if it differs.
    pub key: Option<&'a str>,
}

/// An unopened store, and its source.
pub struct Store {
    origin: String,
    bytes: Vec<u8>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl Store {
    /// Uses this text, or reads the file; returns `None` if neither is given.
    pub fn of(text: Option<&str>, file: Option<&str>) -> Result<Option<Self>, BadStore> {
        if let Some(text) = text {
            return Ok(Some(Self {
                origin: "the text in the settings".into(),
                bytes: text.into(),
            }));
        }
        let Some(origin) = file.filter(|path| !path.is_empty()) else { return Ok(None) };
        let failed = |error: std::io::Error| BadStore {
            origin: origin.into(),
            reason: Unreadable::File(error.to_string()),
        };
        Ok(Some(Self { origin: origin.into(), bytes: fs::read(origin).map_err(failed)? }))
    }

    /// Returns the trusted certificates, at least one. As in Java, a key in the store adds its own
    /// certificate, but not its chain.
    pub fn trusted(
        &self,
        passwords: Passwords<'_>,
    ) -> Result<Vec<CertificateDer<'static>>, BadStore> {
        let found = match self.format() {
            Format::Pem(text) => pem::certificates(text),
            Format::Jks => jks::open(&self.bytes, passwords.store).map(Jks::trusted),
            Format::Pkcs12 => self.archive(passwords).map(|archive| trusted_in(&archive)),
        };
        let found: Vec<_> = found.map_err(|reason| self.refused(reason))?;
        match self.format() {
            _ if !found.is_empty() => Ok(found),
            Format::Pkcs12 => Err(self.refused(Unreadable::NothingTrusted)),
            Format::Pem(_) | Format::Jks => Err(self.refused(Unreadable::NoCertificate)),
        }
    }

    /// Returns the first key with its certificate chain. With PEM, the key may be supplied
    /// separately.
    pub fn identity(
        &self,
        key: Option<&Self>,
        passwords: Passwords<'_>,
    ) -> Result<Identity, BadStore> {
        let (key, chain) = match self.format() {
            Format::Pem(text) => {
                let origin = key.unwrap_or(self);
                let key =
                    pem::private_key(&String::from_utf8_lossy(&origin.bytes), passwords.key());
                let key = key.map_err(|reason| origin.refused(reason))?;
                (key, pem::certificates(text).map_err(|reason| self.refused(reason))?)
            }
            Format::Jks => jks::open(&self.bytes, passwords.store)
                .and_then(|store| store.identity(passwords.key()))
                .map_err(|reason| self.refused(reason))?,
            Format::Pkcs12 => self.chain(passwords).map_err(|reason| self.refused(reason))?,
        };
        let key = key.ok_or_else(|| self.refused(Unreadable::NoKey))?;
        let leaf = chain.first().ok_or_else(|| self.refused(Unreadable::NoCertificate))?;
        if Certificate::from_der(leaf)
            .is_ok_and(|leaf| leaf.tbs_certificate().version() != Version::V3)
        {
            return Err(self.refused(Unreadable::OldCertificate));
        }
        Ok(Identity { chain, key })
    }

    fn format(&self) -> Format<'_> {
        match std::str::from_utf8(&self.bytes) {
            Ok(text) => Format::Pem(text),
            Err(_) if self.bytes.starts_with(&jks::MAGIC) => Format::Jks,
            Err(_) => Format::Pkcs12,
        }
    }

    fn archive(&self, passwords: Passwords<'_>) -> Result<Pkcs12Archive, Unreadable> {
        Pkcs12Archive::from_pkcs12(&self.bytes, passwords.store.unwrap_or_default())
            .map_err(|error| open_error(&error, passwords))
    }

    fn chain(&self, passwords: Passwords<'_>) -> Result<Chain, Unreadable> {
        let password = passwords.store.unwrap_or_default();
        let store = KeyStore::from_pkcs12(&self.bytes, password, Pkcs12ImportPolicy::Relaxed)
            .map_err(|error| open_error(&error, passwords))?;
        let Some((_, found)) = store.private_key_chain() else { return Ok((None, Vec::new())) };
        let key = PrivateKeyDer::Pkcs8(found.key().as_der().to_vec().into());
        let chain = found.certs().iter().map(|one| one.as_der().to_vec().into());
        Ok((Some(key), chain.collect()))
    }

    fn refused(&self, reason: Unreadable) -> BadStore {
        BadStore { origin: self.origin.clone(), reason }
    }
}

pub(super) type Chain = (Option<PrivateKeyDer<'static>>, Vec<CertificateDer<'static>>);

/// Returns the certificates that have Java's mark of trust, and the certificate of each key.
fn trusted_in(archive: &Pkcs12Archive) -> Vec<CertificateDer<'static>> {
    let leaf = archive.keys.iter().filter_map(|key| {
        let mut bags = archive.certs.iter();
        match (&key.local_key_id, &key.friendly_name) {
            (Some(id), _) => bags.find(|bag| bag.local_key_id.as_deref() == Some(id.as_ref())),
            (None, Some(name)) => bags.find(|bag| bag.friendly_name.as_ref() == Some(name)),
            (None, None) => bags.next().filter(|_| archive.keys.len() == 1),
        }
    });
    let marked = archive.certs.iter().filter(|bag| bag.trusted);
    leaf.chain(marked).map(|bag| bag.cert.as_der().to_vec().into()).collect()
}

/// Converts an error from opening a PKCS12 store, which may be caused by a wrong or missing
/// password.
fn open_error(error: &p12_keystore::error::Error, passwords: Passwords<'_>) -> Unreadable {
    use p12_keystore::error::Error;
    match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) => match passwords.store {
            Some(_) => Unreadable::WrongPassword,
            None => Unreadable::Locked,
        },
        other => Unreadable::Damaged(format!("content ({other})")),
    }
}

impl fmt::Debug for Passwords<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl<'a> Passwords<'a> {
    fn key(&self) -> Option<&'a str> {
        self.key.or(self.store)
    }
}

enum Format<'a> {
    Pem(&'a str),
    Jks,
    Pkcs12,
}
