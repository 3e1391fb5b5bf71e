//! A minimal HTTP client. It opens a connection for each request, and reads until the server closes it.

use anyhow::{Context, Result};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The status code, such as 200 or 404.
    pub status: u16,
    /// The headers, one per line.
    pub head: String,
    /// The body, decoded if it was sent in chunks.
    pub body: String,
}

impl Answer {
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
pub fn get(address: SocketAddr, path: &str) -> Result<Answer> {
    request(address, "GET", path)
}

/// Sends a request without a body.
pub fn request(address: SocketAddr, method: &str, path: &str) -> Result<Answer> {
    request_with(address, method, path, "")
}

/// Like [`request`], with additional headers. Each header must end with `\r\n`.
pub fn request_with(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &str,
) -> Result<Answer> {
    ask(address, &format!("{method} {path}"), headers, "")
}

/// Sends a `PUT` request with a JSON body.
pub fn put(address: SocketAddr, path: &str, json: &str) -> Result<Answer> {
    let length = json.len();
    let headers = format!("content-type: application/json\r\ncontent-length: {length}\r\n");
    ask(address, &format!("PUT {path}"), &headers, json)
}

/// Sends a `POST` request with the fields of a form, and with additional headers like [`request_with`].
pub fn post(address: SocketAddr, path: &str, headers: &str, fields: &str) -> Result<Answer> {
    let kind = "content-type: application/x-www-form-urlencoded";
    let headers = format!("{headers}{kind}\r\ncontent-length: {}\r\n", fields.len());
    ask(address, &format!("POST {path}"), &headers, fields)
}

fn ask(address: SocketAddr, what: &str, headers: &str, body: &str) -> Result<Answer> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let head = format!("{what} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}\r\n");
    stream.write_all((head + body).as_bytes())?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).with_context(|| format!("read the answer to {what}"))?;
    parse(&String::from_utf8(bytes)?).with_context(|| format!("parse the answer to {what}"))
}

fn parse(text: &str) -> Result<Answer> {
    let (head, body) = text.split_once("\r\n\r\n").context("no empty line after the headers")?;
    let (first, head) = head.split_once("\r\n").unwrap_or((head, ""));
    let status = first.split(' ').nth(1).context("no status code")?.parse()?;
    let mut answer = Answer { status, head: head.to_owned(), body: body.to_owned() };
    if answer.header("transfer-encoding") == Some("chunked") {
        answer.body = joined(body).context("invalid chunked encoding")?;
    }
    Ok(answer)
}

fn joined(mut chunks: &str) -> Option<String> {
    let mut body = String::new();
    loop {
        let (size, rest) = chunks.split_once("\r\n")?;
        let size = usize::from_str_radix(size, 16).ok()?;
        if size == 0 {
            return Some(body);
        }
        body.push_str(rest.get(..size)?);
        chunks = rest.get(size..)?.strip_prefix("\r\n")?;
    }
}
