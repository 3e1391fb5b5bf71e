//! OffsetFetch 10: topics have ids instead of names (KIP-848).

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::fields::{FieldError, Reader, Writer};
use crate::messages::offset_fetch_request::{
    OffsetFetchRequestGroup as Group, OffsetFetchRequestTopics as Topic,
};
use crate::messages::{GroupId, OffsetFetchRequest, OffsetFetchResponse};

/// The last version of the request that the crate's codec supports. It supports all versions of the
/// response.
const LAST_BY_CRATE: i16 = 9;

impl Wire for OffsetFetchRequest {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        if version <= LAST_BY_CRATE {
            return read_by_crate(body, version);
        }
        read_fields(body, true, |body| {
            Ok(Self::default()
                .with_groups(body.array(read_group)?)
                .with_require_stable(body.read()?)
                .with_unknown_tagged_fields(body.tags()?))
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        if version <= LAST_BY_CRATE {
            return write_by_crate(self, out, version);
        }
        write_fields(out, true, |out| {
            out.array(&self.groups, put_group);
            out.write(&self.require_stable);
            out.tags(&self.unknown_tagged_fields);
        });
        Ok(())
    }
}

fn read_group(body: &mut Reader) -> Result<Group, FieldError> {
    Ok(Group::default()
        .with_group_id(GroupId(body.read()?))
        .with_member_id(body.read()?)
        .with_member_epoch(body.read()?)
        .with_topics(body.nullable_array(read_topic)?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_group(out: &mut Writer, group: &Group) {
    out.write(&group.group_id.0);
    out.write(&group.member_id);
    out.write(&group.member_epoch);
    out.nullable_array(group.topics.as_deref(), put_topic);
    out.tags(&group.unknown_tagged_fields);
}

fn read_topic(body: &mut Reader) -> Result<Topic, FieldError> {
    Ok(Topic::default()
        .with_topic_id(body.read()?)
        .with_partition_indexes(body.array(Reader::read)?)
        .with_unknown_tagged_fields(body.tags()?))
}

fn put_topic(out: &mut Writer, topic: &Topic) {
    out.write(&topic.topic_id);
    out.write(&topic.partition_indexes);
    out.tags(&topic.unknown_tagged_fields);
}

impl Wire for OffsetFetchResponse {
    crate_codec!();
}
