//! The errors of TLS settings.

use client::tls::BadStore;

/// The reason why a listener cannot use TLS with its configuration.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The listener has no certificate.
    #[error("no certificate: set ssl.keystore.location")]
    NoCertificate,
    /// A certificate or a key cannot be read.
    #[error(transparent)]
    Store(#[from] BadStore),
    /// There is no authority to verify the certificates of clients.
    #[error("no trusted authority for client certificates. Set ssl.truststore.location")]
    Trust(#[source] rustls::Error),
    /// None of the configured cipher suites is supported.
    #[error("none of the cipher suites in ssl.cipher.suites is supported")]
    Ciphers,
    /// The rules for principals are invalid.
    #[error("ssl.principal.mapping.rules: {0}")]
    MappingRules(String),
    /// The certificate and the key cannot be used.
    #[error("cannot use the certificate and the key: {0}")]
    Unusable(#[from] rustls::Error),
}
