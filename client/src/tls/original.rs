//! A certificate as a peer has sent it, before it is normalized for rustls.

use std::collections::BTreeSet;

use rustls::pki_types::IpAddr;
use x509_cert::der::{Tag, TagNumber};

use super::der::{content, encode, items};
use super::extension::{ALTERNATIVE_NAMES, EXTENDED_KEY_USAGE, Extension, Id, KEY_USAGE};

pub(super) const VERSION_3: &[u8] = &[0xa0, 3, 2, 1, 2];
const ANY_PURPOSE: Id = &[6, 4, 85, 29, 37, 0];
const COMMON_NAME: Id = &[6, 3, 85, 4, 3];
const EMPTY_NAME: &[u8] = &[0x30, 0];
/// The bit `keyCertSign` in the first byte of a key usage.
const SIGNS_CERTIFICATES: u8 = 0x04;
const HOST: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const ADDRESS: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(7) };

/// A certificate from a peer. Each part is in DER, with its tag and length.
pub(super) struct Original<'a> {
    pub(super) whole: &'a [u8],
    /// The part that the issuer has signed.
    pub(super) signed: &'a [u8],
    pub(super) algorithm: &'a [u8],
    pub(super) signature: &'a [u8],
    /// The fields that all versions have, from the serial number to the key.
    pub(super) fields: Vec<&'a [u8]>,
    pub(super) subject: &'a [u8],
    /// No two have the same identifier.
    pub(super) extensions: Vec<Extension<'a>>,
}

impl<'a> Original<'a> {
    /// Returns `None` for a certificate that Java cannot read either.
    pub(super) fn parse(whole: &'a [u8]) -> Option<Self> {
        let [signed, algorithm, signature] = <[&[u8]; 3]>::try_from(items(whole)?).ok()?;
        // The signature does not cover the outer tags, so anyone can change them.
        if !matches!((whole, signed, signature), ([0x30, ..], [0x30, ..], [0x03, ..])) {
            return None;
        }
        let mut fields = items(signed)?;
        let extensions: Vec<Extension<'a>> = match fields[..] {
            [VERSION_3, .., last @ [0xa3, ..]] => {
                items(content(last)?)?.into_iter().map(Extension::parse).collect::<Option<_>>()?
            }
            _ if fields.iter().any(|field| matches!(field, [0xa3, ..])) => return None,
            _ => Vec::new(),
        };
        // The optional fields have context-specific tags.
        fields.retain(|field| !matches!(field, [0x80..=0xbf, ..]));
        let [_, _, _, _, subject, _] = fields[..] else { return None };
        let ids: BTreeSet<&[u8]> = extensions.iter().map(|extension| extension.id).collect();
        let has_name = subject != EMPTY_NAME
            || extensions
                .iter()
                .any(|extension| extension.id == ALTERNATIVE_NAMES && extension.is_critical);
        let is_valid = has_name && ids.len() == extensions.len();
        is_valid.then_some(Self {
            whole,
            signed,
            algorithm,
            signature,
            fields,
            subject,
            extensions,
        })
    }

    /// Returns whether we enforce all of its extensions that Java enforces.
    pub(super) fn is_supported(&self) -> bool {
        self.extensions.iter().all(Extension::is_supported)
    }

    /// Returns whether the key usage, if there is one, includes the signing of certificates.
    pub(super) fn may_sign(&self) -> bool {
        self.value(KEY_USAGE).is_none_or(
            |usage| matches!(content(usage), Some([_, bits, ..]) if bits & SIGNS_CERTIFICATES != 0),
        )
    }

    /// Returns whether the extended key usage, if there is one, includes this purpose.
    pub(super) fn allows(&self, purpose: Id) -> bool {
        self.value(EXTENDED_KEY_USAGE).is_none_or(|usage| {
            items(usage).is_some_and(|all| all.contains(&purpose) || all.contains(&ANY_PURPOSE))
        })
    }

    /// Returns the names to which Java applies name constraints, as the content of a sequence: the
    /// alternative names, and a common name that is a host or an address if they have none of its
    /// kind.
    pub(super) fn constrained_names(&self) -> Option<Vec<u8>> {
        let alternatives = self.value(ALTERNATIVE_NAMES).map_or(Some(Vec::new()), items)?;
        let kinds: BTreeSet<Option<&u8>> =
            alternatives.iter().map(|alternative| alternative.first()).collect();
        let mut names = alternatives.concat();
        for attribute in items(self.subject)?.into_iter().filter_map(items).flatten() {
            if let [COMMON_NAME, value] = items(attribute)?[..] {
                let name = content(value).and_then(as_alternative_name);
                names
                    .extend(name.filter(|name| !kinds.contains(&name.first())).unwrap_or_default());
            }
        }
        Some(names)
    }

    fn value(&self, id: Id) -> Option<&'a [u8]> {
        self.extensions.iter().find(|extension| extension.id == id).map(|extension| extension.value)
    }
}

/// Encodes a common name as an alternative name, if it is an address or a host name.
fn as_alternative_name(name: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(name).ok()?;
    let is_label = |label: &str| {
        label.starts_with(|c: char| c.is_ascii_alphanumeric())
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    match IpAddr::try_from(text) {
        Ok(IpAddr::V4(address)) => encode(ADDRESS, &[&address.as_ref()[..]]),
        Ok(IpAddr::V6(address)) => encode(ADDRESS, &[&address.as_ref()[..]]),
        Err(_) if text.split('.').all(is_label) => encode(HOST, &[name]),
        Err(_) => None,
    }
}
