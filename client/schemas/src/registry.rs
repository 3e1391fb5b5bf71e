//! A client of a schema registry: Sapwood's over a connection to the cluster, or any registry over
//! HTTP.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use client::admin::Admin;
use client::tls::TlsOptions;
use client::url::{http_client, plain_client};
use client::{Cluster, ErrorCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use protocol::extension::CallRegistry;
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Method, Url};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::model::{Format, Import, Source};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// The error code of a broker whose registry is not enabled.
const NOT_ENABLED: i32 = 50005;
const HTTP_TIMEOUT: Duration = Duration::from_secs(60);
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// A schema registry. Clones share their connections.
#[derive(Clone)]
pub struct Registry(Transport);

#[derive(Clone)]
enum Transport {
    Cluster(Cluster),
    /// The URL may have a password.
    Http(reqwest::Client, Url),
}

/// A version of a subject. A schema that was fetched by its id has no subject, and its numbers are
/// zero.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Version {
    /// The subject, with its context.
    pub subject: String,
    /// The number of the version, from 1.
    pub version: i32,
    /// The id of its schema.
    pub id: i32,
    /// The format of the schema.
    #[serde(rename = "schemaType", deserialize_with = "format")]
    pub format: Format,
    /// The stored text.
    pub schema: String,
    /// The versions that it refers to.
    #[serde(deserialize_with = "references")]
    pub references: Vec<Reference>,
}

/// A reference from a schema to a version.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Reference {
    /// The name by which the schema refers to it.
    pub name: String,
    /// The subject. Without a context, it is in that of the schema.
    pub subject: String,
    /// The number of the version.
    pub version: i32,
}

/// The reason why a request to a registry has failed.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The registry has responded with an error.
    #[error("{message}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// Confluent's error code, or the status if the response has none.
        code: i32,
        /// The registry's explanation.
        message: String,
        /// The whole response.
        body: Value,
    },
    /// The cluster has not enabled its registry, or is not Sapwood.
    #[error("{0}")]
    Absent(String),
    /// The cluster has not responded.
    #[error(transparent)]
    Cluster(client::Error),
    /// The server has not responded, or not as a registry does.
    #[error("{0}")]
    Failed(String),
}

impl Registry {
    /// Returns the registry of a cluster. Its requests have the login of these connections.
    pub fn of_cluster(cluster: Cluster) -> Self {
        Self(Transport::Cluster(cluster))
    }

    /// Returns the registry at a URL, which may have `user:password@`. An error does not repeat the
    /// URL.
    pub fn at_url(url: &str) -> Result<Self, String> {
        let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("the URL of a registry begins with http:// or https://")?;
        // Plain HTTP also works on a system without trusted authorities.
        let builder =
            TlsOptions::default().into_config().map_or_else(|_| plain_client(), http_client);
        let client = builder.timeout(HTTP_TIMEOUT).pool_max_idle_per_host(4).build();
        Ok(Self(Transport::Http(client.map_err(|error| error.to_string())?, url)))
    }

    /// Sends a request of the REST API. `target` has the path and the query; see [`escape`].
    pub async fn call(
        &self,
        method: &str,
        target: &str,
        body: Option<&Value>,
    ) -> Result<Value, RegistryError> {
        let body = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
        let call = CallRegistry { method: method.into(), target: target.into(), body };
        let (status, body) = match &self.0 {
            Transport::Cluster(cluster) => ask_cluster(cluster, &call).await?,
            Transport::Http(client, url) => ask_server(client, url, call).await?,
        };
        let json = if body.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(&body) };
        match (status, json) {
            (200..300, Ok(json)) => Ok(json),
            (200..300, Err(_)) => {
                Err(RegistryError::Failed(format!("the response to {target} is not JSON")))
            }
            (_, json) => Err(RegistryError::of_response(status, json.unwrap_or_default())),
        }
    }

    /// Returns the subjects of all contexts that the user may describe.
    pub async fn subjects(&self) -> Result<Vec<String>, RegistryError> {
        self.get("/subjects").await
    }

    /// Returns the numbers of a subject's versions, in ascending order.
    pub async fn versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        self.get(&format!("/subjects/{}/versions", escape(subject))).await
    }

    /// Returns a version of a subject, or else its latest one.
    pub async fn version(
        &self,
        subject: &str,
        version: Option<i32>,
    ) -> Result<Version, RegistryError> {
        let version = version
            .filter(|number| *number > 0)
            .map_or("latest".into(), |number| format!("{number}?deleted=true"));
        self.get(&format!("/subjects/{}/versions/{version}", escape(subject))).await
    }

    /// Fetches the direct and indirect references of a version.
    pub async fn source(&self, version: &Version) -> Result<Source, RegistryError> {
        let text = version.schema.as_str().into();
        let mut source =
            Source { format: version.format, text, imports: Vec::new(), is_stored: true };
        let mut names = BTreeSet::new();
        let mut bytes = version.schema.len();
        // The path from the version to the current reference. An import is complete after its own
        // references.
        let mut path = vec![(None, version.qualified_references())];
        while let Some((_, pending)) = path.last_mut() {
            let Some(Reference { name, subject, version }) = pending.pop() else {
                if let Some((Some(import), _)) = path.pop() {
                    source.imports.push(import);
                }
                continue;
            };
            if !names.insert(name.clone()) {
                continue;
            }
            let found = self.version(&subject, Some(version)).await?;
            bytes += found.schema.len();
            if names.len() > Source::IMPORTS_MAX || bytes > Source::BYTES_MAX {
                return Err(RegistryError::Failed("the schema has too many references".into()));
            }
            let import = Import { name: name.into(), text: found.schema.as_str().into() };
            path.push((Some(import), found.qualified_references()));
        }
        Ok(source)
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, RegistryError> {
        serde_json::from_value(self.call("GET", target, None).await?).map_err(|error| {
            RegistryError::Failed(format!("the response to {target} is invalid: {error}"))
        })
    }
}

