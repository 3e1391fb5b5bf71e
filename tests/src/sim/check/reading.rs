//! Reading: no reader skips a record, and each eventually reads everything in the log. A group that
//! commits on revocation reads each record only once.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{Offset, TopicPartition};

use super::{Evidence, Group, Violation, is_compacted};
use crate::sim::history::{Event, RecordId};
use crate::sim::plan::CommitPolicy;

const GUARANTEE: &str = "no reader skips a record";

/// The records of a partition that a reader has read. If the log was truncated, the new records
/// replace the lost ones.
type Seen = BTreeMap<Offset, Option<RecordId>>;

pub(super) fn check(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for reader in &evidence.readers {
        violations.extend(check_reader(evidence, *reader));
    }
    for group in &evidence.groups {
        violations.extend(check_group(evidence, group));
    }
    violations
}

fn check_reader(evidence: &Evidence<'_>, reader_id: u32) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut views: BTreeMap<&TopicPartition, Seen> = BTreeMap::new();
    for timed in evidence.events {
        let Event::Read { reader, partition, offset, record_id } = &timed.event else { continue };
        if *reader != reader_id {
            continue;
        }
        let seen = views.entry(partition).or_default();
        let expected = seen.last_key_value().map_or(Offset::ZERO, |(last, _)| last.next());
        if *offset > expected && !is_compacted(partition) {
            let found = format!(
                "reader {reader_id} skipped from {partition}@{expected} to {offset} at {:.3} s",
                timed.at.as_secs_f64()
            );
            violations.push(Violation { guarantee: GUARANTEE, found });
        }
        seen.split_off(offset);
        seen.insert(*offset, *record_id);
    }
    for (partition, content) in
        evidence.logs.iter().filter(|(topic_partition, _)| !is_compacted(topic_partition))
    {
        let seen = views.remove(partition).unwrap_or_default();
        for (offset, record_id) in &content.records {
            if seen.get(offset) != Some(record_id) {
                let found = format!(
                    "reader {reader_id} read {:?} at {partition}@{offset}, but the log has {record_id:?}",
                    seen.get(offset)
                );
                violations.push(Violation { guarantee: GUARANTEE, found });
                break;
            }
        }
    }
    violations
}

/// Checks that every record was read by a member of the group, and only once if the members
/// commit on revocation.
fn check_group(evidence: &Evidence<'_>, group: &Group) -> Vec<Violation> {
    let mut seen = BTreeSet::new();
    let mut violations = Vec::new();
    for timed in evidence.events {
        if let Event::Read { reader, partition, offset, record_id } = &timed.event
            && group.members.contains(reader)
            && !seen.insert((partition, *offset, *record_id))
            && group.commit_policy == CommitPolicy::OnRevocation
        {
            let name = group.name;
            let at = timed.at.as_secs_f64();
            let found = format!("at {at:.3} s group {name} read {partition}@{offset} again");
            violations.push(Violation {
                guarantee: "a group that commits on revocation reads no record twice",
                found,
            });
        }
    }
    for (partition, content) in
        evidence.logs.iter().filter(|(topic_partition, _)| !is_compacted(topic_partition))
    {
        let missed = content
            .records
            .iter()
            .find(|(at, record_id)| !seen.contains(&(partition, **at, **record_id)));
        if let Some((offset, record_id)) = missed {
            let found = format!(
                "group {} has never read {record_id:?} at {partition}@{offset}",
                group.name
            );
            violations.push(Violation { guarantee: GUARANTEE, found });
        }
    }
    violations
}
