//! The leader's side of a read. It returns only acknowledged records, because the id in any other
//! could be assigned again.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::controller::ApiError;
use protocol::batch::batches;
use protocol::extension::{SchemaCursor, SchemaLogPart};
use protocol::ids::{Offset, TopicName};
use protocol::{ErrorCode, Isolation};
use storage::log::{ReadLimits, ReadPlan};

use super::SchemaLog;
use super::cursor;
use super::leader::{self, PARTITION};
use crate::logs::damage::repair::has_source;
use crate::logs::hosted::HostedPartition;
use crate::logs::reads;
use crate::scheduling::Tenant;

/// The size of a part. A single batch may be larger.
const PART_BYTES: usize = 4 << 20;

/// The time for which a read waits for records that are appended, but not yet acknowledged.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The tenant on whose behalf the disk and the store are read. No client has this address.
const READER: Tenant = Tenant::Address(IpAddr::V4(Ipv4Addr::UNSPECIFIED));

/// Returns the next acknowledged batches after a cursor.
pub(crate) async fn serve(
    schema_log: &SchemaLog,
    after: SchemaCursor,
) -> Result<SchemaLogPart, ApiError> {
    next_part(schema_log, after).await.map_err(leader::refusal)
}

async fn next_part(
    schema_log: &SchemaLog,
    after: SchemaCursor,
) -> Result<SchemaLogPart, ErrorCode> {
    let hosted = leader::hosted(schema_log)?;
    let end = hosted.lock_briefly()?.offsets().end;
    leader::await_acknowledged(schema_log, &hosted, end, WAIT_MAX).await?;
    let (epoch, found, wanted) = {
        let partition = hosted.lock_briefly()?;
        let leader = partition.leader_under(&schema_log.node.peers.lease.current())?;
        // An earlier leader may have acknowledged records that this one would not return yet.
        if leader.acknowledged() < leader.epoch_start() {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let found = cursor::find(&partition, after);
        let from = found.unwrap_or(partition.offsets().start);
        (leader.epoch(), found, from..leader.acknowledged())
    };
    let (batches, next) = if wanted.is_empty() {
        (Bytes::new(), wanted.start)
    } else {
        load(schema_log, &hosted, wanted.clone()).await?
    };
    // The image is never older than the partition's role. It may be newer, and then the counts
    // below would belong to another leader.
    let image = schema_log.node.image();
    let metadata = image
        .partition(TopicName::SCHEMAS, PARTITION)
        .filter(|metadata| metadata.leader_epoch == epoch)
        .ok_or(ErrorCode::NotLeaderOrFollower)?;
    // A broker that is no longer a replica may still have its log, and may become one again.
    let has_other_brokers = image.brokers().len() > 1;
    let elections = if has_other_brokers { metadata.epoch_without_jumps() } else { 0 };
    let partition = hosted.lock_briefly()?;
    // The log may have been truncated in another epoch.
    partition.leader()?.check_epoch(epoch)?;
    Ok(SchemaLogPart {
        restarts: found.is_none(),
        batches,
        next: cursor::at(&partition, next),
        is_complete: next >= wanted.end,
        losses: metadata.epoch_jumps().into(),
        elections,
        leader_epoch: epoch.get(),
    })
}

/// Returns the first batches of a range, and the offset after them. That is beyond the start of the
/// range.
async fn load(
    schema_log: &SchemaLog,
    hosted: &Arc<HostedPartition>,
    Range { start: from, end }: Range<Offset>,
) -> Result<(Bytes, Offset), ErrorCode> {
    let Some(local) = LocalRead::plan(hosted, from..end)? else {
        let location = (hosted, from);
        let isolation = Isolation::ReadUncommitted;
        let chunk =
            reads::read(&schema_log.partitions, &READER, location, PART_BYTES, isolation).await?;
        let next = chunk.end().ok_or(ErrorCode::OffsetNotAvailable)?;
        return Ok((chunk.bytes, next));
    };
    let is_beyond_repair = local.is_beyond_repair;
    let loaded = reads::run_cold(&schema_log.partitions, &READER, hosted.log_dir(), || local.run());
    match loaded.await.map_err(|_| ErrorCode::KafkaStorageError)? {
        Ok(part) if part.is_intact => Ok((part.bytes, part.next)),
        Ok(part) if is_beyond_repair && !has_source(&schema_log.partitions, hosted) => {
            Ok((part.bytes, part.next))
        }
        // The segment was compacted or moved meanwhile. The next attempt finds its successor.
        Err(error) if error.kind() == ErrorKind::NotFound => Err(ErrorCode::OffsetNotAvailable),
        Ok(_) | Err(_) => {
            schema_log.partitions.read_checks.force_inspection(hosted, Some(from));
            Err(ErrorCode::KafkaStorageError)
        }
    }
}

/// A read within one segment.
struct LocalRead {
    plan: ReadPlan,
    offsets: Range<Offset>,
    /// True if the scrubber has given up on some records of the log.
    is_beyond_repair: bool,
}

impl LocalRead {
    /// Returns `None` if only the object store has the first records.
    fn plan(hosted: &HostedPartition, wanted: Range<Offset>) -> Result<Option<Self>, ErrorCode> {
        let partition = hosted.lock_briefly()?;
        let from = wanted.start;
        let log = partition.log();
        if from < log.start_offset() {
            return Ok(None);
        }
        let up_to = log.segment_end(from).min(wanted.end);
        let limits = ReadLimits { max_bytes: PART_BYTES, up_to, at_least_one: true };
        let plan = log.read(from, limits).map_err(|_| ErrorCode::OffsetOutOfRange)?;
        Ok(Some(Self { plan, offsets: from..up_to, is_beyond_repair: log.unavailable().is_some() }))
    }

    /// Blocks.
    fn run(self) -> io::Result<ReadResult> {
        Ok(ReadResult::of(reads::joined(self.plan.load()?), self.offsets))
    }
}

/// The result of a read.
#[derive(Debug)]
struct ReadResult {
    bytes: Bytes,
    /// The offset at which the next read begins.
    next: Offset,
    is_intact: bool,
}

impl ReadResult {
    /// Checks the bytes that were read for a range of offsets. The header of a damaged batch may
    /// claim any offsets.
    fn of(bytes: Bytes, offsets: Range<Offset>) -> Self {
        let mut next = offsets.start;
        let mut intact_bytes = 0;
        for batch in batches(bytes.clone()).map_while(Result::ok) {
            let last = batch.header().checked_last_offset();
            let Some(last) = last.filter(|last| (next..offsets.end).contains(last)) else { break };
            next = last.next();
            intact_bytes += batch.verify_crc().map_or(0, |()| batch.size_in_bytes());
        }
        // Without a batch, compaction has removed the rest of the range.
        let next = if next > offsets.start { next } else { offsets.end };
        Self { is_intact: intact_bytes == bytes.len(), bytes, next }
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::TimestampMs;

    use super::*;

    fn batch(offset: i64) -> Vec<u8> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(TimestampMs(0), Some(b"key"), Some(b"value"), &[]);
        builder.build(Offset(offset)).expect("a batch").into_bytes().to_vec()
    }

    fn outcome(bytes: Vec<u8>) -> (i64, bool) {
        let part = ReadResult::of(bytes.into(), Offset(3)..Offset(20));
        (part.next.get(), part.is_intact)
    }

    #[test]
    fn a_part_skips_the_gaps_of_compaction() {
        assert_eq!(outcome([batch(5), batch(9)].concat()), (10, true));
        assert_eq!(outcome(Vec::new()), (20, true));
    }

    #[test]
    fn damage_is_noticed_and_never_moves_the_cursor_out_of_the_range() {
        let mut flipped = batch(9);
        *flipped.last_mut().expect("it has bytes") ^= 1;
        assert_eq!(outcome([batch(5), flipped].concat()), (10, false));
        assert_eq!(outcome([batch(5), batch(900)].concat()), (6, false));
        assert_eq!(outcome([batch(5), vec![7; 9]].concat()), (6, false));
    }
}
