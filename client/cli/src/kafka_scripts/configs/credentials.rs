//! SCRAM credentials, which `kafka-configs` treats like settings:
//! `SCRAM-SHA-256=[iterations=8192,password=secret]`.

use std::num::NonZeroU32;

use client::admin::{ConfigChange, CredentialChange};
use client::sasl::scram::ScramHash;

use super::entity::Entities;
use crate::kafka_scripts::JavaException;
use crate::kafka_scripts::lazy_admin::LazyAdmin;

/// The default number of iterations.
const ITERATIONS: &str = "4096";

/// Returns the SCRAM mechanism with this name.
fn mechanism(key: &str) -> Option<ScramHash> {
    ScramHash::ALL.into_iter().find(|hash| hash.mechanism() == key)
}

/// Returns whether the changes are for credentials. They cannot be combined with changes to quotas.
pub(super) fn are_affected(
    entities: &Entities,
    changes: &[(String, ConfigChange)],
) -> Result<bool, JavaException> {
    let credential_count = changes.iter().filter(|(key, _)| mechanism(key).is_some()).count();
    if credential_count > 0 && credential_count < changes.len() {
        let primary_type = entities.primary_type();
        return Err(JavaException::illegal_argument(format!(
            "Cannot alter both quota and SCRAM credential configs simultaneously for '{primary_type}' using --bootstrap-server."
        )));
    }
    if credential_count > 0 && entities.is_default() {
        return Err(JavaException::illegal_argument(
            "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.",
        ));
    }
    Ok(credential_count > 0)
}

/// Sets and deletes credentials.
pub(super) async fn alter(
    user: &str,
    changes: &[(String, ConfigChange)],
    client: &LazyAdmin,
) -> Result<(), JavaException> {
    let changes = changes.iter().filter_map(|(key, change)| credential(mechanism(key)?, change));
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    client.admin.alter_user(user, &changes).await.map_err(JavaException::wrapped)
}

fn credential(
    hash: ScramHash,
    change: &ConfigChange,
) -> Option<Result<CredentialChange, JavaException>> {
    let value = match change {
        ConfigChange::Delete => return Some(Ok(CredentialChange::Delete(hash))),
        ConfigChange::Set(value) => value,
        _ => return None,
    };
    let parts: Vec<(&str, &str)> =
        value.split(',').filter_map(|part| part.split_once('=')).collect();
    let get =
        |name| parts.iter().find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim());
    let iterations = get("iterations").unwrap_or(ITERATIONS).parse::<NonZeroU32>();
    Some(match (get("password"), iterations) {
        (Some(password), Ok(iterations)) if !password.is_empty() => {
            Ok(CredentialChange::Set { hash, iterations, password: password.to_owned() })
        }
        _ => {
            let name = hash.mechanism();
            let message = format!("{name} must be given as [iterations=4096,password=...]");
            Err(JavaException::illegal_argument(message))
        }
    })
}
