//! A certificate authority, and the certificates that it signs.

use std::time::SystemTime;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};

/// The validity period of certificates. They have to be replaced by hand, and nothing works once they have expired.
const YEARS: i32 = 10;

pub(super) struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates an authority with a new key, or with an existing key in PEM format. The name is always the same, so the
    /// existing CA certificate also verifies the certificates that this authority signs.
    pub(super) fn new(key: Option<&str>) -> Result<Self, Error> {
        let mut params = params("sapwood authority", &[])?;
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

    /// Returns a key and its certificate for a broker, as PEM. The certificate is also valid for `localhost`, for local tools.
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
}

fn params(name: &str, hosts: &[&str]) -> Result<CertificateParams, Error> {
    let mut hosts: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    hosts.dedup();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, name);
    // The clocks of other machines may be behind.
    let yesterday = Timestamp::now() - SignedDuration::from_hours(24);
    params.not_before = SystemTime::from(yesterday).into();
    let year = i32::from(yesterday.to_zoned(TimeZone::UTC).year());
    params.not_after = date_time_ymd(year + YEARS, 1, 1);
    Ok(params)
}
