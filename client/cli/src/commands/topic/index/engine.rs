//! The HTTP client for Elasticsearch or OpenSearch.

use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use client::bulk::{ItemResult, RESPONSE_FIELDS, parse_error, parse_items};
use client::url::{exchange_within, http_client, is_loopback, plain_client};
use flate2::Compression;
use flate2::write::GzEncoder;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap};
use reqwest::{Client, StatusCode, Url};

use super::config::EngineConfig;
use crate::failure::{Exit, Failure};
use crate::terminal::print_note;

/// The time limit for a connection, after which the next address is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for a bulk request. The engine itself waits a minute for an unavailable shard.
const BULK_TIMEOUT: Duration = Duration::from_secs(90);
/// The size limit for a response. Each error in it may quote its document twice.
const RESPONSE_BYTES_MAX: usize = 32 << 20;

/// A client for one cluster of Elasticsearch or OpenSearch.
#[derive(Debug)]
pub(super) struct EngineClient {
    client: Client,
    addresses: Vec<Url>,
    /// The index of the address in use, which changes when a request to it fails.
    current: AtomicUsize,
    pipeline: Option<String>,
    compresses: bool,
}

/// The failure of a whole bulk request. The engine may have stored some of its documents.
#[derive(Debug)]
pub(super) enum BulkError {
    /// The engine, or a proxy before it, takes only smaller requests.
    TooLarge,
    /// Any other failure, with its description.
    Failed(String),
}

