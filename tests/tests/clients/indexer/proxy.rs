//! An HTTP proxy in front of OpenSearch, which records the results of bulk requests, and can fail.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use parking_lot::Mutex;
use serde_json::Value;

/// The way in which the proxy treats requests.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Mode {
    #[default]
    Forward,
    /// Responds with this status, and forwards nothing.
    Refuse(u16),
    /// Forwards the request, and closes the connection instead of responding.
    DropResponse,
}

#[derive(Debug, Default)]
struct State {
    mode: Mode,
    results: Vec<String>,
    is_closed: bool,
}

/// A proxy that serves one request at a time, each on a connection of its own.
#[derive(Debug)]
pub(super) struct Proxy {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Proxy {
    pub(super) fn to(engine: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let address = listener.local_addr().expect("an address");
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let accept = move || {
            for client in listener.incoming().flatten() {
                if shared.lock().is_closed {
                    return;
                }
                // An indexer may be killed in the middle of a request.
                let _ = serve(&client, engine, &shared);
            }
        };
        thread::Builder::new().spawn(accept).expect("a thread");
        Self { address, state }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn set_mode(&self, mode: Mode) {
        self.state.lock().mode = mode;
    }

    /// Returns the number of bulk requests that had this result: the status of an item with the
    /// type of its error, such as `201` or `429 cluster_block_exception`; the status of a refused
    /// request, such as `HTTP 503`; or `dropped`.
    pub(super) fn count(&self, result: &str) -> usize {
        self.state.lock().results.iter().filter(|seen| *seen == result).count()
    }

    /// Returns all results so far, for the message of a failure.
    pub(super) fn results(&self) -> Vec<String> {
        self.state.lock().results.clone()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.state.lock().is_closed = true;
        // A connection wakes the thread.
        let _ = TcpStream::connect(self.address);
    }
}

fn serve(mut client: &TcpStream, engine: SocketAddr, state: &Mutex<State>) -> io::Result<()> {
    let (head, body) = read_message(client)?;
    let is_bulk = head.lines().next().is_some_and(|line| line.contains("_bulk"));
    let record = |results: Vec<String>| {
        if is_bulk {
            state.lock().results.extend(results);
        }
    };
    let mode = state.lock().mode;
    if let Mode::Refuse(status) = mode {
        record(vec![format!("HTTP {status}")]);
        let head = format!("HTTP/1.1 {status} Refused\r\ncontent-length: 0\r\n");
        return write_message(&mut client, &head, &[]);
    }
    let mut upstream = TcpStream::connect(engine)?;
    write_message(&mut upstream, &head, &body)?;
    let (head, body) = read_message(&upstream)?;
    if matches!(mode, Mode::DropResponse) {
        record(vec!["dropped".to_owned()]);
        return Ok(());
    }
    record(item_results(&body));
    write_message(&mut client, &head, &body)
}

/// Reads a request or a response: its head without the empty line, and its body.
fn read_message(stream: &TcpStream) -> io::Result<(String, Vec<u8>)> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    let mut length = 0;
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if line == "\r\n" {
            break;
        }
        let lowercase = line.to_ascii_lowercase();
        if let Some(value) = lowercase.strip_prefix("content-length:") {
            length = value.trim().parse().expect("a length");
        }
        // The proxy reads the responses, so they must not be compressed.
        if !lowercase.starts_with("accept-encoding:") && !lowercase.starts_with("connection:") {
            head.push_str(&line);
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((head, body))
}

fn write_message(stream: &mut impl Write, head: &str, body: &[u8]) -> io::Result<()> {
    stream.write_all(&[head.as_bytes(), b"connection: close\r\n\r\n", body].concat())
}

/// Returns the distinct results of the items in a bulk response.
fn item_results(body: &[u8]) -> Vec<String> {
    let response: Value = serde_json::from_slice(body).unwrap_or_default();
    let mut results = Vec::new();
    for item in response["items"].as_array().into_iter().flatten() {
        let status = &item["create"]["status"];
        let result = match item["create"]["error"]["type"].as_str() {
            Some(error) => format!("{status} {error}"),
            None => status.to_string(),
        };
        if !results.contains(&result) {
            results.push(result);
        }
    }
    results
}
