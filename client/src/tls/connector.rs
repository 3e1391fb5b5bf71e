//! A connector that adds TLS to the streams of another connector.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use rustls::client::verify_server_name;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{AlertDescription, CertificateError, ClientConfig, Error};
use tokio_rustls::TlsConnector;

use super::records::Records;
use super::{Identity, ReadAhead, Trust, earliest_expiry};
use crate::address::Address;
use crate::platform::{Connector, Stream};

/// Options for TLS connections.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// The trusted certificates; `None` for those of the system.
    pub trusted: Option<Vec<CertificateDer<'static>>>,
    /// The client's certificate, for brokers that request one.
    pub identity: Option<Identity>,
    /// True if a broker's certificate must match its host name.
    pub checks_host: bool,
}

impl Default for TlsOptions {
    fn default() -> Self {
        Self { trusted: None, identity: None, checks_host: true }
    }
}

impl TlsOptions {
    /// Adds TLS to the streams of `under`.
    pub fn over(self, under: Arc<dyn Connector>) -> Result<Tls, Error> {
        Ok(Tls { connector: TlsConnector::from(Arc::new(self.into_config()?)), under })
    }

    /// Returns these options in the form that rustls takes.
    pub fn into_config(self) -> Result<ClientConfig, Error> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = Trust::new(self.trusted)?.of_servers(self.checks_host);
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        match self.identity {
            Some(Identity { chain, key }) => builder.with_client_auth_cert(chain, key),
            None => Ok(builder.with_no_client_auth()),
        }
    }
}

/// A connector that uses TLS.
#[derive(Clone)]
pub struct Tls {
    connector: TlsConnector,
    under: Arc<dyn Connector>,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("under", &self.under).finish_non_exhaustive()
    }
}

impl Connector for Tls {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        let host = ServerName::try_from(address.host.clone());
        let stream = self.under.connect(address);
        let connector = self.connector.clone();
        async move {
            let host = host.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
            let Stream { reader, writer } = stream.await?;
            let tls_stream =
                connector.connect(host, tokio::io::join(ReadAhead::of(reader), writer)).await;
            Ok(Stream::new(Records(tls_stream?)))
        }
        .boxed()
    }

    fn certificate_expiry(&self, address: &Address) -> BoxFuture<'static, Option<Duration>> {
        let host = ServerName::try_from(address.host.clone());
        let stream = self.under.connect(address);
        let connector = self.connector.clone();
        async move {
            let Stream { reader, writer } = stream.await.ok()?;
            let tls_stream =
                connector.connect(host.ok()?, tokio::io::join(ReadAhead::of(reader), writer)).await;
            earliest_expiry(tls_stream.ok()?.get_ref().1.peer_certificates()?)
        }
        .boxed()
    }
}

/// Explains a TLS error to users. Returns `None` if the error has nothing to do with TLS.
pub fn explain_error(error: &io::Error) -> Option<String> {
    error.get_ref()?.downcast_ref().map(explained)
}

/// Checks that the certificate is valid for `host`, as a connecting client would. The error
/// explains the mismatch.
pub fn check_host(certificate: &CertificateDer<'_>, host: &str) -> Result<(), String> {
    let host = ServerName::try_from(host).map_err(|error| error.to_string())?;
    ParsedCertificate::try_from(certificate)
        .and_then(|certificate| verify_server_name(&certificate, &host))
        .map_err(|error| explained(&error))
}

fn explained(error: &Error) -> String {
    use CertificateError as Bad;
    match error {
        Error::InvalidMessage(_) => "it does not speak TLS".into(),
        // The signature is bad if a trusted authority has the issuer's name, but another key.
        Error::InvalidCertificate(Bad::UnknownIssuer | Bad::BadSignature) => {
            "its certificate is not signed by a trusted authority".into()
        }
        Error::InvalidCertificate(Bad::NotValidForNameContext { presented, .. })
            if presented.is_empty() =>
        {
            "its certificate has no subjectAltName, and a host name in the CN is not accepted"
                .into()
        }
        Error::InvalidCertificate(Bad::UnsupportedSignatureAlgorithmContext { .. }) => {
            "its certificate is signed with an unsupported algorithm, such as SHA-1; sign it again with SHA-256".into()
        }
        Error::InvalidCertificate(Bad::InvalidPurpose | Bad::InvalidPurposeContext { .. }) => {
            "the key usage of its certificate does not allow this role".into()
        }
        Error::InvalidCertificate(Bad::NotValidForName | Bad::NotValidForNameContext { .. }) => {
            "its certificate is for another host".into()
        }
        Error::InvalidCertificate(Bad::Expired | Bad::ExpiredContext { .. }) => {
            "its certificate has expired".into()
        }
        Error::NoCertificatesPresented
        | Error::AlertReceived(AlertDescription::CertificateRequired) => {
            "a certificate is required, but none was presented".into()
        }
        Error::AlertReceived(AlertDescription::UnknownCA) => {
            "the peer does not trust the certificate that it received".into()
        }
        Error::General(reason) => reason.clone(),
        other => other.to_string(),
    }
}