impl EngineClient {
    /// Creates a client. It sends no request yet.
    pub(super) fn new(
        addresses: &[String],
        pipeline: Option<&str>,
        config: &EngineConfig,
    ) -> Result<Self, Failure> {
        let addresses = parse_addresses(addresses)?;
        let uses_tls = addresses.iter().any(|address| address.scheme() == "https");
        // Plain HTTP also works on a system without trusted authorities.
        let mut builder = plain_client();
        if uses_tls {
            let tls = config.tls.tls_options()?.into_config();
            builder = http_client(tls.map_err(|error| Failure::other("set up TLS", &error))?);
        }
        if addresses.iter().all(is_loopback) {
            builder = builder.no_proxy();
        }
        let mut headers = HeaderMap::new();
        if let Some(authorization) = &config.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        let client = builder
            .default_headers(headers)
            .user_agent(concat!("sapwood/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_max_idle_per_host(usize::MAX)
            .build()
            .map_err(|error| Failure::other("create an HTTP client", &error))?;
        Ok(Self {
            client,
            addresses,
            current: AtomicUsize::new(0),
            pipeline: pipeline.map(str::to_owned),
            compresses: config.compresses,
        })
    }

    /// Checks the login and the pipeline at the first address that answers, and continues with that
    /// address. Fails if none does.
    pub(super) async fn check(&self, timeout: Duration) -> Result<(), Failure> {
        for (index, address) in self.addresses.iter().enumerate() {
            match self.check_address(address, timeout).await {
                Ok(()) => {
                    self.current.store(index, Ordering::Relaxed);
                    return Ok(());
                }
                Err(failure) if failure.exit() != Exit::Unreachable => return Err(failure),
                Err(failure) if index + 1 == self.addresses.len() => return Err(failure),
                Err(_) => print_note(format!("warning: {address} is unavailable")),
            }
        }
        unreachable!("--to requires an address")
    }

    async fn check_address(&self, address: &Url, timeout: Duration) -> Result<(), Failure> {
        let unusable = |reason: String, exit: Exit| {
            Failure::failed(format!("cannot use the engine at {address}"))
                .because(reason)
                .with_exit(exit)
        };
        let advice =
            "check the scheme, the host and the port in --to, and any HTTP_PROXY or HTTPS_PROXY";
        let get = async |url: Url| {
            exchange_within(self.client.get(url), timeout, RESPONSE_BYTES_MAX).await.map_err(
                |error| {
                    let failure = unusable(error.to_string(), Exit::Unreachable);
                    if error.to_string().contains("certificate") {
                        failure
                            .advise("ssl.ca.location in --to-config names the engine's authority")
                    } else {
                        failure.advise(advice)
                    }
                },
            )
        };

        let (status, body) = get(address.clone()).await?;
        let greeting = serde_json::from_slice::<serde_json::Value>(&body).unwrap_or_default();
        match status.as_u16() {
            200 if greeting["version"].is_object() => {}
            200 => {
                let reason = "it answers, but not as Elasticsearch or OpenSearch".to_owned();
                return Err(unusable(reason, Exit::Failed).advise(advice));
            }
            // A login that may only write has no permission for this request.
            403 => {}
            401 => {
                return Err(unusable(describe(status, &body), Exit::Denied)
                    .advise("set api.key, or username and password, in --to-config"));
            }
            429 | 500.. => return Err(unusable(describe(status, &body), Exit::Unreachable)),
            _ => return Err(unusable(describe(status, &body), Exit::Failed).advise(advice)),
        }

        let Some(pipeline) = &self.pipeline else { return Ok(()) };
        let (status, _) = get(below(address, &["_ingest", "pipeline", pipeline])).await?;
        // After any other answer, the first bulk request shows whether the pipeline exists.
        if status == StatusCode::NOT_FOUND {
            return Err(Failure::missing(format!(
                "ingest pipeline \"{pipeline}\" does not exist at {address}"
            ))
            .advise("create it in the engine, or correct --pipeline"));
        }
        Ok(())
    }

    /// Sends the lines of `count` documents, and returns the result of each. After a failure, the
    /// next request goes to the next address.
    pub(super) async fn bulk(
        &self,
        lines: Bytes,
        count: usize,
    ) -> Result<Vec<ItemResult>, BulkError> {
        let index = self.current.load(Ordering::Relaxed);
        let address = &self.addresses[index];
        let mut url = below(address, &["_bulk"]);
        url.query_pairs_mut().append_pair("filter_path", RESPONSE_FIELDS);
        if let Some(pipeline) = &self.pipeline {
            url.query_pairs_mut().append_pair("pipeline", pipeline);
        }
        let request = self.client.post(url).header(CONTENT_TYPE, "application/x-ndjson");
        let request = if self.compresses {
            request.header(CONTENT_ENCODING, "gzip").body(gzip(&lines))
        } else {
            request.body(lines)
        };

        let results = match exchange_within(request, BULK_TIMEOUT, RESPONSE_BYTES_MAX).await {
            Ok((StatusCode::OK, body)) => parse_items(&body, count),
            Ok((StatusCode::PAYLOAD_TOO_LARGE, _)) => return Err(BulkError::TooLarge),
            Ok((status, body)) => Err(describe(status, &body)),
            Err(error) => Err(error.to_string()),
        };
        results.map_err(|reason| {
            self.current.store((index + 1) % self.addresses.len(), Ordering::Relaxed);
            BulkError::Failed(format!("{address}: {reason}"))
        })
    }
}

/// Parses the addresses. A message never repeats one, since it may contain a secret.
fn parse_addresses(texts: &[String]) -> Result<Vec<Url>, Failure> {
    if texts.iter().any(|text| text.contains('@')) {
        return Err(Failure::usage("an address in --to contains a login")
            .because("other users of this machine can read the arguments of a process")
            .advise("set username and password in --to-config"));
    }
    let mut addresses = Vec::new();
    for text in texts {
        match Url::parse(text) {
            Ok(url) if matches!(url.scheme(), "http" | "https") && url.query().is_none() => {
                addresses.push(url)
            }
            _ => {
                return Err(Failure::usage(format!(
                    "address {} in --to is invalid",
                    addresses.len() + 1
                ))
                .advise("use the form https://HOST:9200 or http://HOST:9200"));
            }
        }
    }
    Ok(addresses)
}

/// Returns a URL below an address, which may have a path of its own behind a proxy.
fn below(address: &Url, segments: &[&str]) -> Url {
    let mut url = address.clone();
    url.path_segments_mut().expect("an HTTP URL has a path").pop_if_empty().extend(segments);
    url
}

fn describe(status: StatusCode, body: &[u8]) -> String {
    match parse_error(body) {
        Some(error) => format!("HTTP {status}, {error}"),
        None if status.is_redirection() => format!("HTTP {status}, and redirects are not followed"),
        None => format!("HTTP {status}"),
    }
}

fn gzip(lines: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let compressed = encoder.write_all(lines).and_then(|()| encoder.finish());
    compressed.expect("a vector accepts every write")
}
