//! Splits a proposal into log entries, but only at points where committing just the first part
//! leaves the cluster consistent.
//!
//! An entry is sent between controllers in one message and written at once, so its size must
//! not grow with the cluster. The records of a request stay together, except for partition changes:
//! a failed broker may lead thousands of partitions, and each change is complete in itself. A new
//! controller finishes any change that its predecessor committed only in part
//! ([`super::super::leaders::ClusterEvent::ControllerChanged`]).

use crate::metadata::{MetadataVersion, Record, framing};

/// The size in bytes above which an entry is split at the next possible record.
const ENTRY_BYTES: usize = 1 << 20;

/// The log entries into which one proposal is split.
#[derive(Debug, Default)]
pub(super) struct Entries {
    full: Vec<Vec<u8>>,
    last: Vec<u8>,
}

impl Entries {
    /// Adds the records of one decision.
    pub(super) fn add(&mut self, records: &[Record], level: MetadataVersion) {
        for record in records {
            let stands_alone = matches!(record, Record::PartitionChange(_) | Record::Handover(_));
            if self.last.len() >= ENTRY_BYTES && stands_alone {
                self.full.push(std::mem::take(&mut self.last));
            }
            framing::encode(std::slice::from_ref(record), level, &mut self.last);
        }
    }

    /// Returns whether the next decision should go into another proposal.
    pub(super) fn is_full(&self) -> bool {
        !self.full.is_empty() || self.last.len() >= ENTRY_BYTES
    }

    pub(super) fn is_empty(&self) -> bool {
        self.full.is_empty() && self.last.is_empty()
    }

    /// Returns the entries, in order.
    pub(super) fn take(&mut self) -> Vec<Vec<u8>> {
        let mut entries = std::mem::take(&mut self.full);
        entries.extend(Some(std::mem::take(&mut self.last)).filter(|last| !last.is_empty()));
        entries
    }
}
