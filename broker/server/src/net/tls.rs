//! TLS for listeners, and for connections to other nodes.
//!
//! The handshake is part of the stream: it happens when the connection first reads, so that it has
//! the same limits and deadlines as any connection. Certificates are in files that are replaced
//! before they expire. A new connection gets the current ones, and existing connections keep
//! theirs.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use client::address::Address;
use client::platform::{Connector, Stream};
use client::tls::{Identity, Passwords, ReadAhead, Store, TlsOptions, Trust, poll_read_record};
use config::{ClientAuth, Secret, Tls};
use futures::future::BoxFuture;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::CertificateDer;
use rustls::{ServerConfig, SupportedProtocolVersion, version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

use super::expiry::Expiry;
use super::principal::Rules;
use super::reloaded::{Loaded, Reloaded};
use super::tls_error::TlsError;
use crate::access::auth::PrincipalCell;

/// The certificate of a listener that uses TLS, and the authorities that it trusts.
pub struct ServerTls {
    acceptor: Reloaded<TlsAcceptor>,
    rules: Arc<Rules>,
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerTls").finish_non_exhaustive()
    }
}

impl ServerTls {
    /// Reads the certificates and keys that the settings name.
    pub fn open(settings: Tls) -> Result<Self, TlsError> {
        let rules =
            Rules::parse(&settings.ssl_principal_mapping_rules).map_err(TlsError::MappingRules)?;
        let acceptor = Reloaded::new(files(&settings), move || acceptor(&settings))?;
        Ok(Self { acceptor, rules: Arc::new(rules) })
    }

    /// Returns the time at which the certificate expires, in seconds since the Unix epoch. Reloads
    /// the files if they have changed.
    pub(crate) fn expires_at(&self) -> i64 {
        drop(self.acceptor.get());
        self.acceptor
            .expires_at()
            .map_or(0, |time| i64::try_from(time.as_secs()).unwrap_or(i64::MAX))
    }

    /// Wraps the stream in TLS. Nothing is sent or read before the first read. If the
    /// client has a certificate, `tls_principal` is set before the first request.
    pub fn secure<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        tls_principal: PrincipalCell,
    ) -> ServerStream<S> {
        let handshake = Box::new(self.acceptor.get().accept(ReadAhead::accepted(stream)));
        ServerStream {
            state: State::Handshaking(handshake),
            rules: Arc::clone(&self.rules),
            tls_principal,
        }
    }
}

/// Checks that a listener can use these settings, and returns its certificate.
pub(crate) fn check(settings: &Tls) -> Result<CertificateDer<'static>, TlsError> {
    Rules::parse(&settings.ssl_principal_mapping_rules).map_err(TlsError::MappingRules)?;
    acceptor(settings)?;
    let chain = identity(settings)?.map(|identity| identity.chain);
    chain.into_iter().flatten().next().ok_or(TlsError::NoCertificate)
}

/// Returns the time until the certificate chain of these settings expires, or zero if it has
/// expired.
pub(crate) fn remaining_validity(settings: &Tls) -> Option<std::time::Duration> {
    Some(Expiry::of(&identity(settings).ok()??.chain)?.remaining())
}

fn files(settings: &Tls) -> Vec<PathBuf> {
    let files = [
        &settings.ssl_keystore_location,
        &settings.ssl_key_location,
        &settings.ssl_truststore_location,
    ];
    files.into_iter().flatten().map(PathBuf::from).collect()
}

fn acceptor(settings: &Tls) -> Loaded<TlsAcceptor> {
    let builder = ServerConfig::builder_with_provider(Arc::new(provider(settings)?))
        .with_protocol_versions(&versions(settings))?;
    let trust = || Trust::new(trusted(settings)?).map_err(TlsError::Trust);
    let builder = match settings.ssl_client_auth {
        ClientAuth::None => builder.with_no_client_auth(),
        ClientAuth::Requested => builder.with_client_cert_verifier(trust()?.of_clients(false)),
        ClientAuth::Required => builder.with_client_cert_verifier(trust()?.of_clients(true)),
    };
    let Identity { chain, key } = identity(settings)?.ok_or(TlsError::NoCertificate)?;
    let expiry = Expiry::of(&chain);
    Ok((TlsAcceptor::from(Arc::new(builder.with_single_cert(chain, key)?)), expiry))
}

fn versions(settings: &Tls) -> Vec<&'static SupportedProtocolVersion> {
    let all = [("TLSv1.3", &version::TLS13), ("TLSv1.2", &version::TLS12)];
    let enabled = &settings.ssl_enabled_protocols;
    let is_enabled =
        |name: &str| enabled.is_empty() || enabled.iter().any(|protocol| protocol == name);
    all.into_iter().filter(|(name, _)| is_enabled(name)).map(|(_, version)| version).collect()
}

