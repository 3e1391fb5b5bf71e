//! Planning the new offsets of a group.

use std::collections::BTreeMap;
use std::path::Path;

use client::admin::{Admin, GroupOffsets, Isolation, OffsetAt, OffsetBounds};
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};

use crate::args::OffsetArg;
use crate::clock;
use crate::failure::Failure;

/// The new position.
#[derive(Debug)]
pub(in crate::commands) enum Target {
    /// The same position in every partition.
    To(OffsetArg),
    /// This many records forward from the current offset, or backward if negative.
    Shift(i64),
    /// A separate offset for each partition.
    Offsets(BTreeMap<TopicPartition, Offset>),
}

/// The new offset for a partition.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::commands) struct Move {
    pub(in crate::commands) partition: TopicPartition,
    /// The current offset, if there is one.
    pub(super) from: Option<Offset>,
    /// The new offset.
    pub(in crate::commands) to: Offset,
    /// The reason why the new offset differs from the requested one, if it does.
    pub(super) note: Option<&'static str>,
}

/// Computes the new offset of each partition. An out-of-range offset is clamped to the partition's
/// start or end, with a note that says so.
pub(in crate::commands) async fn plan(
    admin: &Admin,
    wanted: &[TopicPartition],
    prior: &GroupOffsets,
    target: &Target,
) -> Result<Vec<Move>, Failure> {
    let offset_bounds = admin.offset_bounds(wanted).await?;
    let times = match target {
        Target::To(OffsetArg::Time(time_spec)) => {
            let time = time_spec.timestamp(clock::now());
            clock::print_understood(time);
            let at = OffsetAt::Timestamp(time);
            let wanted = wanted.iter().map(|partition| (partition.clone(), at)).collect();
            admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?
        }
        _ => BTreeMap::new(),
    };
    let mut moves = Vec::with_capacity(wanted.len());
    for partition in wanted {
        let bounds = offset_bounds.get(partition).copied().unwrap_or_default();
        let OffsetBounds { start: Some(start), end: Some(end) } = bounds else {
            return Err(Failure::failed(format!(
                "cannot get the start and end offsets of {partition}"
            ))
            .because("it does not exist, or has no leader at the moment"));
        };
        let from = prior.get(partition).and_then(Option::as_ref).map(|committed| committed.offset);
        let requested = match target {
            // No record has this timestamp or a later one, so move to the end.
            Target::To(OffsetArg::Time(_)) => match times.get(partition) {
                Some(listed) => Some(listed.clone()?.offset.unwrap_or(end)),
                None => None,
            },
            Target::To(begin) => begin.offset(start, end),
            Target::Shift(by) => Some(Offset(from.unwrap_or(start).get().saturating_add(*by))),
            Target::Offsets(offsets) => offsets.get(partition).copied(),
        };
        let Some(requested) = requested else { continue };
        let (to, note) = clamp_offset(requested, start, end);
        moves.push(Move { partition: partition.clone(), from, to, note });
    }
    Ok(moves)
}

fn clamp_offset(requested: Offset, start: Offset, end: Offset) -> (Offset, Option<&'static str>) {
    match requested {
        early if early < start => (start, Some("limited to the start offset")),
        late if late > end => (end, Some("limited to the end offset")),
        in_range => (in_range, None),
    }
}

/// Reads a file with lines of `topic,partition,offset`.
pub(super) fn read_file(path: &Path) -> Result<BTreeMap<TopicPartition, Offset>, Failure> {
    let reading = format!("read {}", path.display());
    let text = std::fs::read_to_string(path).map_err(|error| Failure::other(&reading, &error))?;
    parse(&text).map_err(|line| {
        Failure::usage(format!("{} line {line} is invalid", path.display()))
            .advise("use one topic,partition,offset per line")
    })
}

/// Parses the text of a file. On failure, returns the number of the first invalid line.
fn parse(text: &str) -> Result<BTreeMap<TopicPartition, Offset>, usize> {
    let row = |line: &str| {
        let mut fields = line.split(',').map(|field| field.trim().trim_matches('"'));
        let topic = TopicName::new(fields.next()?).ok()?;
        let partition = PartitionIndex(fields.next()?.parse().ok()?);
        let offset = fields.next()?.parse().ok().filter(|offset| *offset >= 0)?;
        fields.next().is_none().then_some((TopicPartition { topic, partition }, Offset(offset)))
    };
    let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
    lines.map(|(at, line)| row(line).ok_or(at + 1)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offset_files_of_kafka_are_read_and_invalid_lines_are_reported() {
        let offsets = parse("\"logs\",0,5\nlogs, 1, 7\n\n").expect("three fields per line");
        assert_eq!(offsets.values().copied().collect::<Vec<_>>(), [Offset(5), Offset(7)]);
        assert_eq!(parse("logs,0,5\nlogs,x,5"), Err(2));
        assert_eq!(parse("logs,0"), Err(1));
        assert_eq!(parse("logs,0,1,2"), Err(1));
    }

    #[test]
    fn new_offsets_stay_within_the_partition() {
        let start = Offset(5);
        let end = Offset(10);
        assert_eq!(clamp_offset(Offset(3), start, end).0, Offset(5));
        assert_eq!(clamp_offset(Offset(11), start, end).0, Offset(10));
        assert_eq!(clamp_offset(Offset(10), start, end), (Offset(10), None));
    }
}
