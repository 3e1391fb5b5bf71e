//! A remote log: the metadata of an uploaded partition. It grows with each leader that uploads, not with each object.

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
}

/// Consecutive runs that one leader has uploaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
}

impl RemoteUpdate {
    /// Returns an update that only moves the log start.
    pub fn start_at(start: Offset) -> Self {
        Self { start, span: None }
    }
}

impl RemoteLog {
    /// Returns the offset at which the next upload begins.
    pub fn end(&self) -> Offset {
        self.spans.last().map_or(self.start, |last| last.end)
    }

    /// Returns whether a run counts.
    pub fn contains(&self, run: &Run) -> bool {
        let span = self.spans.get(self.spans.partition_point(|span| span.end < run.end));
        run.end > self.start && span.is_some_and(|it| it.id == run.span && it.first <= run.first)
    }

    /// Returns the part of a leader's proposal that moves the log forward. A late or repeated one thus does no harm.
    pub fn admit(&self, proposal: RemoteUpdate) -> RemoteUpdate {
        let start = proposal.start.max(self.start);
        let follows = |span: &Span| match self.spans.last() {
            Some(last) if last.id == span.id => last.first == span.first && last.end < span.end,
            Some(last) => last.end <= span.first,
            None => true,
        };
        let span = proposal.span.filter(|(it, _)| it.end > start.max(it.first) && follows(it));
        RemoteUpdate { start, span }
    }

    /// Applies an update that was [admitted](Self::admit).
    pub fn apply(&mut self, update: &RemoteUpdate) {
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
        let start = self.start;
        let with = |span: &Span| RemoteUpdate { start, span: Some((*span, self.last_epoch)) };
        let bare = self.spans.is_empty().then_some(RemoteUpdate { start, span: None });
        self.spans.iter().map(with).chain(bare).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn propose(log: &mut RemoteLog, start: i64, (number, first, end): (u64, i64, i64)) {
        let id = SpanId { epoch: LeaderEpoch(1), number };
        let span = Span { id, first: Offset(first), end: Offset(end) };
        let update = log.admit(RemoteUpdate { start: Offset(start), span: Some((span, id.epoch)) });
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
}
