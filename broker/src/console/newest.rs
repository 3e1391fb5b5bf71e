//! Reads the newest records of a topic like a consumer, and formats them for display.

use std::collections::BTreeMap;
use std::fmt;
use std::io;

use bytes::Bytes;
use cli::coordinator_topics::CoordinatorTopic;
use protocol::batch::{self, Record};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName};
use serde::Serialize;

use crate::node::Broker;
use crate::node::hosted::{Hosted, HostedTopic};
use crate::partition::{Fetch, Isolation, PartitionRequest, Reader};

/// The number of bytes to read from a partition at a time.
const READ_BYTES: usize = 1 << 20;
/// The maximum uncompressed size of a batch. Larger batches are left out.
const UNPACKED_BYTES: usize = 16 << 20;
/// The maximum number of characters of a key or value that are shown.
const SHOWN_CHARS: usize = 2000;
/// The maximum number of bytes of binary data that are shown.
const SHOWN_BYTES: usize = 64;

/// A record, formatted for display.
#[derive(Clone, Debug, Serialize)]
pub(super) struct DisplayRecord {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) time: String,
    pub(super) key: Option<String>,
    pub(super) value: Option<String>,
    pub(super) headers: Vec<(String, Option<String>)>,
    /// The size of the key and value.
    pub(super) bytes: usize,
}

/// The end offsets up to which partitions have been shown. The browser sends them back as `0:12,3:40` when it reconnects.
#[derive(Clone, Debug, Default)]
pub(super) struct Positions(BTreeMap<PartitionIndex, Offset>);

impl Positions {
    /// Returns the current end offset of every partition.
    pub(super) fn ends(topic: &HostedTopic) -> Self {
        let hosted = topic.partitions.iter().flatten();
        Self(hosted.filter_map(|each| Some((each.id.partition, bounds(each)?.1))).collect())
    }

    /// Rewinds to the positions that a browser has seen. Invalid ones are ignored.
    pub(super) fn go_back(&mut self, seen: &str) {
        for (partition, offset) in seen.split(',').filter_map(|one| one.split_once(':')) {
            if let (Ok(partition), Ok(offset @ 0..)) = (partition.parse(), offset.parse())
                && let Some(position) = self.0.get_mut(&PartitionIndex(partition))
            {
                *position = Offset(offset).min(*position);
            }
        }
    }
}

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (partition, offset)) in self.0.iter().enumerate() {
            let comma = if at > 0 { "," } else { "" };
            write!(f, "{comma}{partition}:{offset}")?;
        }
        Ok(())
    }
}

/// Returns the newest records before `ends`, newest first. Reads from disk.
pub(super) fn newest(topic: &HostedTopic, ends: &Positions, count: usize) -> Vec<DisplayRecord> {
    let mut all = Vec::new();
    for hosted in topic.partitions.iter().flatten() {
        let Some(end) = ends.0.get(&hosted.id.partition) else { continue };
        match newest_of(hosted, *end, count) {
            Ok(records) => all.extend(records),
            Err(error) => {
                tracing::debug!(partition = %hosted.id, %error, "cannot show the newest records")
            }
        }
    }
    all.sort_by_key(|shown| std::cmp::Reverse((shown.timestamp, shown.offset, shown.partition)));
    all.truncate(count);
    all
}

/// Returns the records since `positions`, and advances the positions. If there are more than `count`, it returns the newest of each
/// partition. The second value is the number of skipped records. Reads from disk.
pub(super) fn since(
    broker: &Broker,
    topic: &TopicName,
    positions: &mut Positions,
    count: usize,
) -> (Vec<DisplayRecord>, i64) {
    let topics = broker.partitions.registry.topics();
    let Some(topic) = topics.by_name(topic) else { return (Vec::new(), 0) };
    let (mut all, mut passed_over) = (Vec::new(), 0);
    let share = (count / topic.partitions.len().max(1)).max(1);
    for hosted in topic.partitions.iter().flatten() {
        let Some((start, end)) = bounds(hosted) else { continue };
        let position = positions.0.entry(hosted.id.partition).or_insert(start);
        if *position >= end {
            // A recovery may have truncated the log.
            *position = end;
            continue;
        }
        let from = Offset(end.get() - share as i64).max(*position).max(start);
        let records = read(hosted, from, end).map(|(records, _)| records).unwrap_or_default();
        passed_over += end.get() - position.get() - records.len() as i64;
        all.extend(records);
        *position = end;
    }
    all.sort_by_key(|shown| (shown.timestamp, shown.offset, shown.partition));
    (all, passed_over.max(0))
}

/// Returns the log start offset, and the last stable offset.
fn bounds(hosted: &Hosted) -> Option<(Offset, Offset)> {
    let offsets = hosted.lock().ok()?.offsets();
    Some((offsets.start, offsets.last_stable))
}

fn newest_of(hosted: &Hosted, end: Offset, count: usize) -> io::Result<Vec<DisplayRecord>> {
    let Some((start, _)) = bounds(hosted) else { return Ok(Vec::new()) };
    let mut back = count as i64;
    loop {
        let from = Offset(end.get() - back).max(start);
        let (records, next) = read(hosted, from, end)?;
        // If the records are too large to be read at once, try fewer.
        if next >= end || back <= 1 {
            return Ok(records);
        }
        back = (back / 4).max(1);
    }
}

