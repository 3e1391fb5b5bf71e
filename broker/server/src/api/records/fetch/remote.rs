//! Fetches below the local start. The leader serves them from the cache, and a follower sends the
//! consumer to the leader.
//!
//! A partition that waits for the store has an empty result, and never holds up the others. Its
//! records are still wanted, so a session reads it in each pass that has space.

use engine::partition::{FetchPass, Fetched, PartitionRequest, RemotePlan};
use protocol::ErrorCode;

use super::FetchContext;
use super::results::Records;
use crate::logs::hosted::{HostedPartition, Partition, Topics};
use crate::logs::reads;
use crate::logs::remote::cache::NotRead;
use crate::telemetry::choices::MemoryCategory;

impl FetchContext {
    /// Loads the records if the cache has them. A failure does not end the wait of the fetch, or
    /// its client would retry in a loop.
    pub(super) fn load_remote(
        &self,
        records: &mut Records,
        plan: &RemotePlan,
        pass: &mut FetchPass,
    ) -> Result<(), ErrorCode> {
        match reads::remote(
            &self.broker.partitions,
            self.memory_pool.tenant(),
            &records.hosted,
            plan,
        ) {
            Ok(chunk) => {
                pass.record_remote(chunk.bytes.len());
                records.memory =
                    Some(self.memory_pool.reserve(MemoryCategory::Responses, chunk.bytes.len()));
                (records.bytes, records.aborted) = (chunk.bytes, chunk.aborted);
            }
            Err(NotRead::Pending(remote_read)) => records.remote_read = Some(remote_read),
            Err(NotRead::Failed(code)) => return Err(code),
        }
        Ok(())
    }

    /// Corrects the result of a follower for a consumer. Its own log starts at the local start, but
    /// the leader may have more.
    pub(super) fn with_remote_offsets(
        &self,
        topics: &Topics,
        hosted: &HostedPartition,
        partition: &Partition,
        wanted: &PartitionRequest,
        mut fetched: Result<Fetched, ErrorCode>,
    ) -> Result<Fetched, ErrorCode> {
        if !self.limits.followers_serve || partition.following().is_none() {
            return fetched;
        }
        let image = self.broker.image();
        let remote =
            image.remote().log(hosted.key()).filter(|log| log.may_have_remote_only_records());
        // This broker's image may not show the first upload yet.
        let is_tiered =
            topics.by_id(hosted.topic_id).is_some_and(|topic| topic.config().remote_storage_enable);
        let start = remote.map(|log| log.start);
        let is_remote_only = wanted.from < partition.log().start_offset()
            && start.map_or(is_tiered, |start| start <= wanted.from);
        match (&mut fetched, start) {
            (Err(code @ ErrorCode::OffsetOutOfRange), _) if is_remote_only => {
                *code = ErrorCode::NotLeaderOrFollower;
            }
            (Ok(Fetched { offsets, .. }), Some(start)) => offsets.start = offsets.start.min(start),
            _ => {}
        }
        fetched
    }
}
