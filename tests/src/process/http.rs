//! Blocking HTTP requests. Each opens a connection, uses no proxy and follows no redirect.

use std::net::SocketAddr;
use std::panic::resume_unwind;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use reqwest::RequestBuilder;
use tokio::runtime::{Builder, Handle};

/// Ends a test whose broker hangs. It also covers a streamed search by an unoptimized build on a
/// busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The status code, such as 200 or 404.
    pub status: u16,
    /// The headers, one per line.
    pub head: String,
    /// The body, decoded if it was sent in chunks.
    pub body: String,
}

impl Response {
    /// Returns a header by its name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let lines = self.head.lines().filter_map(|line| line.split_once(':'));
        lines
            .filter(|(key, _)| key.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim())
            .next()
    }
}

/// Sends a `GET` request.
pub fn get(address: SocketAddr, path: &str) -> Result<Response> {
    request(address, "GET", path)
}

/// Sends a request without a body.
pub fn request(address: SocketAddr, method: &str, path: &str) -> Result<Response> {
    request_with(address, method, path, "")
}

/// Like [`request`], with additional headers. Each header must end with `\r\n`.
pub fn request_with(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &str,
) -> Result<Response> {
    send(address, method, path, headers, "")
}

/// Sends a `PUT` request with a JSON body.
pub fn put(address: SocketAddr, path: &str, json: &str) -> Result<Response> {
    send(address, "PUT", path, "content-type: application/json\r\n", json)
}

/// Sends a `POST` request with the fields of a form, and with additional headers like
/// [`request_with`].
pub fn post(address: SocketAddr, path: &str, headers: &str, fields: &str) -> Result<Response> {
    let kind = "content-type: application/x-www-form-urlencoded";
    let headers = format!("{headers}{kind}\r\ncontent-length: {}\r\n", fields.len());
    send(address, "POST", path, &headers, fields)
}

fn send(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &str,
    body: &str,
) -> Result<Response> {
    let client = client::url::plain_client().no_proxy().timeout(TIMEOUT).build()?;
    let mut request = client
        .request(method.parse()?, format!("http://{address}{path}"))
        .header("connection", "close")
        .body(body.to_owned());
    for line in headers.lines() {
        let (name, value) = line.split_once(':').context("a header needs a colon")?;
        request = request.header(name, value.trim());
    }
    let run = || Builder::new_current_thread().enable_all().build()?.block_on(exchange(request));
    // Runtimes cannot nest. Other callers keep their thread, because a thread in other `Namespaces` cannot
    // start one.
    let response = match Handle::try_current() {
        Ok(_) => thread::scope(|scope| scope.spawn(run).join())
            .unwrap_or_else(|panic| resume_unwind(panic)),
        Err(_) => run(),
    };
    response.with_context(|| format!("{method} {path}"))
}

async fn exchange(request: RequestBuilder) -> Result<Response> {
    let response = request.send().await?;
    let lines = response
        .headers()
        .iter()
        .map(|(name, value)| format!("{name}: {}", String::from_utf8_lossy(value.as_bytes())));
    Ok(Response {
        status: response.status().as_u16(),
        head: lines.collect::<Vec<_>>().join("\r\n"),
        body: String::from_utf8(response.bytes().await?.into())?,
    })
}
