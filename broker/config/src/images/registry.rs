//! Translates the variables of `confluentinc/cp-schema-registry` and `bitnami/schema-registry`.

use std::collections::BTreeMap;

use client::settings::{InvalidSetting, Settings};
use client::{Address, ClusterOptions};

use crate::environment::KAFKA_PREFIX;
use crate::listeners::HostPort;
use crate::problem::{ConfigError, Problem};
use crate::sources::Sources;

const PREFIX: &str = "SCHEMA_REGISTRY_";

/// The variables that name the brokers, in Confluent's image and in Bitnami's. These and all other
/// names lack the prefix.
const BROKERS: [&str; 2] = ["KAFKASTORE_BOOTSTRAP_SERVERS", "KAFKA_BROKERS"];

/// The variables for the compatibility level. The last one is Bitnami's, in its own spelling.
const COMPATIBILITY: [&str; 3] =
    ["SCHEMA_COMPATIBILITY_LEVEL", "AVRO_COMPATIBILITY_LEVEL", "AVRO_COMPATIBILY_LEVEL"];

const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

const USE_BROKERS: &str = "Remove this container, and set schema.registry.listener on the brokers, which have TLS and logins";

/// The settings of a container that stands in for a schema registry.
#[derive(Clone, Debug)]
pub struct RegistryContainer {
    /// The addresses to serve HTTP on; at least one.
    pub listeners: Vec<HostPort>,
    /// The names under which clients reach it, besides those that are not public.
    pub host_names: Vec<String>,
    /// The brokers, and the credentials for them.
    pub cluster: ClusterOptions,
    /// The global compatibility level, in capitals.
    pub compatibility: Option<String>,
}

impl RegistryContainer {
    /// Returns the settings if the process runs in an image with the variables of a registry, and
    /// is not configured as a broker.
    pub fn of(sources: &Sources) -> Option<Result<Self, ConfigError>> {
        let variables = Variables::new(&sources.environment);
        let mut names = sources.environment.iter().map(|(name, _)| name);
        // The containers of a Compose file may share one file of variables.
        let is_broker = sources.own_file().is_some()
            || names.any(|name| name.starts_with(KAFKA_PREFIX) && name.ends_with("_LISTENERS"));
        let is_registry = variables.first(&BROKERS).is_some()
            || variables.get("KAFKASTORE_CONNECTION_URL").is_some();
        (sources.is_in_image() && is_registry && !is_broker).then(|| {
            let problems = variables.refusals();
            if !problems.is_empty() {
                return Err(ConfigError { problems });
            }
            Self::read(sources, &variables)
                .map_err(|problem| ConfigError { problems: vec![problem] })
        })
    }

    fn read(sources: &Sources, variables: &Variables<'_>) -> Result<Self, Problem> {
        let allowed = sources
            .environment
            .iter()
            .filter(|variable| variable.0 == "SAPWOOD_HTTP_ALLOWED_HOSTS");
        let names = allowed.flat_map(|(_, names)| list(names)).chain(variables.get("HOST_NAME"));
        Ok(Self {
            listeners: variables.listeners()?,
            host_names: names.map(str::to_owned).collect(),
            cluster: variables.cluster()?,
            compatibility: variables.compatibility()?,
        })
    }
}

