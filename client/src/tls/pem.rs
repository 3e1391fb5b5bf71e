//! PEM: the text format of certificates and keys.
//!
//! Kafka accepts the same text in a file and in a line of a `.properties` file, where its line
//! breaks have become blanks or are missing (KIP-651). So blanks inside a section are ignored.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pkcs8::der::{AnyRef, Decode};
use pkcs8::{EncryptedPrivateKeyInfoRef, ObjectIdentifier};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::Unreadable;

/// Common key encryption algorithms that are not supported, with their OpenSSL names.
const OLD_CIPHERS: [(ObjectIdentifier, &str); 3] = [
    (ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.1.3"), "PBE-SHA1-3DES"),
    (ObjectIdentifier::new_unwrap("1.2.840.113549.1.5.3"), "PBE-MD5-DES"),
    (ObjectIdentifier::new_unwrap("1.2.840.113549.3.7"), "DES-EDE3-CBC"),
];

/// Returns the certificates in a string.
pub(super) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, Unreadable> {
    let sections = sections(text)?.into_iter();
    let certificates = sections.filter(|section| section.label == "CERTIFICATE");
    Ok(certificates.map(|section| section.content.into()).collect())
}

/// Returns the first private key in a string. The password is for an encrypted key.
pub(super) fn private_key(
    text: &str,
    password: Option<&str>,
) -> Result<Option<PrivateKeyDer<'static>>, Unreadable> {
    for Section { label, content } in sections(text)? {
        return Ok(Some(match label {
            "PRIVATE KEY" => PrivateKeyDer::Pkcs8(content.into()),
            "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(content.into()),
            "EC PRIVATE KEY" => PrivateKeyDer::Sec1(content.into()),
            "ENCRYPTED PRIVATE KEY" => decrypt(&content, password)?,
            _ => continue,
        }));
    }
    Ok(None)
}

/// Returns certificates as text on one line.
pub(crate) fn certificates_text(certificates: &[CertificateDer<'_>]) -> String {
    let sections = certificates.iter().map(|one| section_text("CERTIFICATE", one));
    sections.collect::<Vec<_>>().join(" ")
}

/// Returns a private key as text on one line, without encryption.
pub(crate) fn private_key_text(key: &PrivateKeyDer<'_>) -> String {
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    section_text(label, key.secret_der())
}

fn section_text(label: &str, content: &[u8]) -> String {
    format!("-----BEGIN {label}----- {} -----END {label}-----", STANDARD.encode(content))
}

/// Decrypts a PKCS#8 key. Only PBES2 with AES is supported.
fn decrypt(der: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, Unreadable> {
    AnyRef::from_der(der).map_err(|_| Unreadable::Damaged("encrypted private key".into()))?;
    let encrypted = EncryptedPrivateKeyInfoRef::try_from(der).ok();
    let Some(encrypted) = encrypted.filter(|key| key.encryption_algorithm.pbes2().is_some()) else {
        let occurs = |oid: &[u8]| der.windows(oid.len()).any(|bytes| bytes == oid);
        let known = OLD_CIPHERS.iter().find(|(oid, _)| occurs(oid.as_bytes()));
        return Err(Unreadable::Cipher(known.map_or("an unknown algorithm", |(_, name)| name)));
    };
    let key = encrypted.decrypt(password.ok_or(Unreadable::Locked)?);
    let key = key.map_err(|_| Unreadable::WrongPassword)?;
    Ok(PrivateKeyDer::Pkcs8(key.as_bytes().to_vec().into()))
}

/// The content between `BEGIN` and `END`.
struct Section<'a> {
    label: &'a str,
    content: Vec<u8>,
}

fn sections(text: &str) -> Result<Vec<Section<'_>>, Unreadable> {
    let mut found = Vec::new();
    let mut rest = text;
    while let Some((_, begun)) = rest.split_once("-----BEGIN ") {
        let bad_header = || Unreadable::Damaged("first line".into());
        let (label, begun) = begun.split_once("-----").ok_or_else(bad_header)?;
        let damaged = || Unreadable::Damaged(label.to_lowercase());
        let (body, after) =
            begun.split_once(&format!("-----END {label}-----")).ok_or_else(damaged)?;
        if body.contains("DEK-Info:") {
            return Err(Unreadable::Cipher("OpenSSL's traditional scheme (DEK-Info)"));
        }
        let body: String = body.chars().filter(|c| !c.is_whitespace()).collect();
        found.push(Section { label, content: STANDARD.decode(body).map_err(|_| damaged())? });
        rest = after;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: &str = "made by hand\n-----BEGIN CERTIFICATE-----\nAQID\nBA==\n-----END CERTIFICATE-----\n\
                       -----BEGIN PRIVATE KEY-----\nBQY=\n-----END PRIVATE KEY-----\n";

    #[test]
    fn one_pem_string_may_contain_a_certificate_and_its_key() {
        assert_eq!(certificates(TWO), Ok(vec![vec![1, 2, 3, 4].into()]));
        assert_eq!(private_key(TWO, None), Ok(Some(PrivateKeyDer::Pkcs8(vec![5, 6].into()))));
    }

    #[test]
    fn a_section_may_lack_line_breaks() {
        let line = "-----BEGIN CERTIFICATE----- AQID BA== -----END CERTIFICATE-----";
        assert_eq!(certificates(line), certificates(TWO));
    }

    #[test]
    fn damaged_sections_are_reported() {
        assert_eq!(certificates("hello"), Ok(Vec::new()));
        let expected = Err(Unreadable::Damaged("certificate".into()));
        assert_eq!(certificates("-----BEGIN CERTIFICATE-----\nAQID"), expected);
        assert_eq!(certificates(&TWO.replace("AQID", "A?ID")), expected);
    }
}
