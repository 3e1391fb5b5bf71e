//! The records that a change of settings would delete, so that each command that changes them can
//! ask first.

use std::collections::BTreeMap;
use std::io::Write;

use client::admin::{
    Admin, ConfigChange, ConfigEntry, ConfigSource, Isolation, OffsetAt, OffsetBounds, Resource,
};
use client::cluster::{Topic, TopicSelection};
use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};

use super::alter::TOPICS_PER_REQUEST;
use super::trim::{self, TrimRange};
use super::{facts, uploads};
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::commands::configs::is_set_on;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;

/// The settings of a topic that decide which records it keeps, and the keys of their defaults.
const KEYS: [(&str, Option<&str>); 5] = [
    ("retention.ms", Some("log.retention.ms")),
    ("retention.bytes", Some("log.retention.bytes")),
    ("cleanup.policy", Some("log.cleanup.policy")),
    ("remote.storage.enable", None),
    ("remote.log.delete.on.disable", None),
];

/// The values of those settings, by the keys of a topic.
type Values = BTreeMap<&'static str, String>;

/// Asks before these changes of the resources delete records, and names their amount. A dry run
/// only prints it.
///
/// The resources are topics, or else one of another kind. Partitions without a leader are left out.
pub(in crate::commands) async fn confirm_loss(
    admin: &Admin,
    resources: &[Resource],
    changes: &[(String, ConfigChange)],
    confirm: ConfirmArgs,
    brokers: &BrokerArgs,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let Some(first) = resources.first() else { return Ok(()) };
    let is_relevant = KEYS.iter().any(|keys| change_of(first, *keys, changes).is_some());
    if !confirm.asks() || !is_relevant {
        return Ok(());
    }
    if confirm.dry_run {
        let accepted = accepted(admin, resources, changes).await?;
        if !accepted.is_empty()
            && let Some(loss) = Box::pin(loss(admin, &accepted, changes)).await?
        {
            writeln!(out, "would delete {loss}")?;
        }
        return Ok(());
    }
    let Some(loss) = Box::pin(loss(admin, resources, changes)).await? else { return Ok(()) };
    // A change that the brokers refuse needs no confirmation.
    admin.alter_configs(first, changes, true).await?;
    confirm.ask(brokers, &format!("this change deletes {loss}. Apply it?"))
}

/// Returns the resources whose change the brokers would accept. The dry run of the change itself
/// reports the others.
async fn accepted(
    admin: &Admin,
    resources: &[Resource],
    changes: &[(String, ConfigChange)],
) -> Result<Vec<Resource>, Failure> {
    if let [resource] = resources {
        admin.alter_configs(resource, changes, true).await?;
        return Ok(resources.to_vec());
    }
    let mut accepted = Vec::new();
    for topics in resources.chunks(TOPICS_PER_REQUEST) {
        let results = admin.alter_configs_of(topics, changes, true).await?;
        for (topic, result) in topics.iter().zip(results) {
            if result.is_ok() {
                accepted.push(topic.clone());
            }
        }
    }
    Ok(accepted)
}

/// Returns the change of one of [`KEYS`] in a resource.
fn change_of<'a>(
    resource: &Resource,
    (topic_key, broker_key): (&str, Option<&str>),
    changes: &'a [(String, ConfigChange)],
) -> Option<&'a ConfigChange> {
    let key = match resource {
        Resource::Topic(_) => topic_key,
        Resource::Broker(_) => broker_key?,
        _ => return None,
    };
    changes.iter().rfind(|(name, _)| name == key).map(|(_, change)| change)
}

/// Describes the records that the topics no longer keep after the changes.
async fn loss(
    admin: &Admin,
    resources: &[Resource],
    changes: &[(String, ConfigChange)],
) -> Result<Option<String>, Failure> {
    let changed = &resources[0];
    // The caller has already looked up the topics that it names.
    let mut view = admin.cluster().view();
    let mut affected = resources.to_vec();
    if matches!(changed, Resource::Broker(_)) {
        view = admin.cluster().refresh(TopicSelection::All).await?;
        affected = view.topics.keys().map(|name| Resource::Topic(name.to_string())).collect();
    }
    let mut ranges = BTreeMap::new();
    for (resource, entries) in admin.describe_configs(&affected).await? {
        let Resource::Topic(name) = &resource else { continue };
        let Some(topic) = TopicName::new(name).ok().and_then(|name| view.topics.get(&name)) else {
            continue;
        };
        // A user may have the permission to change settings, but not to read them.
        let entries = entries.unwrap_or_default();
        let mut before = Values::new();
        let mut after = Values::new();
        for keys in KEYS {
            let key = keys.0;
            let entry = entries.iter().find(|entry| entry.name == key);
            let old = entry.and_then(|entry| entry.value.clone());
            let overrides_default = matches!(changed, Resource::Broker(_))
                && entry.is_none_or(|entry| entry.source == ConfigSource::Topic);
            let new = match change_of(changed, keys, changes) {
                Some(ConfigChange::Set(value)) if !overrides_default => Some(value.clone()),
                Some(ConfigChange::Delete)
                    if entry.is_some_and(|entry| is_set_on(changed, entry)) =>
                {
                    let entries = admin.describe_configs_with_synonyms(&resource).await?;
                    entries.iter().find(|entry| entry.name == key).and_then(default_of)
                }
                _ => old.clone(),
            };
            if let Some(old) = old {
                before.insert(key, old);
            }
            if let Some(new) = new {
                after.insert(key, new);
            }
        }
        for (partition, range) in deleted_ranges(admin, topic, &before, &after).await? {
            if ranges.get(&partition).is_none_or(|other: &TrimRange| other.to < range.to) {
                ranges.insert(partition, range);
            }
        }
    }
    if ranges.is_empty() {
        return Ok(None);
    }
    Ok(Some(trim::loss(admin, &view, &ranges).await))
}

