//! `kafka-configs --alter`.

use client::admin::{ConfigChange, Resource};

use super::changes::changes;
use super::entity::{Entities, singular};
use super::{credentials, quotas, resource};
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, Parsed};

/// The names of the quota settings of users and clients.
const QUOTAS: &[&str] =
    &["consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate", "request_percentage"];
const CREDENTIALS: &[&str] = &["SCRAM-SHA-256", "SCRAM-SHA-512"];
const IP_QUOTAS: &[&str] = &["connection_creation_rate"];

/// Changes the settings of an entity.
pub(super) async fn alter(
    parsed: &Parsed,
    entities: &Entities,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let primary_type = entities.primary_type();
    let name = entities.names.first().map_or("", String::as_str);
    let changes = changes(parsed)?;
    match resource(primary_type, name)? {
        Some(resource) => {
            if let Resource::BrokerLogger(_) = &resource {
                check_loggers(&resource, &changes, client, output).await?;
            }
            client.reach_wrapped("incrementalAlterConfigs", output).await?;
            client
                .admin
                .alter_configs(&resource, &changes, false)
                .await
                .map_err(JavaException::wrapped)?;
        }
        None => {
            check_quotas(entities, &changes)?;
            if credentials::are_affected(entities, &changes)? {
                client.reach_wrapped("alterUserScramCredentials", output).await?;
                credentials::alter(name, &changes, client).await?;
            } else {
                quotas::alter(entities, &changes, client, output).await?;
            }
        }
    }
    output.line(match name {
        "" => format!("Completed updating default config for {primary_type} in the cluster."),
        _ => format!("Completed updating config for {} {name}.", singular(primary_type)),
    });
    Ok(())
}

/// Checks that all loggers in `changes` exist on the broker. The error lists the unknown loggers,
/// those of `--delete-config` first.
async fn check_loggers(
    resource: &Resource,
    changes: &[(String, ConfigChange)],
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    client.reach_wrapped("describeConfigs", output).await?;
    let known = client
        .admin
        .describe_configs_with_synonyms(resource)
        .await
        .map_err(JavaException::wrapped)?;
    let (deleted, added): (Vec<_>, Vec<_>) =
        changes.iter().partition(|(_, change)| *change == ConfigChange::Delete);
    let names = deleted.iter().chain(&added).map(|(name, _)| name.as_str());
    let unknown: Vec<&str> =
        names.filter(|name| !known.iter().any(|entry| entry.name == *name)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let message = format!("Invalid broker logger(s): {}", unknown.join(","));
    Err(JavaException::kafka("InvalidConfigurationException", message))
}

fn check_quotas(
    entities: &Entities,
    changes: &[(String, ConfigChange)],
) -> Result<(), JavaException> {
    let primary_type = entities.primary_type();
    let known: Vec<&str> = match primary_type {
        "ips" => IP_QUOTAS.to_vec(),
        "users" if entities.types.len() == 1 => [QUOTAS, CREDENTIALS].concat(),
        _ => QUOTAS.to_vec(),
    };
    let unknown = |deleted: bool| {
        let selected =
            changes.iter().filter(|(_, change)| (*change == ConfigChange::Delete) == deleted);
        selected.map(|(key, _)| key.as_str()).filter(|key| !known.contains(key)).collect::<Vec<_>>()
    };
    let added = unknown(false);
    let deleted = unknown(true);
    if added.is_empty() && deleted.is_empty() {
        return Ok(());
    }
    let message = if primary_type == "ips" {
        let names = [added, deleted].concat().join(", ");
        format!(
            "Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names: {names}"
        )
    } else {
        let what = if known.len() > QUOTAS.len() { "quota and SCRAM credential" } else { "quota" };
        let of = if known.len() > QUOTAS.len() { "users" } else { "clients" };
        let (verb, names) = if added.is_empty() {
            ("deleted", deleted.join(","))
        } else {
            ("added", added.join(","))
        };
        format!(
            "Only {what} configs can be {verb} for '{of}' using --bootstrap-server. Unexpected config names: {names}"
        )
    };
    Err(JavaException::illegal_argument(message))
}
