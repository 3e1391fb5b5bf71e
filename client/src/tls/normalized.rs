//! Normalized certificates: copies in the form that rustls accepts.
//!
//! Unlike Java, rustls rejects a certificate of version 1, a peer's leaf certificate that is marked
//! as an authority, and a chain in which any extended key usage does not name the peer's role. It
//! has no options for that, so it validates a chain of normalized copies instead. A copy has
//! version 3 and only the extensions that rustls is to enforce; [`Original`] checks the others. Its
//! subject, issuer, key and dates are unchanged.
//!
//! A copy has no signature of its own. It carries the whole original in place of a signature, and
//! [`OfOriginal`] verifies the signature of that. Only this module creates the copies, so the two
//! always belong together.

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};
use x509_cert::der::{Tag, TagNumber};

use super::der::{content, encode};
use super::extension::{ALTERNATIVE_NAMES, BASIC_CONSTRAINTS, Id, NAME_CONSTRAINTS};
use super::original::{Original, VERSION_3};

/// The purpose `serverAuth`.
pub(super) const SERVER_AUTH: Id = &[6, 8, 43, 6, 1, 5, 5, 7, 3, 1];
/// The purpose `clientAuth`.
pub(super) const CLIENT_AUTH: Id = &[6, 8, 43, 6, 1, 5, 5, 7, 3, 2];

/// Java's limit for the issuers that a peer may send, after its leaf certificate.
const ISSUERS_MAX: usize = 9;
/// Limits the issuers with one subject. rustls tries every order of them before it checks a
/// signature, so an unauthenticated peer could otherwise keep a thread busy for seconds.
const SAME_SUBJECT_MAX: usize = 3;

/// The first byte of a bit string that consists of whole bytes.
const NO_UNUSED_BITS: &[u8] = &[0];
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };

/// Returns the normalized copy of a peer's leaf certificate, for checking its key and its host
/// name.
pub(super) fn of_peer(leaf: &[u8]) -> Result<CertificateDer<'static>, CertificateError> {
    let normalized =
        Original::parse(leaf).and_then(|original| keeping(&original, &[ALTERNATIVE_NAMES]));
    normalized.ok_or(CertificateError::BadEncoding)
}

/// Checks that `leaf` has a valid chain to one of the authorities, and may be used for `purpose`.
pub(super) fn verify_chain(
    leaf: &[u8],
    issuers: &[CertificateDer<'_>],
    authorities: &RootCertStore,
    purpose: Id,
    now: UnixTime,
    algorithms: &[&'static dyn SignatureVerificationAlgorithm],
) -> Result<(), Error> {
    let leaf = Original::parse(leaf).ok_or(CertificateError::BadEncoding)?;
    if !leaf.is_supported() {
        return Err(CertificateError::UnhandledCriticalExtension.into());
    }
    let normalized = with_constrained_names(&leaf).ok_or(CertificateError::BadEncoding)?;
    let issuers = of_issuers(issuers)?;
    let of_originals: Vec<OfOriginal> = algorithms.iter().copied().map(OfOriginal).collect();
    let algorithms: Vec<&dyn SignatureVerificationAlgorithm> = of_originals
        .iter()
        .map(|algorithm| algorithm as &dyn SignatureVerificationAlgorithm)
        .collect();
    // Without extended key usages, the rules for servers are also those for clients.
    verify_server_cert_signed_by_trust_anchor(
        &ParsedCertificate::try_from(&normalized)?,
        authorities,
        &issuers,
        now,
        &algorithms,
    )?;
    if leaf.allows(purpose) { Ok(()) } else { Err(CertificateError::InvalidPurpose.into()) }
}

/// Returns the normalized copies of the certificates that may be part of a chain.
fn of_issuers(sent: &[CertificateDer<'_>]) -> Result<Vec<CertificateDer<'static>>, Error> {
    if sent.len() > ISSUERS_MAX {
        let reason =
            format!("the peer sent {} issuers; at most {ISSUERS_MAX} are allowed", sent.len());
        return Err(Error::General(reason));
    }
    let mut issuers: Vec<Original<'_>> = Vec::new();
    for issuer in sent.iter().filter_map(|der| Original::parse(der)) {
        let same_subject = issuers.iter().filter(|other| other.subject == issuer.subject).count();
        if same_subject < SAME_SUBJECT_MAX && issuer.may_sign() && issuer.is_supported() {
            issuers.push(issuer);
        }
    }
    let kept = [ALTERNATIVE_NAMES, BASIC_CONSTRAINTS, NAME_CONSTRAINTS];
    Ok(issuers.iter().filter_map(|issuer| keeping(issuer, &kept)).collect())
}

/// Returns a normalized copy with only these extensions of the original.
fn keeping(original: &Original<'_>, ids: &[Id]) -> Option<CertificateDer<'static>> {
    let kept = original.extensions.iter().filter(|extension| ids.contains(&extension.id));
    let kept: Vec<&[u8]> = kept.map(|extension| extension.whole).collect();
    with_extensions(original, &kept)
}

/// Returns a normalized copy whose alternative names are all those that name constraints apply to.
fn with_constrained_names(original: &Original<'_>) -> Option<CertificateDer<'static>> {
    let names = original.constrained_names()?;
    if names.is_empty() {
        return with_extensions(original, &[]);
    }
    let names = encode(Tag::Sequence, &[&names[..]])?;
    let value = encode(Tag::OctetString, &[&names[..]])?;
    let extension = encode(Tag::Sequence, &[ALTERNATIVE_NAMES, &value[..]])?;
    with_extensions(original, &[&extension[..]])
}

fn with_extensions(
    original: &Original<'_>,
    extensions: &[&[u8]],
) -> Option<CertificateDer<'static>> {
    let extensions = encode(EXTENSIONS, &[encode(Tag::Sequence, extensions)?.as_slice()])?;
    let fields = original.fields.concat();
    let signed = encode(Tag::Sequence, &[VERSION_3, &fields[..], &extensions[..]])?;
    let signature = encode(Tag::BitString, &[NO_UNUSED_BITS, original.whole])?;
    encode(Tag::Sequence, &[&signed[..], original.algorithm, &signature[..]])
        .map(CertificateDer::from)
}

/// An algorithm that verifies the original in the signature of a normalized copy.
#[derive(Debug)]
struct OfOriginal(&'static dyn SignatureVerificationAlgorithm);

impl SignatureVerificationAlgorithm for OfOriginal {
    fn verify_signature(
        &self,
        public_key: &[u8],
        _normalized: &[u8],
        original: &[u8],
    ) -> Result<(), InvalidSignature> {
        let original = Original::parse(original).ok_or(InvalidSignature)?;
        let bits = content(original.signature).and_then(|bits| bits.strip_prefix(NO_UNUSED_BITS));
        self.0.verify_signature(public_key, original.signed, bits.ok_or(InvalidSignature)?)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}
