//! URLs of files or HTTP resources, from which OAuth keys and tokens are read.

use std::error::Error;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder, StatusCode};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::{ClientConfig, RootCertStore};

use crate::boxed;
use crate::tls::TlsOptions;

/// The time limit for a response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of a response.
const BYTES_MAX: usize = 1 << 20;

/// The URL of a file or an HTTP resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Url {
    /// `file:///etc/keys.json`
    File(PathBuf),
    /// `https://…` or `http://…`
    Web(reqwest::Url),
}

impl FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(path) = text.strip_prefix("file:") {
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(Self::File(path.into()));
        }
        match reqwest::Url::parse(text) {
            Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(Self::Web(url)),
            Err(error) if text.contains("://") => Err(format!("invalid URL {text:?}: {error}")),
            _ => Err(format!("invalid URL {text:?}: expected https://, http:// or file://")),
        }
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "file://{}", path.display()),
            Self::Web(url) => url.fmt(f),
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
    #[boxed]
    pub async fn read(&self) -> io::Result<Bytes> {
        match self {
            Self::File(path) => tokio::fs::read(path).await.map(Bytes::from),
            Self::Web(url) => fetch(url, None).await,
        }
    }

    /// Sends a form and returns the response. For a file, returns its content.
    pub async fn send(&self, form: Form<'_>) -> io::Result<Bytes> {
        match self {
            Self::File(_) => self.read().await,
            Self::Web(url) => fetch(url, Some(form)).await,
        }
    }
}

async fn fetch(url: &reqwest::Url, form: Option<Form<'_>>) -> io::Result<Bytes> {
    let builder = match TlsOptions::default().into_config() {
        Ok(tls) => http_client(tls),
        // Plain HTTP also works on a system without trusted authorities.
        Err(_) if url.scheme() == "http" => plain_client(),
        Err(error) => return Err(io::Error::other(error)),
    };
    let builder = if is_loopback(url) { builder.no_proxy() } else { builder };
    let has_credentials = form.is_some() || url.authority().contains('@');
    let redirects = Policy::custom(move |attempt| {
        let from = attempt.previous().last();
        match from.and_then(|from| redirect_error(from, attempt.url(), has_credentials)) {
            Some(error) => attempt.error(error),
            None => Policy::default().redirect(attempt),
        }
    });
    let client = builder.redirect(redirects).build().map_err(with_cause)?;
    let request = match form {
        None => client.get(url.clone()),
        Some(form) => client
            .post(url.clone())
            .header("authorization", form.authorization)
            .header("content-type", "application/x-www-form-urlencoded")
            .body(form.body.to_owned()),
    };
    match exchange(request).await? {
        (status, body) if status.is_success() => Ok(body),
        (status, _) => Err(io::Error::other(format!("the server returned {status}"))),
    }
}

/// Returns whether the URL names this machine, which is reached without a proxy.
pub fn is_loopback(url: &reqwest::Url) -> bool {
    matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"))
}

/// Returns the reason to refuse a redirect, or `None` if it is safe.
fn redirect_error(
    from: &reqwest::Url,
    to: &reqwest::Url,
    has_credentials: bool,
) -> Option<&'static str> {
    if from.scheme() == "https" && to.scheme() != "https" {
        Some("it leads from https to http")
    } else if has_credentials && from.origin() != to.origin() {
        Some("it would send the credentials to another server")
    } else {
        None
    }
}

/// Starts to build an HTTP client that follows no redirects, and connects anew for each request.
pub fn http_client(tls: ClientConfig) -> ClientBuilder {
    Client::builder()
        .tls_backend_preconfigured(tls)
        .redirect(Policy::none())
        .referer(false)
        .pool_max_idle_per_host(0)
}

/// Like [`http_client`], for `http://` only: the client trusts no certificate.
pub fn plain_client() -> ClientBuilder {
    let tls = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the default provider supports the default versions");
    http_client(tls.with_root_certificates(RootCertStore::empty()).with_no_client_auth())
}

/// Sends a request, and returns the response. Both its size and the time to wait are limited.
pub async fn exchange(request: RequestBuilder) -> io::Result<(StatusCode, Bytes)> {
    exchange_within(request, TIMEOUT, BYTES_MAX).await
}

/// Like [`exchange`], with these limits for the time and for the size of the response's body.
pub async fn exchange_within(
    request: RequestBuilder,
    timeout: Duration,
    bytes_max: usize,
) -> io::Result<(StatusCode, Bytes)> {
    let response = async {
        let mut response = request.send().await.map_err(with_cause)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(with_cause)? {
            if body.len() + chunk.len() > bytes_max {
                return Err(io::Error::other(format!("the response exceeds {bytes_max} bytes")));
            }
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), body.into()))
    };
    let timed_out =
        || io::Error::new(io::ErrorKind::TimedOut, format!("no response within {timeout:?}"));
    tokio::time::timeout(timeout, response).await.map_err(|_| timed_out())?
}

/// Adds the root cause to an error, because reqwest's own message is only "error sending request".
fn with_cause(error: reqwest::Error) -> io::Error {
    let error = error.without_url();
    match std::iter::successors(error.source(), |&cause| cause.source()).last() {
        Some(cause) => io::Error::other(format!("{error}: {cause}")),
        None => io::Error::other(error),
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Starts a server that sends the same response to every request.
    async fn serve(head: &str, body: &str) -> Url {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let _ = stream.read_u8().await;
                let _ = stream.write_all(response.as_bytes()).await;
                let _ = stream.read_to_end(&mut Vec::new()).await;
            }
        });
        url.parse().expect("a URL")
    }

    #[tokio::test]
    async fn only_a_request_without_credentials_follows_a_redirect_to_another_server() {
        let target = serve("200 OK", "keys").await;
        let url = serve(&format!("307 Moved\r\nlocation: {target}"), "").await;
        assert_eq!(url.read().await.expect("followed"), "keys");
        let form = Form { authorization: "Basic YTpi", body: "a=b" };
        let error = url.send(form).await.expect_err("refused");
        assert!(error.to_string().contains("credentials to another server"), "{error}");
    }

    #[tokio::test]
    async fn the_size_of_a_response_is_limited() {
        for (len, fits) in [(BYTES_MAX, true), (BYTES_MAX + 1, false)] {
            assert_eq!(serve("200 OK", &"a".repeat(len)).await.read().await.is_ok(), fits);
        }
    }

    #[test]
    fn a_redirect_never_leaves_https() {
        let url = |text: &str| text.parse().expect("a URL");
        assert!(redirect_error(&url("https://a/"), &url("http://a/"), false).is_some());
        assert!(redirect_error(&url("https://a/"), &url("https://a/b"), true).is_none());
    }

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
