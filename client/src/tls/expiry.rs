//! Expiry dates of certificates.

use std::time::Duration;

use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// Returns the earliest expiry date in a chain, as the time since 1970.
pub fn earliest_expiry(chain: &[CertificateDer<'_>]) -> Option<Duration> {
    let expiry = |one: &CertificateDer<'_>| {
        let validity = *Certificate::from_der(one).ok()?.tbs_certificate().validity();
        Some(validity.not_after.to_unix_duration())
    };
    chain.iter().filter_map(expiry).min()
}
