//! Records: no acknowledged record is lost, duplicated, or out of order.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{Offset, TopicPartition};

use super::{Content, Evidence, Violation, is_compacted};
use crate::sim::history::{Event, RecordId};
use crate::sim::plan::Guarantee;

/// A record that the broker has acknowledged.
struct Acknowledged<'a> {
    record_id: RecordId,
    partition: &'a TopicPartition,
    offset: Option<Offset>,
}

pub(super) fn check(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    let acknowledged = acknowledged(evidence);
    for record in &acknowledged {
        let Some(content) = evidence.logs.get(record.partition) else { continue };
        let found = if is_compacted(record.partition) {
            is_covered(record, content)
        } else {
            is_in_log(record, content)
        };
        if !found {
            let Acknowledged { record_id, partition, offset } = record;
            let offset = offset.map_or_else(|| "?".into(), |offset| offset.to_string());
            let found = format!("{record_id} at {partition}@{offset} is missing");
            violations.push(Violation { guarantee: "no acknowledged record is lost", found });
        }
    }
    let known: BTreeSet<RecordId> = acknowledged.iter().map(|record| record.record_id).collect();
    violations.extend(unexpected(evidence));
    violations.extend(copies(evidence));
    violations.extend(order_violations(evidence, &known));
    violations
}

/// Returns the acknowledged records that must not be lost. A record written with acks=1 may be lost
/// in a power cut.
fn acknowledged<'a>(evidence: &'a Evidence<'_>) -> Vec<Acknowledged<'a>> {
    let is_loss = |event: &Event| matches!(event, Event::UnsyncedLost(_));
    let last_loss = evidence.events.iter().rposition(|timed| is_loss(&timed.event));
    let is_still_guaranteed =
        |(at, record_id): (usize, RecordId)| match evidence.guarantees.get(&record_id.writer) {
            Some(Guarantee::UntilPowerCut) => last_loss.is_none_or(|loss| at > loss),
            Some(Guarantee::Once | Guarantee::AtLeastOnce) => true,
            None => false,
        };
    let events = evidence.events.iter().enumerate();
    let records = events.filter_map(|(at, timed)| match &timed.event {
        Event::Acknowledged { record_id, partition, offset }
            if is_still_guaranteed((at, *record_id)) =>
        {
            Some(Acknowledged { record_id: *record_id, partition, offset: *offset })
        }
        _ => None,
    });
    records.collect()
}

fn is_in_log(record: &Acknowledged<'_>, content: &Content) -> bool {
    match record.offset {
        Some(offset) => content.records.get(&offset) == Some(&Some(record.record_id)),
        None => content.records.values().any(|record_id| *record_id == Some(record.record_id)),
    }
}

/// Returns whether a compacted topic has the record, or a later one with the same key.
fn is_covered(record: &Acknowledged<'_>, content: &Content) -> bool {
    let later = content.records.range(record.offset.unwrap_or(Offset::ZERO)..);
    later
        .filter_map(|(_, record_id)| *record_id)
        .any(|record_id| record_id.key() == record.record_id.key())
}

fn unexpected(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        for (offset, record_id) in &content.records {
            if record_id
                .is_none_or(|record_id| !evidence.guarantees.contains_key(&record_id.writer))
            {
                let found = format!("{partition}@{offset} has a record that no writer has sent");
                violations.push(Violation { guarantee: "the log has no unknown records", found });
            }
        }
    }
    violations
}

fn copies(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut seen = BTreeMap::new();
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        for (offset, record_id) in &content.records {
            let Some(record_id) = record_id else { continue };
            let position = (partition, *offset);
            if let Some((other, at)) = seen.insert(*record_id, position)
                && evidence.guarantees.get(&record_id.writer) == Some(&Guarantee::Once)
            {
                let found = format!("{record_id} is at {other}@{at} and at {partition}@{offset}");
                violations.push(Violation { guarantee: "idempotence prevents duplicates", found });
            }
        }
    }
    violations
}

/// Finds acknowledged records that are not in send order. If a retry without idempotence duplicated
/// a record, its first copy counts.
fn order_violations(evidence: &Evidence<'_>, acknowledged: &BTreeSet<RecordId>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        let mut last: BTreeMap<u32, u32> = BTreeMap::new();
        let mut seen = BTreeSet::new();
        for (offset, record_id) in &content.records {
            let Some(record_id) = record_id.filter(|record_id| acknowledged.contains(record_id))
            else {
                continue;
            };
            if !seen.insert(record_id) {
                continue;
            }
            let last = last.entry(record_id.writer).or_insert(record_id.number);
            if record_id.number < *last {
                let found =
                    format!("{record_id} at {partition}@{offset} comes after number {last}");
                violations
                    .push(Violation { guarantee: "records are in the order of sending", found });
            }
            *last = record_id.number.max(*last);
        }
    }
    violations
}
