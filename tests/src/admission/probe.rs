//! A light client, which only finds out whether a listener admits it.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use client::tls::TlsOptions;
use protocol::messages::{ApiVersionsRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use rustls::client::Resumption;
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, StreamOwned};

use super::Peer;
use crate::process::wait;
use crate::raw_client::frame;

const LIMIT: Duration = Duration::from_secs(120);

/// A client with or without a certificate.
#[derive(Debug)]
pub(super) struct Probe(Arc<ClientConfig>);

impl Probe {
    /// Creates a client that trusts `authority`, and presents `own` whenever it is asked for a
    /// certificate.
    pub(super) fn new(authority: &Peer, own: Option<&Peer>) -> Self {
        let trusted = Some(vec![authority.certificate.der().clone()]);
        let options = TlsOptions { trusted, ..TlsOptions::default() };
        let mut config = options.into_config().expect("valid options");
        config.resumption = Resumption::disabled();
        if let Some(own) = own {
            // Unlike the options, this does not check the certificate.
            let key = any_supported_type(&PrivateKeyDer::Pkcs8(own.key.serialize_der().into()));
            let key = CertifiedKey::new(own.chain.clone(), key.expect("a key"));
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(key));
        }
        Self(Arc::new(config))
    }

    /// Returns whether the listener serves this client. With a password, it logs in as `ada`.
    /// Panics if the listener is silent.
    pub(super) fn is_admitted(&self, address: SocketAddr, password: Option<&str>) -> bool {
        // Kafka opens its listeners one after the other.
        let socket = wait::until("the listener", LIMIT, || TcpStream::connect(address).ok());
        let socket = socket.expect("the listener accepts");
        socket.set_read_timeout(Some(LIMIT)).expect("a read timeout");
        socket.set_nodelay(true).expect("set TCP_NODELAY");
        let host = ServerName::IpAddress(address.ip().into());
        let connection = ClientConnection::new(Arc::clone(&self.0), host).expect("a connection");
        let mut stream = StreamOwned::new(connection, socket);
        requests(password).iter().all(|request| {
            succeeds(&mut stream, request).unwrap_or_else(|error| {
                let is_silent = matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
                assert!(!is_silent, "{address} neither responds nor closes the connection");
                false
            })
        })
    }
}

fn requests(password: Option<&str>) -> Vec<Vec<u8>> {
    let mut requests = vec![frame(0, &ApiVersionsRequest::default())];
    if let Some(password) = password {
        let token = format!("\0ada\0{password}");
        requests.push(frame(1, &SaslHandshakeRequest::default().with_mechanism("PLAIN".into())));
        requests.push(frame(0, &SaslAuthenticateRequest::default().with_auth_bytes(token.into())));
    }
    requests
}

/// Sends a request whose response has its error code directly after the correlation id.
fn succeeds(stream: &mut (impl Read + Write), request: &[u8]) -> io::Result<bool> {
    stream.write_all(request)?;
    stream.flush()?;
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let mut response = vec![0_u8; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut response)?;
    Ok(response[4..6] == [0, 0])
}
