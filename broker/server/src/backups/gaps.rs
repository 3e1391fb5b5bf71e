//! Gaps: records that the metadata places in the store, but whose runs a listing lacks.
//!
//! A gap counts only if the metadata has its records both before the listing and after it. A later run may have missed the listing, and
//! another sweep may have deleted an earlier one.

use std::collections::BTreeMap;

use engine::metadata::{Image, Remote};
use protocol::ids::{Offset, PartitionIndex, TopicId};
use storage::remote::{RunName, Span};
use tracing::error;

use crate::Broker;

/// The number of gaps that one sweep names in the log.
const LOGGED_MAX: usize = 20;

/// Consecutive missing runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Gap {
    partition: (TopicId, PartitionIndex),
    /// The missing part of a span.
    part: Span,
}

impl Gap {
    /// Returns the part that later metadata still has.
    fn within(self, after: &Remote) -> Option<Self> {
        let log = after.log(self.partition)?;
        let part = Span { first: self.part.first.max(log.start), ..self.part };
        let counts = part.first < part.end && log.spans.iter().any(|span| span.id == part.id);
        counts.then_some(Self { part, ..self })
    }
}

/// Compares a listing with metadata from before it.
pub(super) fn find(before: &Remote, listed: &[RunName]) -> Vec<Gap> {
    let counted = listed.iter().filter(|name| before.contains(name));
    let ends: BTreeMap<_, Offset> =
        counted.map(|name| ((name.partition, name.run.first), name.run.end)).collect();
    let mut gaps = Vec::new();
    for (&partition, log) in before.logs() {
        for span in log.spans.iter() {
            let runs = ends.range((partition, span.first)..(partition, span.end));
            let runs = runs.map(|((_, first), end)| (*first, *end));
            let mut covered = span.first.max(log.start);
            for (first, end) in runs.chain([(span.end, span.end)]) {
                if covered < first {
                    gaps.push(Gap {
                        partition,
                        part: Span { first: covered, end: first, ..*span },
                    });
                }
                covered = covered.max(end);
            }
        }
    }
    gaps
}

/// Counts and logs the gaps whose records an image from after the listing still has.
pub(super) fn report(broker: &Broker, gaps: &[Gap], after: &Image) {
    let gaps = Vec::from_iter(gaps.iter().filter_map(|gap| gap.within(after.remote())));
    broker.metrics.totals.remote_missing_runs.add(gaps.len() as u64);
    for &Gap { partition: (id, index), part } in gaps.iter().take(LOGGED_MAX) {
        let topic = after.topics().by_id(id).map_or("(deleted)", |topic| topic.name.as_str());
        let (partition, prefix) = (format!("{topic}-{index}"), RunName::prefix((id, index)));
        error!(
            %partition, from = %part.first, to = %part.end, %prefix, gaps = gaps.len(),
            "runs are missing in the object store, so backups lack their records. Check the bucket's lifecycle rules, and put the \
             objects back; `sapwood topic trim` gives the records up"
        );
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::RemoteLogRecord;
    use protocol::ids::{LeaderEpoch, TimestampMs};
    use storage::remote::{RemoteUpdate, Run, SpanId};
    use uuid::Uuid;

    use super::*;

    const PARTITION: (TopicId, PartitionIndex) = (TopicId(Uuid::from_u128(7)), PartitionIndex(0));
    const SPAN: SpanId = SpanId { epoch: LeaderEpoch(0), number: 1 };

    fn image(start: i64, end: i64) -> Image {
        let span = Some((Span { id: SPAN, first: Offset(0), end: Offset(end) }, SPAN.epoch));
        let update = Some(RemoteUpdate { span, ..RemoteUpdate::start_at(Offset(start)) });
        let (topic_id, partition) = PARTITION;
        Image::default().apply(&[RemoteLogRecord { topic_id, partition, update }.into()])
    }

    fn run((number, first): (u64, i64)) -> RunName {
        let run = Run {
            span: SpanId { number, ..SPAN },
            first: Offset(first),
            end: Offset(first + 10),
            last_epoch: SPAN.epoch,
            youngest: TimestampMs(0),
            bytes: 100,
        };
        RunName { partition: PARTITION, run }
    }

    #[test]
    fn a_run_is_missing_only_if_it_counts_before_and_after_the_listing() {
        let gaps = find(image(15, 50).remote(), &[(1, 30), (2, 20), (1, 10)].map(run));
        let left = |after: Image| {
            let left = gaps.iter().filter_map(|gap| gap.within(after.remote()));
            Vec::from_iter(left.map(|gap| (gap.part.first.get(), gap.part.end.get())))
        };
        assert_eq!(left(image(15, 90)), [(20, 30), (40, 50)]);
        assert_eq!(left(image(45, 90)), [(45, 50)]);
        assert!(left(Image::default()).is_empty());
    }
}