/// The values of the registry's variables, by their names without the prefix.
struct Variables<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Variables<'a> {
    fn new(environment: &'a [(String, String)]) -> Self {
        let own = environment
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value.as_str())));
        Self(own.collect())
    }

    /// Returns the value of a variable, unless it is empty.
    fn get(&self, name: &str) -> Option<&'a str> {
        self.0.get(name).copied().filter(|value| !value.is_empty())
    }

    /// Returns the name and the value of the first of these variables that is set.
    fn first(&self, names: &[&'static str]) -> Option<(&'static str, &'a str)> {
        names.iter().find_map(|name| Some((*name, self.get(name)?)))
    }

    /// Refuses the variables without which the container would admit more clients, or serve other
    /// schemas.
    fn refusals(&self) -> Vec<Problem> {
        let has_login = self.get("AUTHENTICATION_METHOD").is_none_or(|method| method != "NONE");
        let refusal = |(name, value): (&&str, &&str)| {
            let (reason, remedy) = match *name {
                _ if value.is_empty() => return None,
                "KAFKASTORE_TOPIC" if *value != "_schemas" => (
                    "Sapwood keeps its schemas in the topic _schemas",
                    "Remove it, and copy existing schemas with `sapwood schema import`",
                ),
                _ if name.starts_with("AUTHENTICATION_") && has_login => {
                    ("this container has no logins", USE_BROKERS)
                }
                _ if is_for_classes(name) => {
                    ("Sapwood cannot load Java classes", "Remove it. ACLs authorize requests")
                }
                "KAFKA_KEYSTORE_PASSWORD" | "KAFKA_TRUSTSTORE_PASSWORD" => (
                    "Sapwood does not look for Bitnami's key stores",
                    "Name them with SCHEMA_REGISTRY_KAFKASTORE_SSL_* variables instead",
                ),
                _ => return None,
            };
            Some(problem(name, reason, remedy))
        };
        self.0.iter().filter_map(refusal).collect()
    }

    fn listeners(&self) -> Result<Vec<HostPort>, Problem> {
        let parse = |url: &str| {
            let address = url.strip_prefix("http://").ok_or_else(|| {
                problem("LISTENERS", format!("{url} is not plain HTTP"), USE_BROKERS)
            })?;
            HostPort::parse(address.trim_end_matches('/')).map_err(|reason| {
                problem("LISTENERS", reason, "Use a URL such as http://0.0.0.0:8081")
            })
        };
        let urls = self.get("LISTENERS").filter(|urls| list(urls).next().is_some());
        list(urls.unwrap_or("http://0.0.0.0:8081")).map(parse).collect()
    }

    fn cluster(&self) -> Result<ClusterOptions, Problem> {
        let remedy =
            "Name the brokers in SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS, as host:port";
        let (name, urls) = self.first(&BROKERS).ok_or_else(|| {
            problem("KAFKASTORE_CONNECTION_URL", "Sapwood does not look for brokers there", remedy)
        })?;
        let addresses =
            Address::parse_list(urls).map_err(|error| problem(name, error.to_string(), remedy))?;
        let mut options = ClusterOptions::new(addresses);
        let protocol = urls.trim().split_once("://").map(|(protocol, _)| protocol);
        let settings = self.client_settings(protocol);
        settings.and_then(|settings| settings.apply_to_cluster(&mut options)).map_err(|error| {
            problem("KAFKASTORE_*", error.to_string(), "Correct the variable of that setting")
        })?;
        Ok(options)
    }

    /// Returns the security settings for the brokers. `protocol` is the scheme of their addresses.
    fn client_settings(&self, protocol: Option<&str>) -> Result<Settings, InvalidSetting> {
        let mut settings = Settings::default();
        let is_protocol = |name: &&str| ["SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(name);
        let implied = [
            ("security.protocol", protocol.filter(is_protocol)),
            ("sasl.mechanism", self.get("KAFKA_SASL_MECHANISM")),
            ("sasl.username", self.get("KAFKA_SASL_USER")),
            ("sasl.password", self.get("KAFKA_SASL_PASSWORD")),
        ];
        for (key, value) in implied {
            value.map_or(Ok(()), |value| settings.set(key, value))?;
        }
        for (name, value) in &self.0 {
            let Some(name) = name.strip_prefix("KAFKASTORE_") else { continue };
            if ["SECURITY_PROTOCOL", "SASL_", "SSL_"].iter().any(|start| name.starts_with(start)) {
                settings.set(&name.to_lowercase().replace('_', "."), value)?;
            }
        }
        Ok(settings)
    }

    fn compatibility(&self) -> Result<Option<String>, Problem> {
        let Some((name, value)) = self.first(&COMPATIBILITY) else { return Ok(None) };
        let level = value.trim().to_uppercase();
        if !LEVELS.contains(&level.as_str()) {
            let remedy = format!("Use one of {}", LEVELS.join(", "));
            return Err(problem(name, format!("{value:?} is not a compatibility level"), remedy));
        }
        Ok(Some(level))
    }
}

fn is_for_classes(name: &str) -> bool {
    let endings =
        ["EXTENSION_CLASS", "EXTENSION_CLASSES", "INITIALIZOR_CLASSES", "SCHEMA_PROVIDERS"];
    endings.iter().any(|ending| name.ends_with(ending))
}

fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn problem(name: &str, reason: impl Into<String>, remedy: impl Into<String>) -> Problem {
    Problem::error(format!("{PREFIX}{name}"), reason, remedy)
}
