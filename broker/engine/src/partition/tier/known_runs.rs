//! The runs that a leader knows, from its own uploads and from the pages of listings.

use std::ops::Range;

use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::remote::{Run, Span};

use super::Tier;

/// A [`Run`] without its span, which the remote log has. A broker may know a million of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::partition) struct KnownRun {
    pub(in crate::partition) first: Offset,
    pub(in crate::partition) end: Offset,
    pub(in crate::partition) youngest: TimestampMs,
    pub(in crate::partition) bytes: u32,
    pub(in crate::partition) last_epoch: LeaderEpoch,
}

/// Something that a reader needs from the history, before the listing is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seek {
    /// The run with this offset.
    Offset(Offset),
    /// The runs on both sides of the end of this leader epoch.
    EndOfEpoch(LeaderEpoch),
}

impl Tier {
    /// Returns the known run with this offset.
    pub fn find(&self, offset: Offset) -> Option<Run> {
        self.position_of(offset).map(|at| self.run_at(at))
    }

    /// Returns the offsets around this one that no known run has, within their span. `None` if a run has it, or no span does.
    pub fn gap_at(&self, offset: Offset) -> Option<Span> {
        let span = self.log.spans.get(self.log.spans.partition_point(|span| span.end <= offset))?;
        if offset < span.first.max(self.log.start) || self.position_of(offset).is_some() {
            return None;
        }
        let unknown = self.unknown_before(self.runs.partition_point(|run| run.first <= offset));
        Some(Span {
            id: span.id,
            first: unknown.start.max(span.first),
            end: unknown.end.min(span.end),
        })
    }

    /// Returns the offsets at which the runs that a reader needs may begin, or `None` if they are known.
    pub fn search_range(&self, seek: Seek) -> Option<Range<Offset>> {
        match seek {
            Seek::Offset(offset) => self.gap_at(offset).map(|gap| gap.first..offset.next()),
            Seek::EndOfEpoch(epoch) => {
                let later = self.runs.partition_point(|run| run.last_epoch <= epoch);
                Some(self.unknown_before(later)).filter(|unknown| !unknown.is_empty())
            }
        }
    }

    /// Returns the position in `runs` of the run with this offset. If two have it, the later one is the repair of the other.
    pub(in crate::partition) fn position_of(&self, offset: Offset) -> Option<usize> {
        let at = self.runs.partition_point(|run| run.first <= offset).checked_sub(1)?;
        (offset < self.runs[at].end).then_some(at)
    }

    pub(in crate::partition) fn run_at(&self, at: usize) -> Run {
        let KnownRun { first, end, youngest, bytes, last_epoch } = self.runs[at];
        // Only runs that count are known, so one of the spans has it.
        let span = self.log.spans[self.log.spans.partition_point(|span| span.end < end)].id;
        Run { span, first, end, last_epoch, youngest, bytes: bytes.into() }
    }

    /// Returns the offsets between the run at this position and the one before it.
    pub(in crate::partition) fn unknown_before(&self, at: usize) -> Range<Offset> {
        let first = at.checked_sub(1).map_or(self.log.start, |before| self.runs[before].end);
        first..self.runs.get(at).map_or(self.log.end(), |run| run.first)
    }

    /// Adds the runs that count. Each replaces a known one with the same first offset.
    pub(super) fn add_runs(&mut self, runs: impl IntoIterator<Item = Run>) {
        let mut new = Vec::new();
        for run in runs.into_iter().filter(|run| self.log.contains(run)) {
            let Run { first, end, last_epoch, youngest, .. } = run;
            // No broker writes a run of 4 GiB.
            let Ok(bytes) = u32::try_from(run.bytes) else { continue };
            if self.find(first) != Some(run) {
                new.push(KnownRun { first, end, youngest, bytes, last_epoch });
            }
        }
        let Some(lowest) = new.iter().map(|run| run.first).min() else { return };
        // Pages mostly arrive in order, so few known runs come after the new ones.
        new.extend(self.runs.drain(self.runs.partition_point(|run| run.first < lowest)..));
        // The sort is stable, so a new run comes before the known one that it replaces.
        new.sort_by_key(|run| run.first);
        if self.runs.capacity() < self.runs.len() + new.len() {
            // Doubling the capacity could waste tens of megabytes.
            self.runs.reserve_exact(new.len() + self.runs.len() / 8);
        }
        for run in new {
            // Repairs may overlap the runs that they replace. Searches need both bounds to ascend.
            if self.runs.back().is_none_or(|last| last.first < run.first && last.end <= run.end) {
                self.runs.push_back(run);
            }
        }
    }
}