/// Returns the records that a topic loses when its settings change. A partition may be listed
/// twice.
async fn deleted_ranges(
    admin: &Admin,
    topic: &Topic,
    before: &Values,
    after: &Values,
) -> Result<Vec<(TopicPartition, TrimRange)>, Failure> {
    let has_limits = |values: &Values| {
        values.get("cleanup.policy").is_none_or(|policy| policy.contains("delete"))
    };
    let is_true = |values: &Values, key: &str| {
        values.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    };
    let mut ranges = Vec::new();
    if has_limits(after) {
        let lowered = |key: &str| {
            let old = before.get(key).and_then(parse_limit).filter(|_| has_limits(before));
            after.get(key).and_then(parse_limit).filter(|new| old.is_none_or(|old| *new < old))
        };
        ranges = expired_ranges(admin, topic, lowered("retention.ms"), lowered("retention.bytes"))
            .await?;
    }
    let ends_tiering =
        is_true(before, "remote.storage.enable") && !is_true(after, "remote.storage.enable");
    if ends_tiering && is_true(after, "remote.log.delete.on.disable") {
        let offset_bounds = admin.offset_bounds(&Vec::from_iter(topic.topic_partitions())).await?;
        for state in uploads::of_topics(admin, &[topic]).await {
            let partition = PartitionIndex(state.partition);
            let topic_partition = TopicPartition { topic: topic.name.clone(), partition };
            let Some(end) = offset_bounds.get(&topic_partition).and_then(|bounds| bounds.end)
            else {
                continue;
            };
            if state.start < state.local_start {
                ranges.push((
                    topic_partition,
                    TrimRange { from: Offset(state.start), to: Offset(state.local_start), end },
                ));
            }
        }
    }
    Ok(ranges)
}

/// Returns `None` for a negative value, which means no limit.
fn parse_limit(value: impl AsRef<str>) -> Option<i64> {
    value.as_ref().parse().ok().filter(|limit| *limit >= 0)
}

/// Returns the value that applies to a topic once the setting in effect is removed, in the unit of
/// the topic's key.
fn default_of(entry: &ConfigEntry) -> Option<String> {
    let mut defaults = entry.synonyms.iter().filter(|synonym| synonym.source != entry.source);
    let (name, value) =
        defaults.find_map(|synonym| Some((&synonym.name, synonym.value.clone()?)))?;
    let unit_ms: i64 = match name.as_str() {
        "log.retention.hours" => 3_600_000,
        "log.retention.minutes" => 60_000,
        _ => return Some(value),
    };
    Some(unit_ms.saturating_mul(value.parse().ok()?).to_string())
}

async fn expired_ranges(
    admin: &Admin,
    topic: &Topic,
    age_ms: Option<i64>,
    bytes: Option<i64>,
) -> Result<Vec<(TopicPartition, TrimRange)>, Failure> {
    if age_ms.is_none() && bytes.is_none() {
        return Ok(Vec::new());
    }
    let mut offset_bounds = admin.offset_bounds(&Vec::from_iter(topic.topic_partitions())).await?;
    offset_bounds.retain(|_, bounds| bounds.start < bounds.end);
    let mut first_kept = BTreeMap::new();
    if let Some(age_ms) = age_ms {
        let time =
            OffsetAt::Timestamp(TimestampMs(clock::now().get().saturating_sub(age_ms).max(0)));
        first_kept = admin
            .list_offsets(
                &offset_bounds.keys().map(|partition| (partition.clone(), time)).collect(),
                Isolation::ReadUncommitted,
            )
            .await?;
    }
    let sizes = facts::sizes_with_remote(admin, &[topic]).await;
    let mut ranges = Vec::new();
    for (partition, bounds) in offset_bounds {
        let OffsetBounds { start: Some(from), end: Some(end) } = bounds else { continue };
        // If the search fails, any record may be affected.
        let mut to = first_kept
            .remove(&partition)
            .map_or(from, |found| found.ok().and_then(|found| found.offset).unwrap_or(end));
        if let Some((limit, size)) =
            bytes.zip(sizes.get(&partition).copied()).filter(|(limit, size)| limit < size)
        {
            // This assumes that the records are equally large.
            let fraction = (size - limit) as f64 / size as f64;
            to = to.max(from.plus(((end.get() - from.get()) as f64 * fraction) as i64));
        }
        if to > from {
            ranges.push((partition, TrimRange { from, to, end }));
        }
    }
    Ok(ranges)
}
