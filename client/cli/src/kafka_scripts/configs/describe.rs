//! `kafka-configs --describe`.

use client::admin::{ConfigEntry, ConfigResourceKind, ConfigSource};
use client::cluster::TopicSelection;
use client::error::Error;
use protocol::ErrorCode;

use super::entity::{Entities, singular};
use super::options::ALL;
use super::{quotas, resource};
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, Parsed, hash_map_order};

/// The maximum length of a topic name.
const TOPIC_LENGTH_MAX: usize = 249;

/// Prints the settings of one entity, or of all entities of a type.
pub(super) async fn describe(
    parsed: &Parsed,
    entities: &Entities,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let primary_type = entities.primary_type();
    if resource(primary_type, "0")?.is_none() {
        return quotas::describe(entities, client, output).await;
    }
    let all = parsed.has(ALL);
    let names = match entities.names.first() {
        Some(name) if all || exists(primary_type, name, client, output).await? => {
            vec![name.clone()]
        }
        Some(name) => {
            let one = singular(primary_type);
            output
                .line(format!("The {one} '{name}' doesn't exist and doesn't have dynamic config."));
            return Ok(());
        }
        None => list_entities(primary_type, client, output).await?,
    };
    for name in names {
        output.line(match (name.as_str(), all) {
            ("", _) => format!("Default configs for {primary_type} in the cluster are:"),
            (name, true) => format!("All configs for {} {name} are:", singular(primary_type)),
            (name, false) => format!("Dynamic configs for {} {name} are:", singular(primary_type)),
        });
        for entry in entries(primary_type, &name, all, client, output).await?.iter() {
            output.line(line(entry));
        }
    }
    Ok(())
}

async fn exists(
    of_type: &str,
    name: &str,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<bool, JavaException> {
    if of_type == "topics" {
        validate_topic(name)?;
    }
    let existing = list_entities(of_type, client, output).await?;
    // If the cluster does not list the groups with settings, any group may have some.
    Ok(existing.iter().any(|known| known == name)
        || (of_type == "groups" && configured_groups(client).await?.is_none()))
}

/// Returns the groups that have settings, or `None` if the cluster cannot list them or does not
/// allow it.
async fn configured_groups(client: &LazyAdmin) -> Result<Option<Vec<String>>, Error> {
    match client.admin.config_resources(ConfigResourceKind::Group).await {
        Err(Error::Unsupported { .. }) => Ok(None),
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Ok(None),
        listed => listed.map(Some),
    }
}

/// Returns the names of all entities of a type.
async fn list_entities(
    of_type: &str,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<Vec<String>, JavaException> {
    let cluster = client.admin.cluster();
    match of_type {
        "topics" => {
            client.reach_wrapped("listTopics", output).await?;
            let view = cluster.refresh(TopicSelection::All).await?;
            let names = view.topics.keys().map(|name| name.to_string()).collect();
            Ok(hash_map_order(names, String::clone))
        }
        "groups" => {
            let groups = client.groups(output).await.map_err(JavaException::in_execution)?;
            let groups = hash_map_order(groups, |group| group.group.clone());
            let mut names: Vec<String> = groups.into_iter().map(|group| group.group).collect();
            let configured = configured_groups(client).await?.unwrap_or_default();
            names.extend(
                configured.into_iter().filter(|name| !names.contains(name)).collect::<Vec<_>>(),
            );
            Ok(names)
        }
        "client-metrics" => {
            client.reach_wrapped("listConfigResources", output).await?;
            Ok(client.admin.config_resources(ConfigResourceKind::ClientMetrics).await?)
        }
        _ => {
            client.reach_wrapped("listNodes", output).await?;
            let view = cluster.refresh(TopicSelection::Brokers).await?;
            let ids = view.brokers.keys().map(ToString::to_string);
            Ok(ids.chain([String::new()]).collect())
        }
    }
}

async fn entries(
    of_type: &str,
    name: &str,
    all: bool,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<Vec<ConfigEntry>, JavaException> {
    if of_type == "topics" {
        validate_topic(name)?;
    }
    let Some(resource) = resource(of_type, name)? else { return Ok(Vec::new()) };
    let own_source = match of_type {
        "topics" => ConfigSource::Topic,
        "brokers" if name.is_empty() => ConfigSource::AllBrokers,
        "brokers" => ConfigSource::Broker,
        "client-metrics" => ConfigSource::ClientMetrics,
        "groups" => ConfigSource::Group,
        _ => ConfigSource::BrokerLogger,
    };
    client.reach_wrapped("describeConfigs", output).await?;
    let mut entries = client
        .admin
        .describe_configs_with_synonyms(&resource)
        .await
        .map_err(JavaException::wrapped)?;
    entries.retain(|entry| all || of_type == "broker-loggers" || entry.source == own_source);
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

fn line(entry: &ConfigEntry) -> String {
    let or_null = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".into());
    let synonyms: Vec<String> = entry
        .synonyms
        .iter()
        .map(|synonym| {
            format!("{}:{}={}", source(synonym.source), synonym.name, or_null(&synonym.value))
        })
        .collect();
    let name = &entry.name;
    let value = or_null(&entry.value);
    let sensitive = entry.sensitive;
    format!("  {name}={value} sensitive={sensitive} synonyms={{{}}}", synonyms.join(", "))
}

/// Returns Kafka's name of a source.
fn source(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        ConfigSource::Broker => "DYNAMIC_BROKER_CONFIG",
        ConfigSource::AllBrokers => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ConfigSource::Static => "STATIC_BROKER_CONFIG",
        ConfigSource::Default => "DEFAULT_CONFIG",
        ConfigSource::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
        ConfigSource::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
        ConfigSource::Group => "DYNAMIC_GROUP_CONFIG",
        ConfigSource::Unknown => "UNKNOWN",
    }
}

/// Rejects an invalid topic name before sending a request.
fn validate_topic(name: &str) -> Result<(), JavaException> {
    let legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let reason = if name.is_empty() {
        "the empty string is not allowed".to_owned()
    } else if matches!(name, "." | "..") {
        "'.' or '..' is not allowed".to_owned()
    } else if name.len() > TOPIC_LENGTH_MAX {
        format!("the length of '{name}' is longer than the max allowed length {TOPIC_LENGTH_MAX}")
    } else if !name.chars().all(legal) {
        format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
        )
    } else {
        return Ok(());
    };
    Err(JavaException::kafka("InvalidTopicException", format!("Topic name is invalid: {reason}")))
}
