//! OffsetCommit 10: topics have ids instead of names (KIP-848).

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::fields::{FieldError, Reader, Writer};
use crate::messages::offset_commit_request::{
    OffsetCommitRequestPartition as Partition, OffsetCommitRequestTopic as Topic,
};
use crate::messages::{GroupId, OffsetCommitRequest, OffsetCommitResponse};

/// The last version of the request that the crate's codec supports. It supports all versions of the
/// response.
const LAST_BY_CRATE: i16 = 9;

impl Wire for OffsetCommitRequest {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        if version <= LAST_BY_CRATE {
            return read_by_crate(body, version);
        }
        read_fields(body, true, |body| {
            Ok(Self::default()
                .with_group_id(GroupId(body.read()?))
                .with_generation_id_or_member_epoch(body.read()?)
                .with_member_id(body.read()?)
                .with_group_instance_id(body.read()?)
                .with_topics(body.array(read_topic)?)
                .with_unknown_tagged_fields(body.tags()?))
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        if version <= LAST_BY_CRATE {
            return write_by_crate(self, out, version);
        }
        write_fields(out, true, |out| {
            out.write(&self.group_id.0);
            out.write(&self.generation_id_or_member_epoch);
            out.write(&self.member_id);
            out.write(&self.group_instance_id);
            out.array(&self.topics, put_topic);
            out.tags(&self.unknown_tagged_fields);
        });
        Ok(())
    }
}

fn read_topic(body: &mut Reader) -> Result<Topic, FieldError> {
    Ok(Topic::default()
        .with_topic_id(body.read()?)
        .with_partitions(body.array(read_partition)?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_topic(out: &mut Writer, topic: &Topic) {
    out.write(&topic.topic_id);
    out.array(&topic.partitions, put_partition);
    out.tags(&topic.unknown_tagged_fields);
}

fn read_partition(body: &mut Reader) -> Result<Partition, FieldError> {
    Ok(Partition::default()
        .with_partition_index(body.read()?)
        .with_committed_offset(body.read()?)
        .with_committed_leader_epoch(body.read()?)
        .with_committed_metadata(body.read()?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_partition(out: &mut Writer, partition: &Partition) {
    out.write(&partition.partition_index);
    out.write(&partition.committed_offset);
    out.write(&partition.committed_leader_epoch);
    out.write(&partition.committed_metadata);
    out.tags(&partition.unknown_tagged_fields);
}

impl Wire for OffsetCommitResponse {
    crate_codec!();
}
