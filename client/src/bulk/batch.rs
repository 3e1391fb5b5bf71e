//! A batch: the records that are written to the engine together.

use std::collections::BTreeSet;
use std::ops::Range;

use protocol::ids::{TimestampMs, TopicPartition};
use tokio::time::Instant;

use super::document::{TopicEncoder, as_text};
use crate::consumer::Record;

/// The size at which a batch is full; the last poll may exceed it. With its records and the
/// response, a batch needs about four times as much memory.
const FULL_BYTES: usize = 2 << 20;
/// The number of records at which a batch is full. It limits the memory of tiny records, and the
/// size of the response.
const FULL_RECORDS: usize = 5_000;

/// The records of consecutive polls.
#[derive(Debug)]
pub struct Batch {
    /// The lines of all documents.
    pub body: Vec<u8>,
    /// The documents, in the order of their lines.
    pub documents: Vec<Document>,
    /// The records that cannot become documents.
    pub rejections: Vec<Rejection>,
    /// The partitions of the documents and the rejections.
    pub partitions: BTreeSet<TopicPartition>,
    /// The time at which it was created.
    pub opened_at: Instant,
    /// The same on the wall clock.
    wall_time: TimestampMs,
    /// The size of the records that were read, including those that the filters have left out. A
    /// record is a slice of a fetch response, and so keeps its neighbours in memory.
    read_bytes: usize,
}

/// A record, and the place of its lines in [`Batch::body`].
#[derive(Debug)]
pub struct Document {
    /// The record as it was read.
    pub record: Record,
    /// The range of bytes.
    pub lines: Range<usize>,
}

/// A record that no retry would get into the index.
#[derive(Debug)]
pub struct Rejection {
    /// The record as it was read.
    pub record: Record,
    /// The reason, which may quote the record.
    pub reason: String,
}

impl Batch {
    /// Creates an empty batch. `wall_time` stands in for the timestamp of a record without one.
    pub fn new(wall_time: TimestampMs) -> Self {
        Self {
            // Growing would copy the lines several times. Pages that stay unused cost no memory.
            body: Vec::with_capacity(FULL_BYTES + FULL_BYTES / 2),
            documents: Vec::new(),
            rejections: Vec::new(),
            partitions: BTreeSet::new(),
            opened_at: Instant::now(),
            wall_time,
            read_bytes: 0,
        }
    }

    /// Counts a record that was read, whether or not it is added.
    pub fn count_read(&mut self, record: &Record) {
        self.read_bytes += record.size_in_bytes();
    }

    /// Adds a record. `decoded` replaces its value, if that has a schema.
    pub fn add(&mut self, record: Record, decoded: Option<&[u8]>, encoder: &TopicEncoder) {
        let value = decoded.or(record.value.as_deref()).unwrap_or_default();
        let text = match as_text(value) {
            Ok(text) => text,
            Err(reason) => return self.reject(record, reason),
        };
        let start = self.body.len();
        encoder.encode(&record, text, self.wall_time, &mut self.body);
        // Records arrive in runs of one partition, so this rarely searches the set.
        if self.documents.last().is_none_or(|last| last.record.partition != record.partition) {
            self.partitions.insert(record.partition.clone());
        }
        self.documents.push(Document { record, lines: start..self.body.len() });
    }

    /// Adds a record that cannot become a document.
    pub fn reject(&mut self, record: Record, reason: String) {
        self.partitions.insert(record.partition.clone());
        self.rejections.push(Rejection { record, reason });
    }

    /// Returns whether no record was added or rejected.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Returns whether it should be sent before the next poll.
    pub fn is_full(&self) -> bool {
        self.body.len().max(self.read_bytes) >= FULL_BYTES
            || self.documents.len() + self.rejections.len() >= FULL_RECORDS
    }
}
