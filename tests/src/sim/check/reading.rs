//! Reading: no reader skips a record, and each eventually reads everything in the log. A careful
//! group reads each record only once.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{Offset, TopicPartition};

use super::{Evidence, Group, Violation, is_compacted};
use crate::sim::history::{Event, Mark};
use crate::sim::plan::Conduct;

const PROMISE: &str = "no reader skips a record";

/// The records of a partition that a reader has read. If the log was truncated, the new records
/// replace the lost ones.
type Seen = BTreeMap<Offset, Option<Mark>>;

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

fn check_reader(evidence: &Evidence<'_>, who: u32) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut views: BTreeMap<&TopicPartition, Seen> = BTreeMap::new();
    for timed in evidence.events {
        let Event::Read { reader, partition, offset, mark } = &timed.event else { continue };
        if *reader != who {
            continue;
        }
        let seen = views.entry(partition).or_default();
        let expected = seen.last_key_value().map_or(Offset::ZERO, |(last, _)| last.next());
        if *offset > expected && !is_compacted(partition) {
            let found = format!(
                "reader {who} skipped from {partition}@{expected} to {offset} at {:.3} s",
                timed.at.as_secs_f64()
            );
            violations.push(Violation { promise: PROMISE, found });
        }
        seen.split_off(offset);
        seen.insert(*offset, *mark);
    }
    for (partition, content) in evidence.logs.iter().filter(|(of, _)| !is_compacted(of)) {
        let seen = views.remove(partition).unwrap_or_default();
        for (offset, mark) in &content.records {
            if seen.get(offset) != Some(mark) {
                let found = format!(
                    "reader {who} read {:?} at {partition}@{offset}, but the log has {mark:?}",
                    seen.get(offset)
                );
                violations.push(Violation { promise: PROMISE, found });
                break;
            }
        }
    }
    violations
}

/// Checks that every record was read by a member of the group, and only once if the members are
/// careful.
fn check_group(evidence: &Evidence<'_>, group: &Group) -> Vec<Violation> {
    let mut seen = BTreeSet::new();
    let mut violations = Vec::new();
    for timed in evidence.events {
        if let Event::Read { reader, partition, offset, mark } = &timed.event
            && group.members.contains(reader)
            && !seen.insert((partition, *offset, *mark))
            && group.conduct == Conduct::Careful
        {
            let name = group.name;
            let at = timed.at.as_secs_f64();
            let found = format!("at {at:.3} s group {name} read {partition}@{offset} again");
            violations.push(Violation { promise: "a careful group reads no record twice", found });
        }
    }
    for (partition, content) in evidence.logs.iter().filter(|(of, _)| !is_compacted(of)) {
        let missed =
            content.records.iter().find(|(at, mark)| !seen.contains(&(partition, **at, **mark)));
        if let Some((offset, mark)) = missed {
            let found =
                format!("group {} has never read {mark:?} at {partition}@{offset}", group.name);
            violations.push(Violation { promise: PROMISE, found });
        }
    }
    violations
}
