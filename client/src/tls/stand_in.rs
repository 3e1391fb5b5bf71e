//! Stand-ins: copies of certificates in the form that rustls accepts.
//!
//! Unlike Java, rustls rejects a certificate of version 1, a peer's own certificate that is marked
//! as an authority, and a chain in which any extended key usage does not name the peer's role. It
//! has no options for that, so it validates a chain of stand-ins instead. A stand-in has version 3
//! and lacks those extensions. Its names, key, dates and constraints are unchanged.
//!
//! Nobody has signed a stand-in. It carries the whole original in place of a signature, and
//! [`OfOriginal`] verifies the signature of that. Only this module creates stand-ins, so the two
//! always belong together.

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Encode, Reader, SliceReader, Tag, TagNumber};

/// An object identifier in DER, with its tag and length.
pub(super) type Id = &'static [u8];

const BASIC_CONSTRAINTS: Id = &[6, 3, 85, 29, 19];
const EXTENDED_KEY_USAGE: Id = &[6, 3, 85, 29, 37];
const ANY_PURPOSE: Id = &[6, 4, 85, 29, 37, 0];
/// The purpose `serverAuth`.
pub(super) const SERVER_AUTH: Id = &[6, 8, 43, 6, 1, 5, 5, 7, 3, 1];
/// The purpose `clientAuth`.
pub(super) const CLIENT_AUTH: Id = &[6, 8, 43, 6, 1, 5, 5, 7, 3, 2];

const VERSION_3: &[u8] = &[0xa0, 3, 2, 1, 2];
/// The first byte of a bit string that consists of whole bytes.
const NO_UNUSED_BITS: &[u8] = &[0];
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };

/// Returns the stand-in of a peer's own certificate.
pub(super) fn of_peer(own: &[u8]) -> Result<CertificateDer<'static>, CertificateError> {
    let stand_in =
        Original::parse(own).and_then(|it| it.without(&[BASIC_CONSTRAINTS, EXTENDED_KEY_USAGE]));
    stand_in.ok_or(CertificateError::BadEncoding)
}

/// Checks that `own` has a valid chain to one of the authorities, and may be used for `purpose`.
pub(super) fn verify_chain<'a>(
    own: &[u8],
    issuers: impl Iterator<Item = &'a [u8]>,
    authorities: &RootCertStore,
    purpose: Id,
    now: UnixTime,
    algorithms: &[&'static dyn SignatureVerificationAlgorithm],
) -> Result<(), Error> {
    let stand_in = of_peer(own)?;
    let issuers: Vec<CertificateDer<'static>> =
        issuers.filter_map(|it| Original::parse(it)?.without(&[EXTENDED_KEY_USAGE])).collect();
    let of_originals: Vec<OfOriginal> = algorithms.iter().copied().map(OfOriginal).collect();
    let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
        of_originals.iter().map(|it| it as &dyn SignatureVerificationAlgorithm).collect();
    // Without extended key usages, the rules for servers are also those for clients.
    verify_server_cert_signed_by_trust_anchor(
        &ParsedCertificate::try_from(&stand_in)?,
        authorities,
        &issuers,
        now,
        &algorithms,
    )?;
    let is_allowed = Original::parse(own).is_some_and(|it| it.allows(purpose));
    if is_allowed { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
}

/// A certificate from a peer. Each part is in DER, with its tag and length.
struct Original<'a> {
    whole: &'a [u8],
    /// The part that the issuer has signed.
    signed: &'a [u8],
    algorithm: &'a [u8],
    signature: &'a [u8],
    /// The fields that all versions have, from the serial number to the key.
    fields: Vec<&'a [u8]>,
    extensions: Vec<&'a [u8]>,
}

impl<'a> Original<'a> {
    fn parse(whole: &'a [u8]) -> Option<Self> {
        let [signed, algorithm, signature] = <[&[u8]; 3]>::try_from(items(whole)?).ok()?;
        let mut fields = items(signed)?;
        let extensions = match fields.iter().copied().find(|it| matches!(it, [0xa3, ..])) {
            Some(field) => items(content(field)?)?,
            None => Vec::new(),
        };
        // The optional fields have context-specific tags.
        fields.retain(|it| !matches!(it, [0x80..=0xbf, ..]));
        Some(Self { whole, signed, algorithm, signature, fields, extensions })
    }

    /// Returns a stand-in without these extensions.
    fn without(&self, omitted: &[Id]) -> Option<CertificateDer<'static>> {
        let mut kept = self.extensions.clone();
        kept.retain(|extension| !omitted.iter().any(|id| has_id(extension, id)));
        let extensions = encode(EXTENSIONS, &[encode(Tag::Sequence, &kept)?.as_slice()])?;
        let fields = self.fields.concat();
        let signed = encode(Tag::Sequence, &[VERSION_3, &fields[..], &extensions[..]])?;
        let signature = encode(Tag::BitString, &[NO_UNUSED_BITS, self.whole])?;
        encode(Tag::Sequence, &[&signed[..], self.algorithm, &signature[..]])
            .map(CertificateDer::from)
    }

    /// Returns whether the extended key usage, if there is one, includes this purpose.
    fn allows(&self, purpose: Id) -> bool {
        let purposes = |extension: &'a [u8]| items(content(items(extension)?.pop()?)?);
        let usages = self.extensions.iter().copied().filter(|it| has_id(it, EXTENDED_KEY_USAGE));
        usages
            .map(purposes)
            .all(|all| all.is_some_and(|all| all.contains(&purpose) || all.contains(&ANY_PURPOSE)))
    }
}

/// An algorithm that verifies the original in the signature of a stand-in.
#[derive(Debug)]
struct OfOriginal(&'static dyn SignatureVerificationAlgorithm);

impl SignatureVerificationAlgorithm for OfOriginal {
    fn verify_signature(
        &self,
        public_key: &[u8],
        _stand_in: &[u8],
        original: &[u8],
    ) -> Result<(), InvalidSignature> {
        let original = Original::parse(original).ok_or(InvalidSignature)?;
        let bits = content(original.signature).and_then(|it| it.strip_prefix(NO_UNUSED_BITS));
        self.0.verify_signature(public_key, original.signed, bits.ok_or(InvalidSignature)?)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}

fn has_id(extension: &[u8], id: Id) -> bool {
    content(extension).is_some_and(|it| it.starts_with(id))
}

/// Returns a value without its tag and length.
fn content(value: &[u8]) -> Option<&[u8]> {
    AnyRef::from_der(value).ok().map(AnyRef::value)
}

/// Returns the items of a sequence.
fn items(sequence: &[u8]) -> Option<Vec<&[u8]>> {
    let mut reader = SliceReader::new(content(sequence)?).ok()?;
    let mut items = Vec::new();
    while !reader.is_finished() {
        items.push(reader.tlv_bytes().ok()?);
    }
    Some(items)
}

fn encode(tag: Tag, parts: &[&[u8]]) -> Option<Vec<u8>> {
    let content = parts.concat();
    AnyRef::new(tag, &content).and_then(|value| value.to_der()).ok()
}
