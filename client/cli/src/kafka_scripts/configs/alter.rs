//! `kafka-configs --alter`.

use client::admin::{ConfigChange, Resource};

use super::changes::changes;
use super::entity::{Entities, singular};
use super::{credentials, quotas, resource};
use crate::kafka_scripts::link::Link;
use crate::kafka_scripts::{Parsed, Screen, Thrown};

/// The names of the quota settings of users and clients.
const QUOTAS: &[&str] =
    &["consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate", "request_percentage"];
const CREDENTIALS: &[&str] = &["SCRAM-SHA-256", "SCRAM-SHA-512"];
const IP_QUOTAS: &[&str] = &["connection_creation_rate"];

/// Changes the settings of an entity.
pub(super) async fn alter(
    parsed: &Parsed,
    entities: &Entities,
    link: &Link,
    screen: &mut Screen,
) -> Result<(), Thrown> {
    let (head, name) = (entities.head(), entities.names.first().map_or("", String::as_str));
    let changes = changes(parsed)?;
    match resource(head, name)? {
        Some(resource) => {
            if let Resource::BrokerLogger(_) = &resource {
                check_loggers(&resource, &changes, link, screen).await?;
            }
            link.reach_wrapped("incrementalAlterConfigs", screen).await?;
            link.admin.alter_configs(&resource, &changes, false).await.map_err(Thrown::wrapped)?;
        }
        None => {
            check_quotas(entities, &changes)?;
            if credentials::are_affected(entities, &changes)? {
                link.reach_wrapped("alterUserScramCredentials", screen).await?;
                credentials::alter(name, &changes, link).await?;
            } else {
                quotas::alter(entities, &changes, link, screen).await?;
            }
        }
    }
    screen.line(match name {
        "" => format!("Completed updating default config for {head} in the cluster."),
        _ => format!("Completed updating config for {} {name}.", singular(head)),
    });
    Ok(())
}

/// Checks that all loggers in `changes` exist on the broker. The error lists the unknown loggers, those of `--delete-config` first.
async fn check_loggers(
    resource: &Resource,
    changes: &[(String, ConfigChange)],
    link: &Link,
    screen: &mut Screen,
) -> Result<(), Thrown> {
    link.reach_wrapped("describeConfigs", screen).await?;
    let known =
        link.admin.describe_configs_with_synonyms(resource).await.map_err(Thrown::wrapped)?;
    let (deleted, added): (Vec<_>, Vec<_>) =
        changes.iter().partition(|(_, change)| *change == ConfigChange::Delete);
    let names = deleted.iter().chain(&added).map(|(name, _)| name.as_str());
    let unknown: Vec<&str> =
        names.filter(|name| !known.iter().any(|entry| entry.name == *name)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    let message = format!("Invalid broker logger(s): {}", unknown.join(","));
    Err(Thrown::kafka("InvalidConfigurationException", message))
}

fn check_quotas(entities: &Entities, changes: &[(String, ConfigChange)]) -> Result<(), Thrown> {
    let head = entities.head();
    let known: Vec<&str> = match head {
        "ips" => IP_QUOTAS.to_vec(),
        "users" if entities.types.len() == 1 => [QUOTAS, CREDENTIALS].concat(),
        _ => QUOTAS.to_vec(),
    };
    let unknown = |deleted: bool| {
        let among =
            changes.iter().filter(|(_, change)| (*change == ConfigChange::Delete) == deleted);
        among.map(|(key, _)| key.as_str()).filter(|key| !known.contains(key)).collect::<Vec<_>>()
    };
    let (added, deleted) = (unknown(false), unknown(true));
    if added.is_empty() && deleted.is_empty() {
        return Ok(());
    }
    let message = if head == "ips" {
        let names = [added, deleted].concat().join(", ");
        format!(
            "Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names: {names}"
        )
    } else {
        let what = if known.len() > QUOTAS.len() { "quota and SCRAM credential" } else { "quota" };
        let of = if known.len() > QUOTAS.len() { "users" } else { "clients" };
        let (done, names) = match added.is_empty() {
            false => ("added", added.join(",")),
            true => ("deleted", deleted.join(",")),
        };
        format!(
            "Only {what} configs can be {done} for '{of}' using --bootstrap-server. Unexpected config names: {names}"
        )
    };
    Err(Thrown::illegal_argument(message))
}
