//! The records that a lower retention would delete, so that `topic alter` can ask first.

use std::collections::BTreeMap;

use client::admin::{Admin, ConfigEntry, ConfigSource, Extent, Isolation, OffsetAt, Resource};
use client::cluster::{ClusterView, Topic};
use protocol::ids::{TimestampMs, TopicName, TopicPartition};

use super::facts;
use super::trim::{self, Cut};
use crate::clock;
use crate::failure::Failure;

/// The settings that decide which records retention deletes.
const KEYS: [&str; 3] = ["retention.ms", "retention.bytes", "cleanup.policy"];

/// Describes the records that are beyond the retention of the topics once they have these settings, and no longer those in `unset`.
/// Partitions without a leader are left out.
pub(super) async fn loss(
    admin: &Admin,
    view: &ClusterView,
    topics: &[TopicName],
    settings: &[(String, String)],
    unset: &[String],
) -> Result<Option<String>, Failure> {
    let mut changed_keys = settings.iter().map(|(key, _)| key).chain(unset);
    if !changed_keys.any(|key| KEYS.contains(&key.as_str())) {
        return Ok(None);
    }
    let mut cuts = BTreeMap::new();
    for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
        // A user may have the right to change settings without that to read them.
        let resource = Resource::Topic(topic.name.to_string());
        let entries = admin.describe_configs_with_synonyms(&resource).await.unwrap_or_default();
        let entry = |key: &str| entries.iter().find(|entry| entry.name == key);
        let before = |key: &str| entry(key)?.value.clone();
        let after = |key: &str| {
            if let Some((_, value)) = settings.iter().rfind(|(name, _)| name == key) {
                return Some(value.clone());
            }
            if unset.iter().any(|name| name == key) { default_of(entry(key)?) } else { before(key) }
        };
        if after("cleanup.policy").is_some_and(|policy| !policy.contains("delete")) {
            continue;
        }
        let had_limits = before("cleanup.policy").is_none_or(|policy| policy.contains("delete"));
        let lowered = |key: &str| {
            let old = before(key).and_then(parse_limit).filter(|_| had_limits);
            after(key).and_then(parse_limit).filter(|new| old.is_none_or(|old| *new < old))
        };
        cuts.extend(
            cuts_in(admin, topic, lowered("retention.ms"), lowered("retention.bytes")).await?,
        );
    }
    if cuts.is_empty() {
        return Ok(None);
    }
    Ok(Some(trim::loss(admin, view, &cuts).await))
}

/// Returns `None` for a negative value, which means no limit.
fn parse_limit(value: impl AsRef<str>) -> Option<i64> {
    value.as_ref().parse().ok().filter(|limit| *limit >= 0)
}

/// Returns the value that applies to a topic without a setting of its own, in the unit of the topic's key.
fn default_of(entry: &ConfigEntry) -> Option<String> {
    let mut defaults =
        entry.synonyms.iter().filter(|synonym| synonym.source != ConfigSource::Topic);
    let (name, value) =
        defaults.find_map(|synonym| Some((&synonym.name, synonym.value.clone()?)))?;
    let unit_ms: i64 = match name.as_str() {
        "log.retention.hours" => 3_600_000,
        "log.retention.minutes" => 60_000,
        _ => return Some(value),
    };
    Some(unit_ms.saturating_mul(value.parse().ok()?).to_string())
}

async fn cuts_in(
    admin: &Admin,
    topic: &Topic,
    age_ms: Option<i64>,
    bytes: Option<i64>,
) -> Result<Vec<(TopicPartition, Cut)>, Failure> {
    if age_ms.is_none() && bytes.is_none() {
        return Ok(Vec::new());
    }
    let mut extents = admin.extents(&Vec::from_iter(topic.topic_partitions())).await?;
    extents.retain(|_, extent| extent.start < extent.end);
    let mut first_kept = BTreeMap::new();
    if let Some(age_ms) = age_ms {
        let time =
            OffsetAt::Timestamp(TimestampMs(clock::now().get().saturating_sub(age_ms).max(0)));
        first_kept = admin
            .list_offsets(
                &extents.keys().map(|of| (of.clone(), time)).collect(),
                Isolation::ReadUncommitted,
            )
            .await?;
    }
    let sizes = facts::sizes_with_history(admin, &[topic]).await;
    let mut cuts = Vec::new();
    for (of, extent) in extents {
        let Extent { start: Some(from), end: Some(end) } = extent else { continue };
        // If the search fails, any record may be affected.
        let mut to = first_kept
            .remove(&of)
            .map_or(from, |found| found.ok().and_then(|found| found.offset).unwrap_or(end));
        if let Some((limit, size)) =
            bytes.zip(sizes.get(&of).copied()).filter(|(limit, size)| limit < size)
        {
            // This assumes that the records are equally large.
            let share = (size - limit) as f64 / size as f64;
            to = to.max(from.plus(((end.get() - from.get()) as f64 * share) as i64));
        }
        if to > from {
            cuts.push((of, Cut { from, to, end }));
        }
    }
    Ok(cuts)
}