fn provider(settings: &Tls) -> Result<CryptoProvider, TlsError> {
    let mut provider = aws_lc_rs::default_provider();
    let wanted = &settings.ssl_cipher_suites;
    if !wanted.is_empty() {
        // rustls includes the version in the names of TLS 1.3 suites.
        let name = |suite: &rustls::SupportedCipherSuite| {
            let name = suite.suite().as_str().unwrap_or_default();
            name.replacen("TLS13_", "TLS_", 1)
        };
        provider.cipher_suites.retain(|suite| wanted.contains(&name(suite)));
    }
    if provider.cipher_suites.is_empty() { Err(TlsError::Ciphers) } else { Ok(provider) }
}

fn text(secret: Option<&Secret>) -> Option<&str> {
    secret.map(Secret::reveal)
}

fn trusted(settings: &Tls) -> Result<Option<Vec<CertificateDer<'static>>>, TlsError> {
    let certificates = text(settings.ssl_truststore_certificates.as_ref());
    let store = Store::of(certificates, settings.ssl_truststore_location.as_deref())?;
    let password = text(settings.ssl_truststore_password.as_ref());
    let passwords = Passwords { store: password, key: None };
    Ok(store.map(|store| store.trusted(passwords)).transpose()?)
}

fn identity(settings: &Tls) -> Result<Option<Identity>, TlsError> {
    let chain = text(settings.ssl_keystore_certificate_chain.as_ref());
    let Some(chain) = Store::of(chain, settings.ssl_keystore_location.as_deref())? else {
        return Ok(None);
    };
    let key =
        Store::of(text(settings.ssl_keystore_key.as_ref()), settings.ssl_key_location.as_deref())?;
    let passwords = Passwords {
        store: text(settings.ssl_keystore_password.as_ref()),
        key: text(settings.ssl_key_password.as_ref()),
    };
    Ok(Some(chain.identity(key.as_ref(), passwords)?))
}

/// Returns a connector to other nodes, which uses TLS if it is configured.
pub fn connector(
    settings: Option<&Tls>,
    transport: &Arc<dyn Connector>,
) -> Result<Arc<dyn Connector>, TlsError> {
    let transport = Arc::clone(transport);
    let Some(settings) = settings.cloned() else { return Ok(transport) };
    let files = files(&settings);
    let make = move || {
        let options = TlsOptions {
            trusted: trusted(&settings)?,
            identity: identity(&settings)?,
            checks_host: !settings.ssl_endpoint_identification_algorithm.is_empty(),
        };
        // The listener that uses the same certificate already logs the expiry warnings.
        Ok((options.over(Arc::clone(&transport))?, None))
    };
    Ok(Arc::new(TlsConnector(Reloaded::new(files, make)?)))
}

/// Connects to other nodes, with the certificates that are current at that time.
struct TlsConnector(Reloaded<client::tls::Tls>);

impl fmt::Debug for TlsConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsConnector").finish_non_exhaustive()
    }
}

impl Connector for TlsConnector {
    fn connect(&self, address: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        self.0.get().connect(address)
    }
}

/// The stream of a client, wrapped in TLS.
#[expect(missing_debug_implementations, reason = "a handshake in progress has none")]
pub struct ServerStream<S> {
    state: State<S>,
    rules: Arc<Rules>,
    tls_principal: PrincipalCell,
}

enum State<S> {
    /// The handshake is in progress.
    Handshaking(Box<Accept<ReadAhead<S>>>),
    /// The handshake has succeeded.
    Open(Box<TlsStream<ReadAhead<S>>>),
    /// The handshake has failed.
    Failed,
}

impl<S: AsyncRead + AsyncWrite + Unpin> ServerStream<S> {
    fn poll_open(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Pin<&mut TlsStream<ReadAhead<S>>>>> {
        if let State::Handshaking(accept) = &mut self.state {
            let stream = ready!(Pin::new(&mut **accept).poll(cx));
            self.state = State::Failed;
            let stream = stream?;
            let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
            if let Some(certificate) = certificate {
                // If a client without a principal became anonymous, the ACLs that deny it access
                // would not apply.
                let principal = self.rules.principal(certificate);
                let principal =
                    principal.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
                self.tls_principal.get_or_init(|| principal);
            }
            self.state = State::Open(Box::new(stream));
        }
        Poll::Ready(match &mut self.state {
            State::Open(stream) => Ok(Pin::new(&mut **stream)),
            State::Handshaking(_) | State::Failed => Err(io::ErrorKind::NotConnected.into()),
        })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for ServerStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        poll_read_record(ready!(self.get_mut().poll_open(cx))?, cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ServerStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_open(cx))?.poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.get_mut().poll_open(cx))?.poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.get_mut().poll_open(cx))?.poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.get_mut().state {
            State::Open(stream) => Pin::new(&mut **stream).poll_shutdown(cx),
            State::Handshaking(_) | State::Failed => Poll::Ready(Ok(())),
        }
    }
}
