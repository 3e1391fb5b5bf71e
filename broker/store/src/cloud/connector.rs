//! Sends the library's requests with our HTTP client and our TLS settings.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use client::tls::TlsOptions;
use client::url::{http_client, plain_client};
use http_body_util::BodyExt;
use object_store::azure::{AzureAuthorizer, AzureCredential};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientOptions, HeaderMap};
use reqwest::header::AUTHORIZATION;
use reqwest::{Body, Client, ClientBuilder, Request};

use crate::OpenError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The time for which an unused connection is kept. S3 closes it after 20 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

const IDLE_CONNECTIONS_MAX: usize = 32;

/// Pools of connections. They follow no redirects, so credentials reach no other server.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    /// Uses the proxy that the environment names, if any.
    proxied: Client,
    direct: Client,
}

impl Connector {
    pub(super) fn new() -> Result<Self, OpenError> {
        // Plain HTTP also works on a system without trusted authorities.
        let tls = TlsOptions::default().into_config().ok();
        let builder = || tls.clone().map_or_else(plain_client, http_client);
        Ok(Self { proxied: pooled(builder())?, direct: pooled(builder().no_proxy())? })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if let Some(extra) = request.extensions_mut().remove::<ExtraHeaders>() {
            extra.add_to(&mut request)?;
        }
        let is_direct = request.uri().host().is_some_and(is_this_machine);
        let client = if is_direct { &self.direct } else { &self.proxied };
        let request = request.map(|body| match body.as_bytes().cloned() {
            Some(bytes) => Body::from(bytes),
            None => Body::wrap(body),
        });
        let request = Request::try_from(request).map_err(without_url)?;
        let response = client.execute(request).await.map_err(without_url)?;
        let response = hyper::Response::<Body>::from(response);
        Ok(response.map(|body| HttpResponseBody::new(body.map_err(without_url))))
    }
}

/// Headers for which the library has no option. They travel in the extensions of a request.
#[derive(Clone)]
pub(super) struct ExtraHeaders {
    pub(super) headers: HeaderMap,
    /// The account and its credential, if the request goes to Azure.
    pub(super) azure_login: Option<(String, Arc<AzureCredential>)>,
}

impl ExtraHeaders {
    fn add_to(self, request: &mut HttpRequest) -> Result<(), HttpError> {
        request.headers_mut().extend(self.headers);
        let Some((account, credential)) = self.azure_login else { return Ok(()) };
        // Only the signature that an account's key makes covers the headers.
        if !matches!(*credential, AzureCredential::AccessKey(_)) {
            return Ok(());
        }
        request.headers_mut().remove(AUTHORIZATION);
        let signed = AzureAuthorizer::new(&credential, &account).try_authorize(request);
        signed.map_err(|error| HttpError::new(HttpErrorKind::InvalidRequest, error))
    }
}

fn pooled(builder: ClientBuilder) -> Result<Client, OpenError> {
    builder
        .user_agent(concat!("sapwood/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
        .build()
        .map_err(|error| OpenError::new(format!("cannot set up HTTP for the store: {error}")))
}

/// Returns whether the host is this machine or its metadata service, which no proxy can reach.
fn is_this_machine(host: &str) -> bool {
    let is_local = |address: Ipv4Addr| address.is_loopback() || address.is_link_local();
    matches!(host, "localhost" | "[::1]" | "metadata.google.internal")
        || host.parse::<Ipv4Addr>().is_ok_and(is_local)
}

/// Converts an error, and drops its URL, whose query may contain a token.
fn without_url(error: reqwest::Error) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error.without_url())
}
