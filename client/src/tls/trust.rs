//! Trust: decides which peers the certificates of a truststore admit, by Java's rules.
//!
//! - A peer that presents exactly one of these certificates is admitted, whatever its issuer,
//!   purpose and dates are.
//! - Any other peer needs a chain to one of them that is an authority. rustls alone would let every
//!   trusted certificate sign others.
//! - The key usage of each certificate in that chain must allow its role. rustls alone checks only
//!   the extended key usage.
//! - Only the extended key usage of the peer's leaf certificate counts. That certificate may be an
//!   authority's, or have version 1.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{
    WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use x509_cert::der::Decode;
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage};
use x509_cert::spki::ObjectIdentifier;
use x509_cert::{Certificate, Version};

use super::extension::Id;
use super::normalized::{self, CLIENT_AUTH, SERVER_AUTH};

/// The extension `nsCertType`, which many guides for OpenSSL still add.
const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");

/// The trusted certificates.
#[derive(Debug)]
pub struct Trust {
    certificates: Vec<CertificateDer<'static>>,
    /// The subjects of all of them, which a listener names when it asks for a certificate.
    subjects: Vec<DistinguishedName>,
    /// Those that may sign other certificates.
    authorities: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    /// Trusts these certificates, or else those of the system. Skips unreadable ones, as other
    /// programs do, and fails if none is left.
    pub fn new(certificates: Option<Vec<CertificateDer<'static>>>) -> Result<Self, Error> {
        let reason = match certificates {
            Some(_) => "no trusted certificate is readable; check ssl.truststore.location",
            None => "the system has no trusted authorities; set ssl.truststore.location",
        };
        let certificates =
            certificates.unwrap_or_else(|| rustls_native_certs::load_native_certs().certs);
        let mut all = RootCertStore::empty();
        let mut authorities = RootCertStore::empty();
        all.add_parsable_certificates(certificates.iter().cloned());
        if all.is_empty() {
            return Err(Error::General(reason.into()));
        }
        authorities.add_parsable_certificates(
            certificates.iter().filter(|certificate| may_sign(certificate)).cloned(),
        );
        Ok(Self {
            certificates,
            subjects: all.subjects(),
            authorities,
            algorithms: aws_lc_rs::default_provider().signature_verification_algorithms,
        })
    }

    /// Returns the verifier of a listener. Unless `is_required`, it also admits clients without a
    /// certificate.
    pub fn of_clients(self, is_required: bool) -> Arc<dyn ClientCertVerifier> {
        Arc::new(Clients { trust: self, is_required })
    }

    /// Returns the verifier of a client. If `checks_host`, a certificate must also match the host
    /// name.
    pub(super) fn of_servers(self, checks_host: bool) -> Arc<dyn ServerCertVerifier> {
        Arc::new(Servers { trust: self, checks_host })
    }

    fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        self.certificates.iter().any(|trusted| **trusted == **certificate)
    }

    fn verify_chain(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Id,
        now: UnixTime,
    ) -> Result<(), Error> {
        let algorithms = self.algorithms.all;
        normalized::verify_chain(leaf, intermediates, &self.authorities, purpose, now, algorithms)
    }
}

/// Returns whether a trusted certificate is that of an authority. Before version 3, certificates
/// had no way to say so.
fn may_sign(certificate: &CertificateDer<'_>) -> bool {
    // This parser is stricter than that of rustls, and must not reject an old authority.
    let Ok(certificate) = Certificate::from_der(certificate) else { return true };
    let fields = certificate.tbs_certificate();
    let constraints = fields.get_extension::<BasicConstraints>().ok().flatten();
    let usage = fields.get_extension::<KeyUsage>().ok().flatten();
    let is_authority = constraints.is_some_and(|(_, constraints)| constraints.ca);
    fields.version() != Version::V3
        || is_authority && usage.is_none_or(|(_, usage)| usage.key_cert_sign())
}

/// Checks that neither the key usage nor the Netscape type of a certificate excludes its use by a
/// client.
fn check_client_usage(certificate: &CertificateDer<'_>) -> Result<(), CertificateError> {
    let certificate =
        Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
    let fields = certificate.tbs_certificate();
    let usage = fields.get_extension::<KeyUsage>().map_err(|_| CertificateError::BadEncoding)?;
    let netscape = fields
        .extensions()
        .into_iter()
        .flatten()
        .find(|extension| extension.extn_id == NETSCAPE_TYPE);
    // The first bit stands for clients. It follows the tag, the length and the number of unused
    // bits.
    let is_for_clients = netscape.is_none_or(|extension| {
        extension.extn_value.as_bytes().get(3).is_some_and(|bits| bits & 0x80 != 0)
    });
    let may_log_in = is_for_clients && usage.is_none_or(|(_, usage)| usage.digital_signature());
    if may_log_in { Ok(()) } else { Err(CertificateError::InvalidPurpose) }
}

/// Implements the methods that both verifiers have. They check that the peer has the key of its
/// certificate.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let certificate = normalized::of_peer(certificate)?;
            verify_tls12_signature(message, &certificate, signature, &self.trust.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let certificate = normalized::of_peer(certificate)?;
            verify_tls13_signature(message, &certificate, signature, &self.trust.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.trust.algorithms.supported_schemes()
        }
    };
}

#[derive(Debug)]
struct Clients {
    trust: Trust,
    is_required: bool,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.trust.subjects
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if !self.trust.contains(leaf) {
            self.trust.verify_chain(leaf, intermediates, CLIENT_AUTH, now)?;
            check_client_usage(leaf)?;
        }
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}

#[derive(Debug)]
struct Servers {
    trust: Trust,
    checks_host: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.trust.contains(leaf) {
            self.trust.verify_chain(leaf, intermediates, SERVER_AUTH, now)?;
        }
        if self.checks_host {
            verify_server_name(&ParsedCertificate::try_from(&normalized::of_peer(leaf)?)?, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}
