//! DescribeLogDirs 5: log directories can be cordoned, and then get no new partitions (KIP-1066).
//!
//! The crate's struct has no field for this: see [`cordon`].

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::cordon;
use crate::fields::{FieldError, Reader, Writer};
use crate::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition as Partition, DescribeLogDirsResult as LogDir,
    DescribeLogDirsTopic as Topic,
};
use crate::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName};

/// The last version that the crate's codec supports.
const LAST_BY_CRATE: i16 = 4;

impl Wire for DescribeLogDirsRequest {
    crate_codec!(up to LAST_BY_CRATE);
}

impl Wire for DescribeLogDirsResponse {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        if version <= LAST_BY_CRATE {
            return read_by_crate(body, version);
        }
        read_fields(body, true, |body| {
            Ok(Self::default()
                .with_throttle_time_ms(body.read()?)
                .with_error_code(body.read()?)
                .with_results(body.array(read_log_dir)?)
                .with_unknown_tagged_fields(body.tags()?))
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        if version <= LAST_BY_CRATE {
            return write_by_crate(self, out, version);
        }
        write_fields(out, true, |out| {
            out.write(&self.throttle_time_ms);
            out.write(&self.error_code);
            out.array(&self.results, put_log_dir);
            out.tags(&self.unknown_tagged_fields);
        });
        Ok(())
    }
}

fn read_log_dir(body: &mut Reader) -> Result<LogDir, FieldError> {
    let log_dir = LogDir::default()
        .with_error_code(body.read()?)
        .with_log_dir(body.read()?)
        .with_topics(body.array(read_topic)?)
        .with_total_bytes(body.read()?)
        .with_usable_bytes(body.read()?);
    let is_cordoned = body.read()?;
    Ok(cordon::with_cordon(log_dir.with_unknown_tagged_fields(body.tags()?), is_cordoned))
}

fn put_log_dir(out: &mut Writer, log_dir: &LogDir) {
    out.write(&log_dir.error_code);
    out.write(&log_dir.log_dir);
    out.array(&log_dir.topics, put_topic);
    out.write(&log_dir.total_bytes);
    out.write(&log_dir.usable_bytes);
    let mut tags = log_dir.unknown_tagged_fields.clone();
    out.write(&tags.remove(&crate::tags::CORDON).is_some());
    out.tags(&tags);
}

fn read_topic(body: &mut Reader) -> Result<Topic, FieldError> {
    Ok(Topic::default()
        .with_name(TopicName(body.read()?))
        .with_partitions(body.array(read_partition)?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_topic(out: &mut Writer, topic: &Topic) {
    out.write(&topic.name.0);
    out.array(&topic.partitions, put_partition);
    out.tags(&topic.unknown_tagged_fields);
}

fn read_partition(body: &mut Reader) -> Result<Partition, FieldError> {
    Ok(Partition::default()
        .with_partition_index(body.read()?)
        .with_partition_size(body.read()?)
        .with_offset_lag(body.read()?)
        .with_is_future_key(body.read()?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_partition(out: &mut Writer, partition: &Partition) {
    out.write(&partition.partition_index);
    out.write(&partition.partition_size);
    out.write(&partition.offset_lag);
    out.write(&partition.is_future_key);
    out.tags(&partition.unknown_tagged_fields);
}
