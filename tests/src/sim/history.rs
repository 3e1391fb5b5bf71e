//! The history: what clients sent and received, in order.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::ids::{Offset, TopicPartition};
use tokio::time::Instant;

/// Identifies a record by its writer and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordId {
    /// The id of the writer.
    pub writer: u32,
    /// The number of the record, counted from 0 in send order.
    pub number: u32,
}

/// The number of different keys that each writer uses.
const KEYS: u32 = 10;

impl RecordId {
    /// Returns the key of the record.
    pub(super) fn key(self) -> u32 {
        self.number % KEYS
    }

    /// Returns the value of a record with this record id, followed by `padding` bytes.
    pub(super) fn to_value(self, padding: usize) -> Vec<u8> {
        let mut value = format!("{self}|").into_bytes();
        value.resize(value.len() + padding, b'.');
        value
    }

    /// Parses the record id in a record's value.
    pub(super) fn of(value: &[u8]) -> Option<Self> {
        let (text, _) = std::str::from_utf8(value).ok()?.split_once('|')?;
        let (writer, number) = text.split_once('.')?;
        Some(Self { writer: writer.parse().ok()?, number: number.parse().ok()? })
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.writer, self.number)
    }
}

/// An event of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// A record was handed to a producer.
    Sent(RecordId),
    /// The broker acknowledged a record.
    Acknowledged {
        /// The record.
        record_id: RecordId,
        /// Its partition.
        partition: TopicPartition,
        /// Its offset, if the broker returned one.
        offset: Option<Offset>,
    },
    /// The producer gave up on a record, which may be in the log nevertheless.
    SendFailed {
        /// The record.
        record_id: RecordId,
        /// The error.
        reason: String,
    },
    /// A reader received a record.
    Read {
        /// The reader.
        reader: u32,
        /// The partition.
        partition: TopicPartition,
        /// The offset of the record.
        offset: Offset,
        /// The record id in its value, if there is one.
        record_id: Option<RecordId>,
    },
    /// A member of a group has a new assignment.
    Assigned {
        /// The member.
        member: u32,
        /// The generation of the group, or the epoch of the member.
        generation: i32,
        /// All partitions that the member owns now.
        partitions: Vec<TopicPartition>,
    },
    /// A member sends an offset commit.
    CommitSent {
        /// The member.
        member: u32,
        /// The generation or member epoch in the request.
        generation: i32,
        /// The next offset to read in each partition.
        offsets: BTreeMap<TopicPartition, Offset>,
    },
    /// A member received the response to its last [`Event::CommitSent`].
    Committed {
        /// The member.
        member: u32,
        /// The error, if the commit was refused or got no response.
        refused: Option<String>,
    },
    /// The broker returned the committed offsets of a group.
    OffsetsFetched {
        /// The group.
        group: &'static str,
        /// The time of the request.
        requested_at: Duration,
        /// The next offset to read in each partition.
        offsets: BTreeMap<TopicPartition, Offset>,
    },
    /// The cluster with this name may have lost unsynced records at this point, such as those that
    /// were acknowledged with `acks=1`.
    UnsyncedLost(&'static str),
    /// Some connections deliver nothing for this long. A request may then arrive after its own
    /// retry.
    Stalled(Duration),
    /// A fault occurred, or something else happened that explains the run.
    Note(String),
    /// A client or a check found a violation during the run.
    Violation(String),
}

/// An event and its time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Timed {
    /// The virtual time since the run began.
    pub at: Duration,
    /// The event.
    pub event: Event,
}

impl fmt::Display for Timed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>10.3} {:?}", self.at.as_secs_f64(), self.event)
    }
}

/// The events of a run. Clones share one history.
#[derive(Clone, Debug)]
pub(super) struct History {
    began: Instant,
    events: Arc<Mutex<Vec<Timed>>>,
    has_violation: Arc<AtomicBool>,
}

impl History {
    /// Creates an empty history. The run begins now.
    pub(super) fn begin() -> Self {
        let began = Instant::now();
        super::log::begin(began);
        Self { began, events: Arc::default(), has_violation: Arc::default() }
    }

    /// Returns the virtual time since the run began.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Returns whether a violation has been recorded.
    pub(super) fn has_violation(&self) -> bool {
        self.has_violation.load(Ordering::Relaxed)
    }

    pub(super) fn log_event(&self, event: Event) {
        if matches!(event, Event::Violation(_)) {
            self.has_violation.store(true, Ordering::Relaxed);
        }
        self.events.lock().push(Timed { at: self.now(), event });
    }

    /// Returns the number of times that an event has occurred.
    pub(super) fn count(&self, event: &Event) -> usize {
        self.events.lock().iter().filter(|timed| timed.event == *event).count()
    }

    /// Returns all events so far.
    pub(super) fn events(&self) -> Vec<Timed> {
        self.events.lock().clone()
    }
}

/// Returns a hash of the events. Two runs have the same hash only if they are identical.
pub(super) fn trace(events: &[Timed]) -> u64 {
    let mut hasher = DefaultHasher::new();
    events.hash(&mut hasher);
    hasher.finish()
}
