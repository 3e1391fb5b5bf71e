//! JKS: the default key store format before Java 9, which newer versions still support.
//!
//! The store has a digest of its password and content, and each key is encrypted with a keystream
//! derived from the key's password. Neither is secure by today's standards: anyone who can read the
//! file can be assumed to have the key.

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::der::{Error, Reader as _, SliceReader};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::Unreadable;
use super::store::Chain;

/// The magic number at the start of each store.
pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// The fixed salt that Java hashes between the password and the content when it computes the
/// store's digest.
const SALT: &[u8] = b"Mighty Aphrodite";

/// The content of a store.
#[derive(Debug, Default)]
pub(super) struct Jks<'a> {
    /// The encrypted private keys, each with its certificate chain.
    keys: Vec<(&'a [u8], Vec<CertificateDer<'static>>)>,
    /// The certificates that are entries of their own.
    certificates: Vec<CertificateDer<'static>>,
}

impl Jks<'_> {
    /// Returns the certificates that Java trusts: those that are entries, and the first of each
    /// key's chain.
    pub(super) fn trusted(self) -> Vec<CertificateDer<'static>> {
        let leaf = self.keys.into_iter().filter_map(|(_, chain)| chain.into_iter().next());
        leaf.chain(self.certificates).collect()
    }

    /// Returns the first private key, with its certificate chain.
    pub(super) fn identity(self, password: Option<&str>) -> Result<Chain, Unreadable> {
        let (encrypted, chain) = self.keys.into_iter().next().ok_or(Unreadable::NoKey)?;
        Ok((Some(decrypt(encrypted, password.ok_or(Unreadable::Locked)?)?), chain))
    }
}

/// Opens a store. Without a password, the digest is not checked, as in Java.
pub(super) fn open<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Jks<'a>, Unreadable> {
    let damaged = || Unreadable::Damaged("key store".into());
    let (content, digest) = bytes.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or_else(damaged)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), SALT, content]) != *digest
    {
        return Err(Unreadable::WrongPassword);
    }
    let mut rest = Input(content.strip_prefix(&MAGIC).ok_or_else(damaged)?);
    let version = rest.number().ok_or_else(damaged)?;
    let count = rest.number().ok_or_else(damaged)?;
    let mut found = Jks::default();
    for _ in 0..count {
        let kind = rest.number().ok_or_else(damaged)?;
        let _alias = rest.text().ok_or_else(damaged)?;
        let _date = rest.take(8).ok_or_else(damaged)?;
        if kind != 1 {
            found.certificates.push(rest.certificate(version).ok_or_else(damaged)?);
            continue;
        }
        let encrypted = rest.bytes().ok_or_else(damaged)?;
        let length = rest.number().ok_or_else(damaged)?;
        let chain: Option<Vec<_>> = (0..length).map(|_| rest.certificate(version)).collect();
        found.keys.push((encrypted, chain.ok_or_else(damaged)?));
    }
    Ok(found)
}

/// Encodes a password like Java: in UTF-16, big-endian.
fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> [u8; SHA1_OUTPUT_LEN] {
    let mut digest = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    for part in parts.iter() {
        digest.update(part);
    }
    digest.finish().as_ref().try_into().expect("it has this length")
}

/// Decrypts a private key. The keystream is a chain of SHA-1 digests, each computed from the
/// password and the previous digest.
fn decrypt(encrypted: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, Unreadable> {
    let damaged = || Unreadable::Damaged("private key".into());
    let encrypted = encrypted_data(encrypted).map_err(|_| damaged())?;
    let (salt, rest) = encrypted.split_first_chunk::<SHA1_OUTPUT_LEN>().ok_or_else(damaged)?;
    let (encrypted, digest) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or_else(damaged)?;
    let password = utf16(password);
    let mut mask = *salt;
    let mut key = Vec::with_capacity(encrypted.len());
    for part in encrypted.chunks(SHA1_OUTPUT_LEN) {
        mask = sha1(&[&password, &mask]);
        key.extend(part.iter().zip(mask).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[&password, &key]) == *digest {
        Ok(PrivateKeyDer::Pkcs8(key.into()))
    } else {
        Err(Unreadable::WrongPassword)
    }
}

/// Extracts the encrypted key from an `EncryptedPrivateKeyInfo`.
fn encrypted_data(info: &[u8]) -> Result<&[u8], Error> {
    SliceReader::new(info)?.sequence(|reader| {
        reader.decode::<AnyRef<'_>>()?;
        Ok::<_, Error>(reader.decode::<&OctetStringRef>()?.as_bytes())
    })
}

/// The remaining bytes to read.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.number()?;
        self.take(length.try_into().ok()?)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(length.into())
    }

    fn certificate(&mut self, version: u32) -> Option<CertificateDer<'static>> {
        if version > 1 {
            self.text()?;
        }
        self.bytes().map(|der| der.to_vec().into())
    }
}
