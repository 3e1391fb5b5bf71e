//! A scripted stand-in for a search engine, for the answers that a real one gives too rarely.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::thread;

use anyhow::Result;
use parking_lot::{Mutex, MutexGuard};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

/// A server of the bulk API. It rejects each document with a field `bad`.
#[derive(Debug)]
pub struct BulkSink {
    address: SocketAddr,
    scheme: &'static str,
    state: Arc<Mutex<SinkState>>,
}

/// The content and the script of a sink.
#[derive(Debug, Default)]
pub struct SinkState {
    /// The stored documents, by index and id.
    pub documents: BTreeMap<(String, String), Value>,
    /// The head of each request so far, in lower case.
    pub heads: Vec<String>,
    /// The way in which it answers.
    pub behavior: SinkBehavior,
    /// True if it accepts documents with a field `bad`, as after a repair of the mapping.
    pub is_repaired: bool,
}

/// The way in which a sink answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SinkBehavior {
    /// It stores documents.
    #[default]
    Normal,
    /// It answers 429 for each item whose position in the request is a multiple of this number.
    RefusesEvery(usize),
    /// It stores the documents, and closes the connection without a response.
    LosesResponses,
    /// It answers every request with this status, a `Location` and a web page.
    Status(u16),
    /// It closes the connection of a request with more bytes, as a proxy may.
    DropsAbove(usize),
}

impl BulkSink {
    /// Starts a sink with plain HTTP.
    pub fn start() -> Result<Self> {
        Self::listen(None)
    }

    /// Starts a sink with HTTPS, which demands a client certificate from `authority`. `identity` is
    /// a PEM file with its own key and certificate.
    pub fn start_with_tls(identity: &Path, authority: &Path) -> Result<Self> {
        let provider = Arc::new(default_provider());
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(authority)?)?;
        let verifier =
            WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider))
                .build()?;
        let chain = vec![CertificateDer::from_pem_file(identity)?];
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, PrivateKeyDer::from_pem_file(identity)?)?;
        Self::listen(Some(Arc::new(config)))
    }

    fn listen(tls: Option<Arc<ServerConfig>>) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let sink = Self { address: listener.local_addr()?, scheme, state: Arc::default() };
        let state = Arc::clone(&sink.state);
        #[expect(clippy::disallowed_methods, reason = "a server for real processes")]
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // Ignore errors: a client may be killed at any time.
                let _ = match &tls {
                    None => serve(stream, &state),
                    Some(tls) => {
                        let connection =
                            ServerConnection::new(Arc::clone(tls)).expect("a valid config");
                        serve(StreamOwned::new(connection, stream), &state)
                    }
                };
            }
        });
        Ok(sink)
    }

    /// The value for `--to`.
    pub fn url(&self) -> String {
        format!("{}://{}", self.scheme, self.address)
    }

    /// Locks the content and the script.
    pub fn state(&self) -> MutexGuard<'_, SinkState> {
        self.state.lock()
    }

    /// Returns the field `n` of each stored document, sorted.
    pub fn numbers(&self) -> Vec<i64> {
        let mut numbers = Vec::from_iter(
            self.state().documents.values().filter_map(|source| source["n"].as_i64()),
        );
        numbers.sort_unstable();
        numbers
    }
}

/// Serves one request.
fn serve(stream: impl Read + Write, state: &Mutex<SinkState>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while stream.read_line(&mut head)? > "\r\n".len() {}
    let head = head.to_ascii_lowercase();
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body)?;
    let lines = if head.contains("content-encoding: gzip") {
        io::read_to_string(flate2::read::GzDecoder::new(&body[..]))?
    } else {
        io::read_to_string(&body[..])?
    };
    let Some((status, body)) = state.lock().respond(head, &lines) else { return Ok(()) };
    let response = format!(
        "HTTP/1.1 {status} Scripted\r\nLocation: /elsewhere\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.get_mut().write_all(response.as_bytes())?;
    stream.get_mut().flush()
}

impl SinkState {
    /// Returns the status and the body of the response, or `None` to close the connection.
    fn respond(&mut self, head: String, lines: &str) -> Option<(u16, String)> {
        let target = head.split(' ').nth(1).unwrap_or_default().to_owned();
        self.heads.push(head);
        match self.behavior {
            SinkBehavior::Status(status) => return Some((status, "<html>".to_owned())),
            SinkBehavior::DropsAbove(limit) if lines.len() > limit => return None,
            _ if target == "/" => return Some((200, json!({"version": {}}).to_string())),
            _ if !target.starts_with("/_bulk") => return Some((404, "{}".to_owned())),
            _ => {}
        }
        let lines = Vec::from_iter(lines.lines());
        let mut items = Vec::new();
        for (position, pair) in lines.chunks(2).enumerate() {
            items.push(format!(r#"{{"create":{}}}"#, self.create(position, pair[0], pair[1])));
        }
        let body = format!(r#"{{"items":[{}]}}"#, items.join(","));
        (self.behavior != SinkBehavior::LosesResponses).then_some((200, body))
    }

    /// Returns the result of one item.
    fn create(&mut self, position: usize, action: &str, source: &str) -> &'static str {
        if matches!(self.behavior, SinkBehavior::RefusesEvery(step) if (position + 1).is_multiple_of(step))
        {
            return r#"{"status":429,"error":{"type":"cluster_block_exception","reason":"blocked"}}"#;
        }
        let action: Value = serde_json::from_str(action).expect("an action");
        let source: Value = serde_json::from_str(source).expect("a document");
        if source.get("bad").is_some() && !self.is_repaired {
            return r#"{"status":400,"error":{"type":"mapper_parsing_exception","reason":"bad"}}"#;
        }
        let text = |field: &str| action["create"][field].as_str().expect("a string").to_owned();
        match self.documents.insert((text("_index"), text("_id")), source) {
            None => r#"{"status":201}"#,
            Some(_) => r#"{"status":409,"error":{"type":"version_conflict_engine_exception"}}"#,
        }
    }
}
