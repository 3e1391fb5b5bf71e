//! A remote log: the metadata of an uploaded partition. It grows with each leader that uploads, not with each object.

use std::cmp::Ordering;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, Offset};

use super::{Run, SpanId};

/// The start of an uploaded log, and the runs that count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// The log start offset.
    pub start: Offset,
    /// The leader epoch of the last record in the last span.
    pub last_epoch: LeaderEpoch,
    /// They ascend without overlaps, and each ends after `start`. A gap means that a leader had lost those records.
    pub spans: Arc<[Span]>,
    /// True if its runs are a copy of a compacted log. Clients never read them, and a restore downloads them.
    pub is_compacted: bool,
    /// The generation of the spans, if it is compacted.
    pub generation: Generation,
}

/// A full copy of a compacted log, and the runs that continue it. A later generation replaces all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Generation {
    /// Grows with each full copy.
    pub number: u32,
    /// The size of its runs, including those that the log start has passed since.
    pub bytes: u64,
}

/// Consecutive runs that one leader has uploaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    /// The id, which is part of the name of each run.
    pub id: SpanId,
    /// The first offset of its first run.
    pub first: Offset,
    /// The end of its last run.
    pub end: Offset,
}

/// A change to a [`RemoteLog`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteUpdate {
    /// The new log start offset.
    pub start: Offset,
    /// The new last span, and the leader epoch of its last record. It replaces one with the same id.
    pub span: Option<(Span, LeaderEpoch)>,
    /// The generation that a compacted log has with that span.
    pub generation: Option<Generation>,
}

impl RemoteUpdate {
    /// Returns an update that only moves the log start.
    pub fn start_at(start: Offset) -> Self {
        Self { start, span: None, generation: None }
    }
}

impl RemoteLog {
    /// Returns the offset at which the next upload begins.
    pub fn end(&self) -> Offset {
        self.spans.last().map_or(self.start, |last| last.end)
    }

    /// Returns whether the log may start before its local records.
    pub fn may_have_history(&self) -> bool {
        !self.is_compacted && !self.spans.is_empty()
    }

    /// Returns whether a run counts.
    pub fn contains(&self, run: &Run) -> bool {
        let span = self.spans.get(self.spans.partition_point(|span| span.end < run.end));
        run.end > self.start && span.is_some_and(|it| it.id == run.span && it.first <= run.first)
    }

    /// Returns whether the current leader may still commit a run that it has uploaded. Once this is false, it stays false.
    pub fn may_gain(&self, run: &Run) -> bool {
        match self.is_compacted.then(|| run.span.generation().cmp(&self.generation.number)) {
            None | Some(Ordering::Equal) => self.end() < run.end,
            Some(order) => order.is_gt(),
        }
    }

    /// Returns the part of a leader's proposal that moves the log forward. A late or repeated one thus does no harm.
    pub fn admit(&self, proposal: RemoteUpdate) -> RemoteUpdate {
        let order = self.compare_generation(&proposal);
        let has_records = |span: &Span, start: Offset| span.end > start.max(span.first);
        let is_full_copy = order.is_gt()
            && (self.is_compacted || self.spans.is_empty())
            && proposal.span.is_some_and(|(it, _)| has_records(&it, proposal.start));
        if is_full_copy {
            // After an unclean election, it may begin and end before the runs that it replaces.
            return proposal;
        }
        let start = proposal.start.max(self.start);
        let follows = |span: &Span| match self.spans.last() {
            Some(last) if last.id == span.id => last.first == span.first && last.end < span.end,
            Some(last) => last.end <= span.first,
            None => true,
        };
        let span =
            proposal.span.filter(|(it, _)| order.is_eq() && has_records(it, start) && follows(it));
        RemoteUpdate { start, span, generation: span.and(proposal.generation) }
    }

