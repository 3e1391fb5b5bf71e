//! A search with the filter flags: where it stops, and why it has found nothing.

use client::cluster::Cluster;
use client::consumer::Record;
use client::filter::{Explanation, Filter, TimeRange};
use client::wording::list;
use protocol::ids::TopicPartition;

use super::remaining::Ends;
use crate::args::OffsetRange;
use crate::clock;
use crate::failure::Failure;
use crate::filter::FilterArgs;
use crate::terminal::print_note;

/// The state of a search in some partitions.
pub(super) struct Search<'a> {
    args: &'a FilterArgs,
    range: Option<OffsetRange>,
    cluster: &'a Cluster,
    partitions: &'a [TopicPartition],
    filter: Filter,
    /// `None` once there is nothing to explain.
    explanation: Option<Explanation>,
    has_rejected: bool,
    /// True if a record has failed only the flags that [`Filter`] does not know.
    has_failed_patterns: bool,
}

impl<'a> Search<'a> {
    /// `range` is the argument of `--offset`.
    pub(super) fn new(
        args: &'a FilterArgs,
        range: Option<OffsetRange>,
        cluster: &'a Cluster,
        partitions: &'a [TopicPartition],
    ) -> Result<Self, Failure> {
        if let Some((from, to)) = args.from.zip(args.to).filter(|(from, to)| from >= to) {
            let reason = format!("--from is {}, and --to {}", clock::shown(from), clock::shown(to));
            return Err(Failure::usage("the time range must begin before its end").because(reason));
        }
        let has_times = range.is_some_and(|range| range.times() != TimeRange::default());
        Ok(Self {
            args,
            range,
            cluster,
            partitions,
            filter: args.filter(),
            explanation: (args.is_given() || has_times).then(Explanation::default),
            has_rejected: false,
            has_failed_patterns: false,
        })
    }

    /// Moves the ends back to where the time range is over, unless `--offset` has an end.
    pub(super) async fn limit(&self, ends: &mut Ends) {
        if self.range.is_some_and(|range| range.stop.is_some()) {
            return;
        }
        let partitions = Vec::from_iter(ends.keys().cloned());
        let mut is_limited = false;
        for (partition, stop) in self.filter.times.stops(self.cluster, &partitions).await {
            if let Some(end) = ends.get_mut(&partition).filter(|end| stop < **end) {
                *end = stop;
                is_limited = true;
            }
        }
        if is_limited {
            print_note(format!("note: {}; `-o :end` reads to the end", TimeRange::STOPPED_EARLY));
        }
    }

    /// Returns whether a record matches all flags.
    pub(super) fn matches(&mut self, record: &Record) -> bool {
        let passes_filter = match &mut self.explanation {
            Some(explanation) => explanation.matches(&self.filter, record),
            None => self.filter.matches(record),
        };
        if passes_filter && self.args.matches_patterns(record) {
            self.explanation = None;
            return true;
        }
        self.has_rejected = true;
        self.has_failed_patterns |= passes_filter;
        false
    }

    /// Returns whether records have been read, none has matched, and the user has not been told.
    pub(super) fn is_unexplained(&self) -> bool {
        self.has_rejected && self.explanation.is_some()
    }

    /// Says why no record has matched, if that is so, and only once.
    pub(super) async fn explain(&mut self) {
        let Some(explanation) = self.explanation.take() else { return };
        let mut filter = self.filter.clone();
        if let Some(range) = self.range.filter(|_| filter.times == TimeRange::default()) {
            filter.times = range.times();
        }
        let mut text = explanation.text(&filter, self.cluster, self.partitions, clock::shown).await;
        if self.has_failed_patterns {
            let flags = list(self.args.pattern_flags(), "and");
            text += &format!(", and none that the other filters accept matches {flags}");
        }
        print_note(format!("no match: {text}"));
    }
}
