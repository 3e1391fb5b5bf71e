//! The results of reading the partitions of a fetch.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use engine::partition::Offsets;
use protocol::ErrorCode;
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use storage::log::{AbortedSearch, ReadPlan};
use storage::segment::txn_index::AbortedTransaction;

use crate::api::records::fetch_sessions::Key;
use crate::logs::hosted::HostedPartition;
use crate::logs::remote::cache::LoadCompletion;
use crate::logs::{Partitions, reads};
use crate::scheduling::Reservation;

/// The result for one partition.
pub(super) struct PartitionResult {
    pub(super) key: Key,
    /// Boxed so that an error takes little memory: a request can name any number of partitions that
    /// do not exist.
    pub(super) outcome: Result<Box<Records>, ErrorCode>,
}

/// The records of one partition, in memory or still to be read.
pub(super) struct Records {
    pub(super) hosted: Arc<HostedPartition>,
    /// The requested offset.
    pub(super) from: Offset,
    pub(super) offsets: Offsets,
    /// True if the partition has records that the reader wants, even if they are withheld or do not
    /// fit.
    pub(super) is_wanted: bool,
    pub(super) diverging: Option<(LeaderEpoch, Offset)>,
    /// True if a follower should flush the records to disk at once.
    pub(super) is_sync_awaited: bool,
    /// The replica that the client should fetch from instead.
    pub(super) preferred_replica: Option<NodeId>,
    pub(super) bytes: Bytes,
    pub(super) aborted_search: Option<AbortedSearch>,
    pub(super) aborted: Vec<AbortedTransaction>,
    pub(super) cold: Option<Box<ReadPlan>>,
    /// Set if the records are on their way from the store.
    pub(super) remote_read: Option<LoadCompletion>,
    /// The reservation for the records until the response is built. The connection then has its
    /// own.
    pub(super) memory: Option<Reservation>,
}

impl PartitionResult {
    pub(super) fn is_resident(&self) -> bool {
        self.outcome.as_ref().map_or(true, |records| records.cold.is_none())
    }

    pub(super) fn has_records(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|records| !records.bytes.is_empty())
    }

    pub(super) fn remote_read(&self) -> Option<&LoadCompletion> {
        self.outcome.as_ref().ok()?.remote_read.as_ref()
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|records| records.is_wanted)
    }
}

impl Records {
    /// Finds the aborted transactions among the records, if the reader needs them. If their segment
    /// is gone, the records are dropped too, and the next fetch finds what has replaced it.
    pub(super) fn find_aborted(&mut self, partitions: &Partitions) -> io::Result<()> {
        let Some(search) = &self.aborted_search else { return Ok(()) };
        let headers = batches(self.bytes.clone()).map_while(Result::ok);
        let end = headers.last().map(|batch| batch.header().next_offset());
        match end.map_or(Ok(Vec::new()), |end| reads::aborted(partitions, search, end)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.bytes = Bytes::new(),
            found => self.aborted = found?,
        }
        Ok(())
    }
}
