//! Counts a window's records by state, to diagnose a queue that does not advance.

use std::sync::Arc;

use super::{ALL, RANGES_MAX, Slot, Window};

/// The unfinished records of a window, by the reason why they are not delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// The first unfinished record.
    pub start: i64,
    /// The number of its deliveries.
    pub deliveries: i16,
    /// The member that holds it.
    pub holder: Option<Arc<str>>,
    /// The records that members hold.
    pub held: i64,
    /// The records that are being written to the dead-letter topic.
    pub archiving: i64,
    /// The records that wait for the end of a backoff or a delay.
    pub waiting: i64,
    /// The records that wait for an earlier one with their key.
    pub blocked: i64,
    /// The limit that keeps the window from reading more records.
    pub limit: Option<String>,
}

impl Window {
    /// Counts the records.
    pub fn counts(&self) -> RecordCounts {
        let (waiting, blocked) = self.waiting.as_ref().map_or((0, 0), |waiting| waiting.count());
        let mut counts = RecordCounts {
            start: self.start,
            waiting,
            blocked,
            limit: self.limit(),
            ..RecordCounts::default()
        };
        for (range, slot) in self.slots.within(ALL) {
            match slot {
                Slot::Held(..) => counts.held += range.end - range.start,
                Slot::Archiving(..) => counts.archiving += range.end - range.start,
                Slot::Backoff(..) => counts.waiting += range.end - range.start,
                _ => {}
            }
        }
        (counts.deliveries, counts.holder) = match self.slots.get(self.start) {
            Some(Slot::Held(count, holder, _)) => (*count, Some(Arc::clone(holder))),
            slot => (slot.map_or(0, |slot| slot.stored().0), None),
        };
        counts
    }

    /// Returns whether this member holds a record.
    pub fn is_held_by(&self, member: &str) -> bool {
        self.locks(ALL)
            .any(|(_, slot)| matches!(slot, Slot::Held(_, holder, ..) if **holder == *member))
    }

    fn limit(&self) -> Option<String> {
        let locks = self.settings.locks_max;
        let tracked = self.settings.waiting_max;
        Some(match &self.waiting {
            _ if self.held >= locks => format!("The group has reached share.partition.max.record.locks={locks}."),
            Some(waiting) if waiting.len() >= tracked => {
                format!("The group has reached share.partition.max.waiting.records={tracked}, and reads no further.")
            }
            _ if self.is_memory_limited => "The group's user has used up its part of client.memory.max.bytes, so the group reads no further.".into(),
            _ if !self.has_capacity() => format!("The unfinished records form {RANGES_MAX} separate ranges, which is the limit, so the group reads no further."),
            _ => return None,
        })
    }
}
