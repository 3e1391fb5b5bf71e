//! A reader, which returns records by their offsets. It keeps its last fetch, since the next offset
//! is usually in it.

use protocol::ErrorCode;
use protocol::ids::{Offset, TopicPartition};

use crate::boxed;
use crate::cluster::Cluster;
use crate::consumer::{Peek, Record};
use crate::error::Error;
use crate::wording::size;

const FETCH_BYTES: i32 = 256 << 10;

/// Reads committed records.
#[derive(Debug)]
pub(super) struct Reader {
    cluster: Cluster,
    batch_bytes_max: usize,
    last: Option<(TopicPartition, Peek)>,
}

/// The result of a read.
#[derive(Debug)]
pub(super) enum Read {
    /// The first record at or after the offset.
    Record(Record),
    /// The log has no committed record between the requested offset and this one.
    Gap(Offset),
    /// The offset is outside the log.
    Absent,
}

impl Reader {
    pub(super) fn new(cluster: &Cluster, batch_bytes_max: usize) -> Self {
        Self { cluster: cluster.clone(), batch_bytes_max, last: None }
    }

    /// Fails if an open transaction holds the offset back, since that says nothing about its
    /// record.
    pub(super) async fn read(
        &mut self,
        partition: &TopicPartition,
        at: Offset,
    ) -> Result<Read, Error> {
        let is_useful = |(last, peek): &(TopicPartition, Peek)| {
            last == partition && (peek.next_offset()..peek.end_offset()).contains(&at)
        };
        let mut peek = match self.last.take().filter(is_useful) {
            Some((_, peek)) => peek,
            None => match fetch(&self.cluster, partition, at).await {
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    return Ok(Read::Absent);
                }
                fetched => fetched?,
            },
        };
        peek.pause_above(Some(self.batch_bytes_max));
        if peek.fetched_bytes() > self.batch_bytes_max {
            return Err(self.too_large(partition, at));
        }
        let read = match peek
            .find(|result| !result.as_ref().is_ok_and(|record| record.offset < at))
            .transpose()?
        {
            Some(record) => Read::Record(record),
            None if peek.is_paused() => return Err(self.too_large(partition, peek.batch_offset())),
            None if peek.end_offset() > at => Read::Gap(peek.end_offset()),
            None if at < peek.high_watermark() => {
                return Err(Error::Invalid(format!(
                    "an open transaction holds back offset {at} of {partition}: repeat the replay when it has ended (`sapwood txn list`)"
                )));
            }
            None => Read::Absent,
        };
        self.last = Some((partition.clone(), peek));
        Ok(read)
    }

    fn too_large(&self, partition: &TopicPartition, at: Offset) -> Error {
        let limit = size(self.batch_bytes_max as u64);
        Error::Invalid(format!(
            "the batch at offset {at} of {partition} has more than {limit}, which is the limit of this replay"
        ))
    }
}

/// Fetches until the leader answers, and neither a quota nor the object store withholds the
/// records.
#[boxed]
async fn fetch(cluster: &Cluster, partition: &TopicPartition, at: Offset) -> Result<Peek, Error> {
    let attempt = || async {
        let peek = Peek::fetch(cluster, partition, at, FETCH_BYTES).await?;
        if peek.fetched_bytes() > 0 || peek.throttle().is_zero() {
            return Ok(peek);
        }
        let reason = Some("a quota or the object store delays it");
        Err(Error::refused(
            format!("read offset {at} of {partition}"),
            ErrorCode::OffsetNotAvailable,
            reason,
        ))
    };
    cluster.retrying(attempt).await
}