    /// Applies an update that was [admitted](Self::admit).
    pub fn apply(&mut self, update: &RemoteUpdate) {
        if self.compare_generation(update).is_gt() {
            self.spans = Arc::default();
        }
        if let Some(generation) = update.generation {
            (self.is_compacted, self.generation) = (true, generation);
        }
        let new = update.span.map(|(span, _)| span);
        let is_kept = |old: &Span| old.end > update.start && new.is_none_or(|new| new.id != old.id);
        self.spans = self.spans.iter().copied().filter(is_kept).chain(new).collect();
        self.start = update.start;
        self.last_epoch = match update.span {
            Some((_, epoch)) => epoch,
            None if self.spans.is_empty() => LeaderEpoch::default(),
            None => self.last_epoch,
        };
    }

    /// Returns the updates that create it from an empty one.
    pub fn to_updates(&self) -> Vec<RemoteUpdate> {
        let generation = self.is_compacted.then_some(self.generation);
        let bare = RemoteUpdate { start: self.start, span: None, generation };
        let with = |span: &Span| RemoteUpdate { span: Some((*span, self.last_epoch)), ..bare };
        self.spans.iter().map(with).chain(self.spans.is_empty().then_some(bare)).collect()
    }

    /// Compares the generation of an update with this log's. The lack of one is the earliest.
    fn compare_generation(&self, update: &RemoteUpdate) -> Ordering {
        let own = self.is_compacted.then_some(self.generation.number);
        update.generation.map(|it| it.number).cmp(&own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn propose(log: &mut RemoteLog, start: i64, (number, first, end): (u64, i64, i64)) {
        let id = SpanId { epoch: LeaderEpoch(1), number };
        let span = Span { id, first: Offset(first), end: Offset(end) };
        let span = Some((span, id.epoch));
        let generation = (id.generation() > 0)
            .then(|| Generation { number: id.generation(), bytes: end as u64 });
        let update = log.admit(RemoteUpdate { start: Offset(start), span, generation });
        log.apply(&update);
    }

    fn ranges(log: &RemoteLog) -> Vec<(i64, i64)> {
        log.spans.iter().map(|span| (span.first.get(), span.end.get())).collect()
    }

    #[test]
    fn late_and_overlapping_proposals_change_nothing() {
        let mut log = RemoteLog::default();
        for span in [(1, 0, 10), (1, 0, 20), (1, 0, 10), (2, 10, 30), (3, 20, 40), (1, 0, 50)] {
            propose(&mut log, 0, span);
        }
        propose(&mut log, 0, (4, 50, 30));
        assert_eq!(ranges(&log), [(0, 20), (20, 40)]);
        propose(&mut log, 25, (3, 20, 45));
        propose(&mut log, 5, (1, 0, 20));
        assert_eq!((log.start, ranges(&log)), (Offset(25), vec![(20, 45)]));

        let mut copy = RemoteLog::default();
        log.to_updates().iter().for_each(|update| copy.apply(update));
        assert_eq!(copy, log);
    }

    #[test]
    fn only_a_later_generation_replaces_spans_and_never_those_of_a_history() {
        let (first, second) = (1 << 32, 2 << 32);
        let mut log = RemoteLog::default();
        propose(&mut log, 5, (first, 5, 20));
        propose(&mut log, 5, (first + 1, 20, 30));
        assert_eq!(ranges(&log), [(5, 20), (20, 30)]);
        propose(&mut log, 0, (second, 0, 10));
        let replaced = log.clone();
        for late in [(first + 1, 20, 40), (second, 0, 10), (second + 1, 0, 15), (7, 10, 20)] {
            propose(&mut log, 0, late);
        }
        assert_eq!((&log, log.start, ranges(&log)), (&replaced, Offset(0), vec![(0, 10)]));

        let mut copy = RemoteLog::default();
        log.to_updates().iter().for_each(|update| copy.apply(update));
        assert_eq!(copy, log);

        let mut history = RemoteLog::default();
        propose(&mut history, 0, (7, 0, 10));
        propose(&mut history, 0, (first, 10, 20));
        assert_eq!((history.is_compacted, ranges(&history)), (false, vec![(0, 10)]));
    }
}