/// Shows no URL, because that may have a password.
impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Version {
    /// Returns its references with their contexts, last first.
    fn qualified_references(&self) -> Vec<Reference> {
        let context = self.subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
        let qualified = |reference: &Reference| match context {
            Some((context, _)) if !reference.subject.starts_with(":.") => Reference {
                subject: format!(":.{context}:{}", reference.subject),
                ..reference.clone()
            },
            _ => reference.clone(),
        };
        self.references.iter().rev().map(qualified).collect()
    }
}

impl RegistryError {
    fn of_response(status: u16, body: Value) -> Self {
        let code = body["error_code"].as_i64().and_then(|code| i32::try_from(code).ok());
        let message = body["message"].as_str();
        let message = message
            .map_or_else(|| format!("the registry responded with status {status}"), str::to_owned);
        match code.unwrap_or(status.into()) {
            NOT_ENABLED => Self::Absent(message),
            code => Self::Refused { status, code, message, body },
        }
    }
}

/// Encodes a segment of a path, or a value in a query.
pub fn escape(segment: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(segment, RESERVED).to_string()
}

async fn ask_cluster(
    cluster: &Cluster,
    call: &CallRegistry,
) -> Result<(u16, Bytes), RegistryError> {
    let admin = Admin::new(cluster.clone());
    let ask = || admin.ask_any(call, "reach the schema registry");
    // A deletion that is repeated would report that nothing was there.
    let reply = if call.method == "DELETE" { ask().await } else { cluster.retrying(ask).await };
    match reply {
        Ok(reply) => Ok((reply.status.unsigned_abs(), reply.body)),
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            Err(RegistryError::Absent("this cluster has no built-in schema registry".into()))
        }
        Err(error) => Err(RegistryError::Cluster(error)),
    }
}

async fn ask_server(
    client: &reqwest::Client,
    base: &Url,
    call: CallRegistry,
) -> Result<(u16, Bytes), RegistryError> {
    let failed = |reason: &dyn fmt::Display| {
        RegistryError::Failed(format!(
            "cannot ask the registry at {}: {reason}",
            base.origin().ascii_serialization()
        ))
    };
    let transport_error = |error: reqwest::Error| {
        let error = error.without_url();
        let causes =
            std::iter::successors(Some(&error as &dyn std::error::Error), |cause| cause.source());
        failed(&causes.last().unwrap_or(&error))
    };
    let method = Method::from_bytes(call.method.as_bytes()).map_err(|error| failed(&error))?;
    let url = format!("{}{}", base.as_str().trim_end_matches('/'), call.target);
    let request =
        client.request(method, url).header(ACCEPT, MEDIA_TYPE).header(CONTENT_TYPE, MEDIA_TYPE);
    let mut response = request.body(call.body).send().await.map_err(transport_error)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(transport_error)? {
        if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
            return Err(failed(&format_args!(
                "the response has more than {RESPONSE_BYTES_MAX} bytes"
            )));
        }
        body.extend_from_slice(&chunk);
    }
    Ok((response.status().as_u16(), body.into()))
}

fn format<'de, D: Deserializer<'de>>(input: D) -> Result<Format, D::Error> {
    let Some(name) = Option::<String>::deserialize(input)? else { return Ok(Format::Avro) };
    Format::named(&name)
        .ok_or_else(|| serde::de::Error::custom(format!("the schema type {name} is unknown")))
}

fn references<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Reference>, D::Error> {
    Option::deserialize(input).map(Option::unwrap_or_default)
}
