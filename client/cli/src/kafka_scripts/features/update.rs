//! Upgrading and downgrading features.

use client::admin::{FeatureChange, UpgradeType};

use super::name_and_level;
use super::options::{
    DISABLE, DOWNGRADE, DRY_RUN, FEATURE, METADATA, RELEASE_VERSION, UNSAFE, UPGRADE,
};
use super::releases::{self, METADATA_VERSION};
use crate::kafka_scripts::argparse::Parsed;
use crate::kafka_scripts::{JavaException, LazyAdmin, Output, hash_map_order};

/// Returns the requested feature levels, which are either given individually or derived from
/// `--release-version`.
pub(super) fn wanted(
    command: &str,
    parsed: &Parsed,
    output: &mut Output,
) -> Result<Vec<(String, i16)>, JavaException> {
    let metadata = parsed.text(&METADATA);
    let named = parsed.texts(&FEATURE);
    let mut wanted = Vec::new();
    if let Some(release) = parsed.text(&RELEASE_VERSION) {
        if metadata.is_some() || !named.is_empty() {
            return Err(JavaException::terse(
                "Can not specify `release-version` with other feature flags.",
            ));
        }
        let metadata = releases::metadata_level(&release).map_err(JavaException::terse)?;
        wanted.push((METADATA_VERSION.to_owned(), metadata));
        // Only a downgrade disables the features that the release does not have.
        let others =
            releases::defaults(metadata).filter(|(_, level)| command == DOWNGRADE || *level > 0);
        wanted.extend(others.map(|(name, level)| (name.to_owned(), level)));
        return Ok(wanted);
    }
    if let Some(release) = metadata {
        output.line(" `metadata` flag is deprecated and may be removed in a future release.");
        let level = releases::metadata_level(&release).map_err(JavaException::terse)?;
        wanted.push((METADATA_VERSION.to_owned(), level));
    }
    for feature in &named {
        let (name, level) = name_and_level(feature)?;
        wanted.push((name.to_owned(), level));
    }
    Ok(wanted)
}

/// Validates the changes like Kafka's client, before sending a request.
fn check(changes: &[(String, i16)], command: &str) -> Result<(), JavaException> {
    let mut seen: Vec<&str> = Vec::new();
    for (name, level) in changes {
        if *level < 0 {
            return Err(JavaException::illegal_argument(
                "Cannot specify a negative version level.",
            ));
        }
        if *level == 0 && command == UPGRADE {
            return Err(JavaException::illegal_argument(
                "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided maxVersionLevel:0 is < 1.",
            ));
        }
        if seen.contains(&name.as_str()) {
            let message = format!("Feature {name} was specified more than once.");
            return Err(JavaException::runtime(message));
        }
        seen.push(name);
    }
    if changes.is_empty() {
        return Err(JavaException::terse(format!(
            "You must specify at least one feature to {command}"
        )));
    }
    if seen.iter().any(|name| name.trim().is_empty()) {
        Err(JavaException::illegal_argument("Provided feature can not be empty."))
    } else {
        Ok(())
    }
}

/// Changes all levels atomically, but prints a line for each, like Kafka's tool.
pub(super) async fn update(
    command: &str,
    changes: Vec<(String, i16)>,
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    check(&changes, command)?;
    let kind = match command {
        UPGRADE => UpgradeType::Upgrade,
        _ if parsed.has(&UNSAFE) => UpgradeType::UnsafeDowngrade,
        _ => UpgradeType::SafeDowngrade,
    };
    let dry_run = parsed.has(&DRY_RUN);
    let mut changes = hash_map_order(changes, |(name, _)| name.clone());
    let updates =
        changes.iter().map(|(name, level)| FeatureChange { name: name.clone(), level: *level });
    let updates: Vec<FeatureChange> = updates.collect();
    let outcome = match client.reach("updateFeatures", output).await {
        Ok(()) => {
            client.admin.update_features(&updates, kind, dry_run).await.map_err(JavaException::from)
        }
        Err(exception) => Err(exception),
    };
    changes.sort();
    for (name, level) in &changes {
        let is_disabling = command == DISABLE;
        output.line(match (&outcome, dry_run) {
            (Err(exception), _) => {
                let could = if dry_run { "Can not" } else { "Could not" };
                let to = if is_disabling { String::new() } else { format!(" to {level}") };
                format!("{could} {command} {name}{to}. {}", exception.message())
            }
            (Ok(()), _) => {
                let verb = if dry_run { "can be" } else { "was" };
                let to = if is_disabling {
                    "disabled.".into()
                } else {
                    format!("{command}d to {level}.")
                };
                format!("{name} {verb} {to}")
            }
        });
    }
    match outcome {
        Ok(()) => Ok(()),
        Err(_) => {
            let all = changes.len();
            Err(JavaException::terse(format!("{all} out of {all} operation(s) failed.")))
        }
    }
}
