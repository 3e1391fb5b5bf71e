//! URLs of files or web pages, from which OAuth keys and tokens are read.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;

use crate::address::Address;
use crate::platform::{Connector, Tcp};
use crate::tls::TlsOptions;

/// The time limit for a response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of a response.
const BYTES_MAX: usize = 1 << 20;

/// The URL of a file or a web page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Url {
    /// `file:///etc/keys.json`
    File(PathBuf),
    /// `https://…` or `http://…`
    Web(Uri),
}

impl FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(path) = text.strip_prefix("file:") {
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(Self::File(path.into()));
        }
        let uri = text.parse::<Uri>().map_err(|error| format!("invalid URL {text:?}: {error}"))?;
        match (uri.scheme_str(), uri.host()) {
            (Some("http" | "https"), Some(_)) => Ok(Self::Web(uri)),
            _ => Err(format!("invalid URL {text:?}: expected https://, http:// or file://")),
        }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "file://{}", path.display()),
            Self::Web(uri) => uri.fmt(f),
        }
    }
}

/// A form to send, with credentials.
#[derive(Clone, Copy, Debug)]
pub struct Form<'a> {
    /// `Authorization`
    pub authorization: &'a str,
    /// `grant_type=client_credentials`
    pub body: &'a str,
}

impl Url {
    /// Returns the content.
    pub async fn read(&self) -> io::Result<Bytes> {
        match self {
            Self::File(path) => tokio::fs::read(path).await.map(Bytes::from),
            Self::Web(uri) => ask(uri, None).await,
        }
    }

    /// Sends a form and returns the response. For a file, returns its content.
    pub async fn send(&self, form: Form<'_>) -> io::Result<Bytes> {
        match self {
            Self::File(_) => self.read().await,
            Self::Web(uri) => ask(uri, Some(form)).await,
        }
    }
}

async fn ask(uri: &Uri, form: Option<Form<'_>>) -> io::Result<Bytes> {
    let is_secure = uri.scheme_str() == Some("https");
    let connector: Arc<dyn Connector> = match is_secure {
        true => Arc::new(TlsOptions::default().over(Arc::new(Tcp)).map_err(io::Error::other)?),
        false => Arc::new(Tcp),
    };
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let authority = uri.authority().map_or(host, |authority| authority.as_str());
    let mut request = Request::builder().uri(path).header("host", authority);
    if let Some(form) = form {
        request = request
            .method("POST")
            .header("authorization", form.authorization)
            .header("content-type", "application/x-www-form-urlencoded");
    }
    let body = form.map_or(Bytes::new(), |form| Bytes::copy_from_slice(form.body.as_bytes()));
    let request = request.body(body).map_err(io::Error::other)?;
    let response = exchange(&*connector, &Address::new(host, port), request).await?;
    match response.status() {
        status if status.is_success() => Ok(response.into_body()),
        status => Err(io::Error::other(format!("the server returned {status}"))),
    }
}

/// Sends an HTTP request on a new connection, and returns the response. Both its size and the time to wait for it are limited.
pub async fn exchange(
    connector: &dyn Connector,
    address: &Address,
    request: Request<Bytes>,
) -> io::Result<Response<Bytes>> {
    let response = async {
        let stream = connector.connect(address).await?;
        let stream = TokioIo::new(tokio::io::join(stream.reader, stream.writer));
        let (mut sender, connection) = http1::handshake(stream).await.map_err(io::Error::other)?;
        let driven = tokio::spawn(connection);
        let response = sender.send_request(request.map(Full::new)).await;
        let (head, body) = response.map_err(io::Error::other)?.into_parts();
        let body = Limited::new(body, BYTES_MAX).collect().await;
        driven.abort();
        Ok(Response::from_parts(head, body.map_err(io::Error::other)?.to_bytes()))
    };
    let late = || io::Error::new(io::ErrorKind::TimedOut, "no response within ten seconds");
    tokio::time::timeout(TIMEOUT, response).await.map_err(|_| late())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_and_http_urls_are_distinguished() {
        assert_eq!("file:///a/b".parse(), Ok(Url::File("/a/b".into())));
        assert_eq!("file:/a/b".parse(), Ok(Url::File("/a/b".into())));
        assert!(matches!("https://id.example/keys?a=b".parse(), Ok(Url::Web(_))));
        for bad in ["", "/a/b", "ftp://a/b", "https://"] {
            assert!(bad.parse::<Url>().is_err(), "{bad}");
        }
    }
}
