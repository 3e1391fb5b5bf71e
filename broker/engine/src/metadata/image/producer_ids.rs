//! The producer ids that a cluster has assigned.
//!
//! Every Kafka cluster counts its ids from 0. A link brings the producers of two clusters into one
//! log, where two with the same id would have their records dropped as duplicates. Sapwood
//! therefore begins at a random id, far above Kafka's.

use std::ops::Range;

use protocol::ids::ProducerId;
use uuid::Uuid;

/// The range of the first id. Programs that read JSON numbers as doubles are exact up to 2^53.
const FIRST: Range<i64> = 1 << 40..1 << 52;

/// The number of ids that a cluster skips after it has lost metadata. With a reused id, a new
/// producer's batch could be dropped as a duplicate.
const SKIPPED: i64 = 1 << 32;

/// The assigned ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIds {
    /// The first id of the next block.
    pub next: ProducerId,
    /// The end of the ids that were counted from 0, by Kafka before an adoption.
    low_end: ProducerId,
}

impl Default for ProducerIds {
    fn default() -> Self {
        Self { next: ProducerId(0), low_end: ProducerId(0) }
    }
}

impl ProducerIds {
    /// Returns whether any cluster that counts from 0 may have assigned an id.
    pub fn is_low(id: ProducerId) -> bool {
        (0..FIRST.start).contains(&id.get())
    }

    /// Returns whether this cluster has assigned an id that another cluster may have assigned too.
    pub fn is_ambiguous(self, id: ProducerId) -> bool {
        (ProducerId(0)..self.low_end).contains(&id)
    }

    /// Returns the first id of the next block. `random` selects it if the cluster has not left the
    /// low ids yet.
    pub fn next_unique(self, random: Uuid) -> ProducerId {
        let drawn = random.as_u64_pair().1.cast_signed().rem_euclid(FIRST.end - FIRST.start);
        if Self::is_low(self.next) { ProducerId(FIRST.start + drawn) } else { self.next }
    }

    /// Returns an id above every one that lost metadata may have assigned.
    pub fn unused_id(self) -> ProducerId {
        ProducerId(self.next.get().saturating_add(SKIPPED))
    }

    pub(super) fn advance(&mut self, next: ProducerId) {
        self.next = next;
        if Self::is_low(next) {
            self.low_end = next;
        }
    }

    /// Returns the values of `next` that lead from the default to this state.
    pub(super) fn steps(self) -> impl Iterator<Item = ProducerId> {
        let low = Some(self.low_end).filter(|end| end.get() > 0);
        low.into_iter().chain(Some(self.next).filter(|next| *next != self.low_end))
    }
}
