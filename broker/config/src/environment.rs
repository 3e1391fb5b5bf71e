//! Maps environment variables to keys.
//!
//! The rules are those of Kafka's container images: `KAFKA_LOG_DIRS` is `log.dirs`; `__` stands for
//! `_`, and `___` for `-`. `SAPWOOD_LOG_DIRS` is the same key and takes precedence, so that a file
//! written for Kafka's image can be reused and amended.
//!
//! In every container, Kubernetes sets variables that describe the services in its namespace. Their
//! names begin with the service's name, so the variables for a service called `kafka` or
//! `sapwood-headless` look like keys. They are ignored ([`describes_service`]).

/// The prefix of the variables of Kafka's images.
pub(crate) const KAFKA_PREFIX: &str = "KAFKA_";
/// The prefix of the variables of Bitnami's image.
pub(crate) const BITNAMI_PREFIX: &str = "KAFKA_CFG_";
/// The prefix of Sapwood's own variables.
pub(crate) const SAPWOOD_PREFIX: &str = "SAPWOOD_";

/// Variables that have one of the prefixes but are not keys. Kafka's scripts and images, or
/// Sapwood's tools, use them.
const NOT_KEYS: &[&str] = &[
    "KAFKA_BOOTSTRAP_SERVERS",
    "KAFKA_CLUSTER_ID",
    "KAFKA_DEBUG",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_MODE",
    "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
    "SAPWOOD_BROKERS",
    "SAPWOOD_CONFIG",
    "SAPWOOD_LOG",
    "SAPWOOD_LOG_FORMAT",
    "SAPWOOD_REGENERATE",
    "SAPWOOD_TEST_BROKER",
];

/// Returns whether this variable was set by Kubernetes (or by Docker's `--link`) to describe a
/// service: `KAFKA_SERVICE_HOST`, `KAFKA_SERVICE_PORT_CLIENTS`, `KAFKA_PORT=tcp://10.0.0.1:9092`,
/// `KAFKA_PORT_9092_TCP_ADDR`.
fn describes_service(variable: &str, value: &str) -> bool {
    let is_address = ["tcp://", "udp://", "sctp://"].iter().any(|kind| value.starts_with(kind));
    let contains_port = || {
        let (_, port) = variable.split_once("_PORT_")?;
        let (number, protocol) = port.split_once('_')?;
        let protocol = protocol.split('_').next()?;
        number.parse::<u16>().ok()?;
        Some(["TCP", "UDP", "SCTP"].contains(&protocol))
    };
    variable.ends_with("_SERVICE_HOST")
        || variable.ends_with("_SERVICE_PORT")
        || variable.contains("_SERVICE_PORT_")
        || (variable.ends_with("_PORT") && is_address)
        || contains_port().unwrap_or(false)
}

/// Returns the key that a variable sets, if any.
pub(crate) fn key(variable: &str, value: &str) -> Option<String> {
    if NOT_KEYS.contains(&variable)
        || super::images::reads(variable)
        || describes_service(variable, value)
    {
        return None;
    }
    let rest = variable
        .strip_prefix(BITNAMI_PREFIX)
        .or_else(|| variable.strip_prefix(KAFKA_PREFIX))
        .or_else(|| variable.strip_prefix(SAPWOOD_PREFIX))
        .filter(|rest| !rest.is_empty())?;
    Some(
        rest.to_ascii_lowercase()
            .replace("___", "-")
            .replace("__", "\0")
            .replace('_', ".")
            .replace('\0', "_"),
    )
}

/// Returns the `SAPWOOD_` variable that sets a key.
pub fn variable(key: &str) -> String {
    let rest = key.replace('_', "__").replace('.', "_").replace('-', "___");
    format!("{SAPWOOD_PREFIX}{}", rest.to_ascii_uppercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn underscores_are_mapped_to_dots_underscores_and_dashes() {
        let key = |variable| key(variable, "");
        assert_eq!(key("KAFKA_LOG_DIRS").as_deref(), Some("log.dirs"));
        assert_eq!(key("SAPWOOD_NODE_ID").as_deref(), Some("node.id"));
        assert_eq!(key("KAFKA_A__B___C").as_deref(), Some("a_b-c"));
        assert_eq!(
            key("KAFKA_LISTENER_NAME_INTERNAL_SSL_KEY_PASSWORD").as_deref(),
            Some("listener.name.internal.ssl.key.password")
        );
    }

    #[test]
    fn every_key_can_be_set_by_a_variable() {
        for broker_key in super::super::definitions::broker_definitions().keys() {
            assert_eq!(key(&variable(broker_key), "1").as_deref(), Some(*broker_key));
        }
    }

    #[test]
    fn variables_of_scripts_and_images_are_not_keys() {
        for variable in
            ["KAFKA_HEAP_OPTS", "KAFKA_", "PATH", "SAPWOOD_REGENERATE", "XKAFKA_LOG_DIRS"]
        {
            assert_eq!(key(variable, "1"), None, "{variable}");
        }
    }

    /// Regression test: the broker did not start next to a service called `kafka`.
    #[test]
    fn service_variables_of_kubernetes_are_not_keys() {
        for (variable, value) in [
            ("KAFKA_PORT", "tcp://10.96.0.7:9092"),
            ("KAFKA_PORT_9092_TCP", "tcp://10.96.0.7:9092"),
            ("KAFKA_PORT_9092_TCP_ADDR", "10.96.0.7"),
            ("KAFKA_SERVICE_HOST", "10.96.0.7"),
            ("KAFKA_SERVICE_PORT_CLIENTS", "9092"),
            ("SAPWOOD_HEADLESS_SERVICE_PORT", "9092"),
        ] {
            assert_eq!(key(variable, value), None, "{variable}");
        }
        assert_eq!(key("KAFKA_PORT", "9092").as_deref(), Some("port"), "a removed key");
    }
}