/// Makes at most two reads, starting at `from`, and returns the records and the offset after them. One read is not enough: it stops at the
/// end of a segment, and the newest records may be in the next one.
fn read(hosted: &Hosted, from: Offset, end: Offset) -> io::Result<(Vec<DisplayRecord>, Offset)> {
    let (mut records, next) = read_once(hosted, from, end)?;
    if next >= end {
        return Ok((records, next));
    }
    let (more, next) = read_once(hosted, next, end)?;
    records.extend(more);
    Ok((records, next))
}

fn read_once(
    hosted: &Hosted,
    from: Offset,
    end: Offset,
) -> io::Result<(Vec<DisplayRecord>, Offset)> {
    let wanted = PartitionRequest {
        from,
        bytes_max: READ_BYTES,
        leader_epoch: LeaderEpoch::NONE,
        last_fetched_epoch: LeaderEpoch::NONE,
        synced: Offset::ZERO,
        start: None,
        start_on_disk: None,
    };
    let fetch = Fetch {
        wanted,
        at_least_one: true,
        reader: Reader::Consumer(Isolation::ReadCommitted),
        followers_serve: false,
    };
    let refused = |code: protocol::ErrorCode| io::Error::other(code.to_string());
    let fetched = hosted.lock().map_err(refused)?.fetch(&fetch).map_err(refused)?;
    let Some(plan) = fetched.plan else { return Ok((Vec::new(), end)) };
    let coordinators = CoordinatorTopic::named(&hosted.id.topic);
    let index = hosted.id.partition.get();
    let (mut shown, mut next) = (Vec::new(), end);
    for batch in batch::batches(Bytes::from(plan.load()?.concat())) {
        let batch = batch.map_err(io::Error::other)?;
        next = batch.header().next_offset();
        if batch.header().is_control() {
            continue;
        }
        let records = batch.records_within(UNPACKED_BYTES).map_err(io::Error::other)?;
        for record in records.flatten().filter(|record| (from..end).contains(&record.offset)) {
            shown.push(match coordinators {
                Some(topic) => as_json(topic, index, &record),
                None => as_text(index, &record),
            });
        }
    }
    Ok((shown, next))
}

fn as_text(partition: i32, record: &Record) -> DisplayRecord {
    DisplayRecord {
        partition,
        offset: record.offset.get(),
        timestamp: record.timestamp.get(),
        time: time(record.timestamp),
        key: record.key.as_deref().map(readable),
        value: record.value.as_deref().map(readable),
        headers: record
            .headers
            .iter()
            .map(|header| (readable(&header.key), header.value.as_deref().map(readable)))
            .collect(),
        bytes: record.key.as_ref().map_or(0, Bytes::len)
            + record.value.as_ref().map_or(0, Bytes::len),
    }
}

/// Formats a record of a coordinator's topic, decoded to JSON.
fn as_json(topic: CoordinatorTopic, partition: i32, record: &Record) -> DisplayRecord {
    let shown = as_text(partition, record);
    let key = record.key.as_deref().unwrap_or_default();
    let Ok(decoded) = topic.decode(key, record.value.as_deref()) else { return shown };
    let decoded = decoded.with_consumer_protocol();
    DisplayRecord {
        key: Some(decoded.key.to_string()),
        value: decoded.value.map(|(_, fields)| fields.to_string()),
        ..shown
    }
}

/// Returns text as it is, and binary data as hexadecimal digits. Both are truncated if they are long.
fn readable(bytes: &[u8]) -> String {
    let is_text = |text: &str| {
        !text.chars().any(|c| c.is_control() && !matches!(c, '\n' | '\r' | '\t' | '\u{1b}'))
    };
    match std::str::from_utf8(bytes) {
        Ok(text) if is_text(text) => {
            let cut: String = text.chars().take(SHOWN_CHARS).collect();
            if cut.len() < text.len() { format!("{cut}…") } else { cut }
        }
        _ => {
            let digits: String =
                bytes.iter().take(SHOWN_BYTES).map(|byte| format!("{byte:02x}")).collect();
            let rest = if bytes.len() > SHOWN_BYTES { "…" } else { "" };
            format!("0x{digits}{rest}")
        }
    }
}

/// Formats a time in UTC, to the millisecond.
pub(super) fn time(at: TimestampMs) -> String {
    match jiff::Timestamp::from_millisecond(at.get()) {
        Ok(time) if at.get() >= 0 => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
        _ => "no time".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_shown_as_text_and_other_bytes_in_hexadecimal() {
        assert_eq!(readable("größer\n".as_bytes()), "größer\n");
        assert_eq!(readable(&[0, 255]), "0x00ff");
        assert_eq!(readable(&[0x80; 65]), format!("0x{}…", "80".repeat(64)));
        assert_eq!(readable("ä".repeat(2001).as_bytes()), format!("{}…", "ä".repeat(2000)));
    }

    #[test]
    fn positions_are_parsed_as_written_and_never_exceed_the_end() {
        let at = |pairs: &[(i32, i64)]| {
            Positions(pairs.iter().map(|(p, o)| (PartitionIndex(*p), Offset(*o))).collect())
        };
        assert_eq!(at(&[(0, 12), (3, 40)]).to_string(), "0:12,3:40");
        let mut now = at(&[(0, 20), (3, 50), (4, 1)]);
        now.go_back("0:12,3:70,4:-5,9:1,x:y,,4");
        assert_eq!(now.to_string(), "0:12,3:50,4:1");
    }

    #[test]
    fn a_time_is_in_utc() {
        assert_eq!(time(TimestampMs(1_700_000_000_123)), "2023-11-14 22:13:20.123");
        assert_eq!(time(TimestampMs(-1)), "no time");
    }
}
