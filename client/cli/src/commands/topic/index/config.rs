//! The settings for the engine, from `--to-config` and the environment. No argument holds a
//! secret, because other users can read the arguments of a process.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use client::properties::{self, Providers};
use client::settings::{InvalidSetting, Settings};
use reqwest::header::HeaderValue;

use crate::failure::Failure;

/// The keys of a login, each with its environment variable.
const LOGIN_KEYS: [(&str, &str); 3] = [
    ("api.key", "SAPWOOD_INDEX_API_KEY"),
    ("username", "SAPWOOD_INDEX_USERNAME"),
    ("password", "SAPWOOD_INDEX_PASSWORD"),
];

/// The settings for the engine. It has no `Debug`, which would show the passwords of key stores.
pub(super) struct EngineConfig {
    /// The value of the header `Authorization`.
    pub(super) authorization: Option<HeaderValue>,
    /// The `ssl.*` settings, which are those of a Kafka client.
    pub(super) tls: Settings,
    /// True if requests are compressed with gzip.
    pub(super) compresses: bool,
}

impl EngineConfig {
    /// Reads the file. The environment supplies the keys of a login that the file lacks.
    pub(super) fn load(path: Option<&Path>) -> Result<Self, Failure> {
        let mut values = BTreeMap::new();
        if let Some(path) = path {
            values = read_file(path)?;
        }
        for (key, variable) in LOGIN_KEYS {
            if let Ok(value) = std::env::var(variable)
                && !value.is_empty()
            {
                values.entry(key.to_owned()).or_insert(value);
            }
        }
        Self::from_values(&values)
    }

    fn from_values(values: &BTreeMap<String, String>) -> Result<Self, Failure> {
        let authorization = authorization(values)?;
        let mut config = Self { authorization, tls: Settings::default(), compresses: true };
        for (key, value) in values {
            match (key.as_str(), value.as_str()) {
                ("api.key" | "username" | "password", _) | ("compression", "gzip") => {}
                ("compression", "none") => config.compresses = false,
                ("compression", _) => {
                    return Err(Failure::usage(format!(
                        "compression={value}: expected gzip or none"
                    )));
                }
                _ => config.tls.set(key, value)?,
            }
        }
        Ok(config)
    }
}

/// Returns the keys of a file, with the variables of its configuration providers replaced. Fails
/// if a key is unknown.
fn read_file(path: &Path) -> Result<BTreeMap<String, String>, Failure> {
    let unreadable = |cause| InvalidSetting::File { path: path.display().to_string(), cause };
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let text = properties::decode(&bytes);
    let all = properties::parse(&text).map_err(|error| unreadable(error.to_string()))?;
    let pairs = all.iter().map(|property| (property.key.as_str(), property.value.as_str()));
    let providers = Providers::new(pairs).map_err(InvalidSetting::from)?;
    let mut values = BTreeMap::new();
    for property in &all {
        let key = property.key.as_str();
        if key.starts_with(Providers::KEY) {
            continue;
        }
        let is_login = LOGIN_KEYS.iter().any(|(known, _)| *known == key);
        if !is_login && key != "compression" && !key.starts_with("ssl.") {
            // The message omits the key: a secret on a line of its own is parsed as one.
            let line = property.line;
            return Err(Failure::usage(format!("line {line} of --to-config has an unknown key"))
                .advise(
                    "write KEY=VALUE, with api.key, username, password, compression or ssl.*",
                ));
        }
        let written = property.value.as_str();
        let resolved = providers.resolve(written, |name| std::env::var(name).ok());
        let resolved = resolved.map_err(InvalidSetting::from)?;
        values.insert(key.to_owned(), resolved.as_deref().unwrap_or(written).trim().to_owned());
    }
    Ok(values)
}

fn authorization(values: &BTreeMap<String, String>) -> Result<Option<HeaderValue>, Failure> {
    let text = match (values.get("api.key"), values.get("username"), values.get("password")) {
        (None, None, None) => return Ok(None),
        // Beats and Logstash take a key as `id:secret`, and Kibana shows it in base64.
        (Some(key), None, None) if key.contains(':') => format!("ApiKey {}", BASE64.encode(key)),
        (Some(key), None, None) => format!("ApiKey {key}"),
        (None, Some(username), Some(password)) => {
            format!("Basic {}", BASE64.encode(format!("{username}:{password}")))
        }
        _ => {
            return Err(Failure::usage("the engine's login is incomplete or ambiguous")
                .advise("set either api.key, or both username and password"));
        }
    };
    let mut header = HeaderValue::from_str(&text)
        .map_err(|_| Failure::usage("the API key contains a control character"))?;
    header.set_sensitive(true);
    Ok(Some(header))
}
