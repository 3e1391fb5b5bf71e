//! The progress of a partition's move between brokers.

use std::sync::Arc;

use protocol::ids::NodeId;

use super::codec::{CodecError, Field, Reader};

/// The replicas that are added and removed by a reassignment (KIP-455). It ends when all added ones
/// are in sync.
///
/// In a record it is the last field, and takes no bytes if there is no reassignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The new replicas, which are still copying the partition.
    pub adding: Arc<[NodeId]>,
    /// The old replicas, which are removed once the new replicas are in sync.
    pub removing: Arc<[NodeId]>,
}

impl Field for Reassignment {
    fn put(&self, out: &mut Vec<u8>) {
        if !self.is_none() {
            self.adding.put(out);
            self.removing.put(out);
        }
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        if input.is_empty() {
            return Ok(Self::none());
        }
        Ok(Self { adding: Field::take(input)?, removing: Field::take(input)? })
    }
}

impl Reassignment {
    /// Returns the value for no reassignment.
    pub fn none() -> Self {
        Self { adding: [].into(), removing: [].into() }
    }

    /// Returns whether there is no reassignment.
    pub fn is_none(&self) -> bool {
        self.adding.is_empty() && self.removing.is_empty()
    }
}
