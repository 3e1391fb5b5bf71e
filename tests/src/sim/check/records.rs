//! Records: no acknowledged record is lost, duplicated, or out of order.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{Offset, TopicPartition};

use super::{Content, Evidence, Violation, is_compacted};
use crate::sim::history::{Event, Mark};
use crate::sim::plan::Promise;

/// A record that the broker has acknowledged.
struct Acknowledged<'a> {
    mark: Mark,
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
            is_there(record, content)
        };
        if !found {
            let Acknowledged { mark, partition, offset } = record;
            let offset = offset.map_or_else(|| "?".into(), |offset| offset.to_string());
            let found = format!("{mark} at {partition}@{offset} is missing");
            violations.push(Violation { promise: "no acknowledged record is lost", found });
        }
    }
    let known: BTreeSet<Mark> = acknowledged.iter().map(|record| record.mark).collect();
    violations.extend(unexpected(evidence));
    violations.extend(copies(evidence));
    violations.extend(disorder(evidence, &known));
    violations
}

/// Returns the acknowledged records that must not be lost. A record written with acks=1 may be lost
/// in a power cut.
fn acknowledged<'a>(evidence: &'a Evidence<'_>) -> Vec<Acknowledged<'a>> {
    let is_loss = |event: &Event| matches!(event, Event::UnsyncedLost(_));
    let last_loss = evidence.events.iter().rposition(|timed| is_loss(&timed.event));
    let still_counts = |(at, mark): (usize, Mark)| match evidence.promises.get(&mark.writer) {
        Some(Promise::UntilPowerCut) => last_loss.is_none_or(|loss| at > loss),
        Some(Promise::Once | Promise::AtLeastOnce) => true,
        None => false,
    };
    let events = evidence.events.iter().enumerate();
    let records = events.filter_map(|(at, timed)| match &timed.event {
        Event::Acknowledged { mark, partition, offset } if still_counts((at, *mark)) => {
            Some(Acknowledged { mark: *mark, partition, offset: *offset })
        }
        _ => None,
    });
    records.collect()
}

fn is_there(record: &Acknowledged<'_>, content: &Content) -> bool {
    match record.offset {
        Some(offset) => content.records.get(&offset) == Some(&Some(record.mark)),
        None => content.records.values().any(|mark| *mark == Some(record.mark)),
    }
}

/// Returns whether a compacted topic has the record, or a later one with the same key.
fn is_covered(record: &Acknowledged<'_>, content: &Content) -> bool {
    let later = content.records.range(record.offset.unwrap_or(Offset::ZERO)..);
    later.filter_map(|(_, mark)| *mark).any(|mark| mark.key() == record.mark.key())
}

fn unexpected(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        for (offset, mark) in &content.records {
            if mark.is_none_or(|mark| !evidence.promises.contains_key(&mark.writer)) {
                let found = format!("{partition}@{offset} has a record that no writer has sent");
                violations.push(Violation { promise: "the log has no unknown records", found });
            }
        }
    }
    violations
}

fn copies(evidence: &Evidence<'_>) -> Vec<Violation> {
    let mut seen = BTreeMap::new();
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        for (offset, mark) in &content.records {
            let Some(mark) = mark else { continue };
            let place = (partition, *offset);
            if let Some((other, at)) = seen.insert(*mark, place)
                && evidence.promises.get(&mark.writer) == Some(&Promise::Once)
            {
                let found = format!("{mark} is at {other}@{at} and at {partition}@{offset}");
                violations.push(Violation { promise: "idempotence prevents duplicates", found });
            }
        }
    }
    violations
}

/// Finds acknowledged records that are not in send order. If a retry without idempotence duplicated
/// a record, its first copy counts.
fn disorder(evidence: &Evidence<'_>, acknowledged: &BTreeSet<Mark>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (partition, content) in &evidence.logs {
        let mut last: BTreeMap<u32, u32> = BTreeMap::new();
        let mut seen = BTreeSet::new();
        for (offset, mark) in &content.records {
            let Some(mark) = mark.filter(|mark| acknowledged.contains(mark)) else { continue };
            if !seen.insert(mark) {
                continue;
            }
            let last = last.entry(mark.writer).or_insert(mark.number);
            if mark.number < *last {
                let found = format!("{mark} at {partition}@{offset} comes after number {last}");
                violations
                    .push(Violation { promise: "records are in the order of sending", found });
            }
            *last = mark.number.max(*last);
        }
    }
    violations
}
