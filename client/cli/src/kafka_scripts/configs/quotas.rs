//! Quotas of users, clients and IP addresses, which `kafka-configs` treats like settings.

use client::admin::{ConfigChange, QuotaEntity, QuotaValues};
use protocol::ErrorCode;

use super::entity::Entities;
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, double};

/// Returns the entity type in the protocol, and its name in the output.
fn kind(of_type: &str) -> (&'static str, &'static str) {
    match of_type {
        "users" => ("user", "user-principal"),
        "clients" => ("client-id", "client-id"),
        _ => ("ip", "ip"),
    }
}

/// Returns the quotas of the entities on the command line. An empty name stands for the default
/// entity.
async fn find(
    entities: &Entities,
    client: &LazyAdmin,
) -> Result<Vec<(QuotaEntity, QuotaValues)>, JavaException> {
    let name = |name: &String| (!name.is_empty()).then(|| name.clone());
    let filter = entities
        .types
        .iter()
        .enumerate()
        .map(|(at, of_type)| (kind(of_type).0.to_owned(), entities.names.get(at).map(name)));
    client.admin.describe_quotas(&filter.collect::<Vec<_>>()).await.map_err(JavaException::wrapped)
}

/// Prints quotas, and the credentials of users.
pub(super) async fn describe(
    entities: &Entities,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    client.reach_wrapped("describeClientQuotas", output).await?;
    for (entity, values) in find(entities, client).await? {
        let parts: Vec<String> = ["user", "client-id", "ip"]
            .iter()
            .filter_map(|wanted| entity.iter().find(|(found, _)| found == wanted))
            .map(|(found, name)| {
                let found = if found == "user" { "user-principal" } else { found };
                match name {
                    Some(name) => format!("{found} '{name}'"),
                    None => format!("the default {found}"),
                }
            })
            .collect();
        let values: Vec<String> =
            values.iter().map(|(key, value)| format!("{key}={}", double(*value))).collect();
        output.line(format!("Quota configs for {} are {}", parts.join(", "), values.join(", ")));
    }
    if entities.primary_type() == "users" && entities.types.len() == 1 && !entities.is_default() {
        let names: Vec<&str> = entities.names.iter().map(String::as_str).collect();
        for (user, credentials) in
            client.admin.describe_users(&names).await.map_err(JavaException::wrapped)?
        {
            let credentials = match credentials {
                Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => continue,
                credentials => credentials.map_err(JavaException::wrapped)?,
            };
            let credentials = credentials
                .iter()
                .map(|(hash, iterations)| format!("{}=iterations={iterations}", hash.mechanism()));
            let credentials = credentials.collect::<Vec<_>>().join(", ");
            output.line(format!(
                "SCRAM credential configs for user-principal '{user}' are {credentials}"
            ));
        }
    }
    Ok(())
}

/// Sets and removes quotas.
pub(super) async fn alter(
    entities: &Entities,
    changes: &[(String, ConfigChange)],
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    client.reach_wrapped("describeClientQuotas", output).await?;
    let existing: Vec<String> = find(entities, client)
        .await?
        .into_iter()
        .flat_map(|(_, values)| values.into_iter().map(|(key, _)| key))
        .collect();
    let deleted = changes.iter().filter(|(_, change)| *change == ConfigChange::Delete);
    let unknown: Vec<&str> = deleted
        .map(|(key, _)| key.as_str())
        .filter(|key| !existing.iter().any(|one| one == key))
        .collect();
    if !unknown.is_empty() {
        let message = format!("Invalid config(s): {}", unknown.join(","));
        return Err(JavaException::kafka("InvalidConfigurationException", message));
    }
    let changes = changes.iter().map(|(key, change)| match change {
        ConfigChange::Set(value) => match value.parse() {
            Ok(number) => Ok((key.clone(), Some(number))),
            Err(_) => Err(JavaException::illegal_argument(format!(
                "Cannot parse quota configuration value for {key}: {value}"
            ))),
        },
        _ => Ok((key.clone(), None)),
    });
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    let entity = entities.types.iter().zip(&entities.names).map(|(of_type, name)| {
        (kind(of_type).0.to_owned(), (!name.is_empty()).then(|| name.clone()))
    });
    client.admin.alter_quotas(&entity.collect(), &changes).await.map_err(JavaException::wrapped)
}
