//! `kafka-broker-api-versions`: lists the API versions that each broker supports.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use client::cluster::{Broker, ConnectionType, TopicSelection};
use client::connection::Versions;
use client::error::Error;

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Opt, Output, Parser, Script, Stop};

/// `kafka-broker-api-versions.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-broker-api-versions",
    classes: &[
        "org.apache.kafka.tools.BrokerApiVersionsCommand",
        "kafka.admin.BrokerApiVersionsCommand",
    ],
    run: |args| PARSER.run(&args, broker_api_versions),
};

const BOOTSTRAP_SERVER: Opt = Opt::value(
    "bootstrap-server",
    "server(s) to use for bootstrapping",
    "REQUIRED: The server to connect to.",
);
const COMMAND_CONFIG: Opt = Opt::value(
    "command-config",
    "command config property file",
    "A property file containing configs to be passed to Admin Client.",
);
const PARSER: Parser =
    Parser::new("kafka-broker-api-versions", &[COMMAND_CONFIG, BOOTSTRAP_SERVER]);

/// The APIs of Kafka's client, as `key<TAB>name<TAB>oldest<TAB>latest<TAB>client`. The last column
/// is `-` for APIs that only brokers and controllers use.
const API_KEYS: &str = include_str!("api_keys.tsv");

/// A row of `API_KEYS`.
struct Api {
    name: &'static str,
    oldest: i16,
    latest: i16,
    of_clients: bool,
}

async fn broker_api_versions(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = PARSER.parse(args)?;
    parsed.help_or_version("This tool helps to retrieve broker version information.")?;
    parsed.require(&[BOOTSTRAP_SERVER])?;
    let config = command_config(parsed.value(COMMAND_CONFIG)?.as_deref())?;
    let servers = parsed.value(BOOTSTRAP_SERVER)?.unwrap_or_default();
    // Kafka's tool uses its own client here, with different error messages.
    let client = LazyAdmin::new(Some(&servers), &config).map_err(|exception| {
        if exception.is_a("KafkaException") {
            JavaException::new(
                "org.apache.kafka.common.config.ConfigException",
                format!("Invalid url in bootstrap.servers: {servers}"),
            )
        } else {
            exception
        }
    })?;
    let Ok(lines) = versions_by_broker(&client).await else {
        return Err(unreachable_error(&client).into());
    };
    for line in lines.iter() {
        output.line(line);
    }
    Ok(())
}

/// Returns the API versions of each broker. Fails if no broker is reachable.
pub(super) async fn versions_by_broker(client: &LazyAdmin) -> Result<Vec<String>, Error> {
    let cluster = client.admin.cluster();
    let view = cluster.refresh(TopicSelection::Brokers).await?;
    let mut lines = Vec::new();
    for broker in view.brokers.values() {
        let text = match cluster.node(broker.id, ConnectionType::Ordinary).await {
            Ok(connection) => versions(connection.versions()),
            Err(error) => format!("ERROR: {}", JavaException::from(error).message()),
        };
        lines.push(format!("{} -> {text}", node(broker)));
    }
    Ok(lines)
}

/// The error if no server is reachable. Kafka's tool tries each of them once.
fn unreachable_error(client: &LazyAdmin) -> JavaException {
    let servers = client.admin.cluster().options().bootstrap.iter().zip(1..);
    let servers: Vec<String> = servers
        .map(|(address, number)| {
            format!("{}:{} (id: -{number} rack: null isFenced: false)", address.host, address.port)
        })
        .collect();
    let servers = servers.join(", ");
    JavaException::runtime(format!("Request METADATA failed on brokers [{servers}]"))
}

fn node(broker: &Broker) -> String {
    let host = &broker.address.host;
    let port = broker.address.port;
    let rack = broker.rack.as_deref().unwrap_or("null");
    format!("{host}:{port} (id: {} rack: {rack} isFenced: false)", broker.id)
}

fn api_keys() -> BTreeMap<i16, Api> {
    let row = |row: &'static str| {
        let fields: Vec<&str> = row.split('\t').collect();
        let [key, name, oldest, latest, of_clients] = fields[..] else { return None };
        let oldest = oldest.parse().ok()?;
        let latest = latest.parse().ok()?;
        Some((key.parse().ok()?, Api { name, oldest, latest, of_clients: of_clients == "client" }))
    };
    API_KEYS.lines().filter_map(row).collect()
}

fn versions(versions: &Versions) -> String {
    let known = api_keys();
    let missing = |(key, api): (&i16, &Api)| (*key, format!("{}({key}): UNSUPPORTED", api.name));
    let mut lines: BTreeMap<i16, String> =
        known.iter().filter(|(_, api)| api.of_clients).map(missing).collect();
    lines.extend(versions.iter().map(|(key, range)| (key, line(key, &range, known.get(&key)))));
    let lines: Vec<String> = lines.into_values().collect();
    format!("(\n\t{}\n)", lines.join(",\n\t"))
}

fn line(key: i16, range: &RangeInclusive<i16>, api: Option<&Api>) -> String {
    let low = *range.start();
    let high = *range.end();
    let versions = if low == high { low.to_string() } else { format!("{low} to {high}") };
    let Some(api) = api else { return format!("UNKNOWN({key}): {versions}") };
    let usable = if api.latest < low {
        "unusable: node too new".into()
    } else if high < api.oldest {
        "unusable: node too old".into()
    } else {
        format!("usable: {}", api.latest.min(high))
    };
    format!("{}({key}): {versions} [{usable}]", api.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_usable_if_both_sides_support_it() {
        let known = api_keys();
        assert_eq!(known.len(), API_KEYS.lines().count());
        let line = |key: i16, range| line(key, &range, known.get(&key));
        assert_eq!(line(0, 3..=13), "Produce(0): 3 to 13 [usable: 13]");
        assert_eq!(line(0, 0..=2), "Produce(0): 0 to 2 [unusable: node too old]");
        assert_eq!(line(17, 9..=9), "SaslHandshake(17): 9 [unusable: node too new]");
        assert_eq!(line(999, 0..=1), "UNKNOWN(999): 0 to 1");
    }
}
