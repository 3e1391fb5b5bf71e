//! Connects to a secured broker, using the environment variables described in
//! `tests/peers/python/common.py`.

use rskafka::BackoffConfig;
use rskafka::client::{Client, ClientBuilder, Credentials, SaslConfig};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use std::env::var;
use std::sync::Arc;
use std::time::Duration;

use super::BoxError;

/// A deadline for connecting: without it, rskafka retries a rejected password forever.
const TIMEOUT: Duration = Duration::from_secs(2);

pub async fn client(bootstrap: &str) -> Result<Client, BoxError> {
    let mut builder = ClientBuilder::new(vec![bootstrap.to_owned()]);
    if let Ok(authority) = var("PEER_CA") {
        builder = builder.tls_config(Arc::new(tls(&authority)?));
    }
    if let Ok(mechanism) = var("PEER_MECHANISM") {
        let credentials = Credentials::new(var("PEER_USER")?, var("PEER_PASSWORD")?);
        builder = builder.sasl_config(match mechanism.as_str() {
            "SCRAM-SHA-256" => SaslConfig::ScramSha256(credentials),
            "SCRAM-SHA-512" => SaslConfig::ScramSha512(credentials),
            _ => SaslConfig::Plain(credentials),
        });
    }
    if var("PEER_PROTOCOL").is_ok() {
        let max_wait = BackoffConfig { deadline: Some(TIMEOUT), ..BackoffConfig::default() };
        builder = builder.backoff_config(max_wait);
    }
    Ok(builder.build().await?)
}

fn tls(authority: &str) -> Result<ClientConfig, BoxError> {
    let mut trusted = RootCertStore::empty();
    trusted.add(CertificateDer::from_pem_file(authority)?)?;
    let config = ClientConfig::builder().with_root_certificates(trusted);
    Ok(match var("PEER_CERTIFICATE") {
        Ok(file) => {
            let certificate = CertificateDer::from_pem_file(&file)?;
            config.with_client_auth_cert(vec![certificate], PrivateKeyDer::from_pem_file(&file)?)?
        }
        Err(_) => config.with_no_client_auth(),
    })
}
