//! A certificate authority, and the certificates that it signs.

use std::time::{Duration, SystemTime};

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// The validity period of certificates. Nothing renews them by itself, and nothing works once they
/// have expired.
const YEARS: i32 = 10;

/// The name of every authority that this command creates.
const NAME: &str = "sapwood authority";

/// The last line of a certificate in PEM format.
const PEM_END: &str = "-----END CERTIFICATE-----";

pub(super) struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates an authority with a new key, or with an existing key in PEM format. The name is
    /// always the same, so the existing CA certificate also verifies the certificates that this
    /// authority signs.
    pub(super) fn new(key: Option<&str>) -> Result<Self, Error> {
        let mut params = params(NAME, &[])?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key =
            key.map_or_else(|| KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256), KeyPair::from_pem)?;
        let certificate = params.self_signed(&key)?.pem();
        Ok(Self { certificate, issuer: Issuer::new(params, key) })
    }

    /// Returns the CA certificate for clients and brokers to trust, as PEM.
    pub(super) fn certificate(&self) -> String {
        self.certificate.clone()
    }

    /// Returns the authority's signing key, as PEM.
    pub(super) fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Returns a key and its certificate for a broker, as PEM. The certificate is also valid for
    /// `localhost`, for local tools.
    pub(super) fn sign(&self, host: &str) -> Result<String, Error> {
        let mut params = params(host, &[host, "localhost", "127.0.0.1"])?;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok(key.serialize_pem() + &certificate.pem())
    }

    /// Returns whether these certificates, in PEM format, include that of this authority.
    pub(super) fn is_in(&self, trusted: &str) -> bool {
        self.certificate_in(trusted).is_some()
    }

    /// Returns when this authority's certificate among `trusted` expires, as the time since 1970.
    pub(super) fn expiry_in(&self, trusted: &str) -> Option<Duration> {
        client::tls::earliest_expiry(&[self.certificate_in(trusted)?])
    }

    /// Returns these certificates without those of our other authorities. Those that the operator
    /// has added stay.
    pub(super) fn without_predecessors(&self, trusted: &str) -> String {
        let is_predecessor = |section: &str| is_ours(section) && !self.is_in(section);
        let kept = trusted.split_inclusive(PEM_END).filter(|section| !is_predecessor(section));
        kept.collect::<String>().trim_start().to_owned()
    }

    fn certificate_in(&self, trusted: &str) -> Option<CertificateDer<'static>> {
        let mut certificates = CertificateDer::pem_slice_iter(trusted.as_bytes()).flatten();
        certificates.find(|certificate| contains(certificate, self.issuer.key().public_key_raw()))
    }
}

/// Returns whether the first certificate in this PEM text is from an authority that this command
/// has created.
pub(super) fn is_ours(pem: &str) -> bool {
    CertificateDer::from_pem_slice(pem.as_bytes())
        .is_ok_and(|certificate| contains(&certificate, NAME.as_bytes()))
}

fn contains(certificate: &[u8], part: &[u8]) -> bool {
    certificate.windows(part.len()).any(|bytes| bytes == part)
}

fn params(name: &str, hosts: &[&str]) -> Result<CertificateParams, Error> {
    let mut hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    hosts.dedup();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, name);
    // The clocks of other machines may be behind.
    let yesterday = Timestamp::now() - SignedDuration::from_hours(24);
    let not_before = SystemTime::try_from(yesterday).expect("a Unix clock can show yesterday");
    params.not_before = not_before.into();
    let year = i32::from(yesterday.to_zoned_datetime(TimeZone::UTC).year());
    params.not_after = date_time_ymd(year + YEARS, 1, 1);
    Ok(params)
}
