//! ListOffsets 0 was dropped in Kafka 4.0, but programs like Burrow and old versions of Metricbeat
//! still send it. Its request specifies a maximum number of offsets, and its response has a list of
//! offsets instead of a single offset and its timestamp.
//!
//! The crate's structs do not support version 0. So a partition's response is represented as a
//! sequence of [`ListOffsetsPartitionResponse`]s, one for each offset, and [`offsets_max`] returns
//! the requested number of offsets.

use bytes::{BufMut, Bytes};

use super::{ChunkWriter, Wire, read_by_crate, write_by_crate};
use crate::fields::{FieldError, Reader, Writer};
use crate::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use crate::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use crate::messages::{ListOffsetsRequest, ListOffsetsResponse, TopicName};

/// Returns the maximum number of offsets that a version 0 request asks for. It is kept in
/// `current_leader_epoch`, which version 0 lacks.
pub fn offsets_max(partition: &ListOffsetsPartition) -> usize {
    usize::try_from(partition.current_leader_epoch).unwrap_or(0)
}

impl Wire for ListOffsetsRequest {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        if version > 0 {
            return read_by_crate(body, version);
        }
        read_fields(body, |body| {
            Ok(Self::default()
                .with_replica_id(body.read::<i32>()?.into())
                .with_topics(body.array(read_topic)?))
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        if version > 0 {
            return write_by_crate(self, out, version);
        }
        write_fields(out, |out| {
            out.write(&self.replica_id.0);
            out.array(&self.topics, |out, topic| {
                out.write(&topic.name.0);
                out.array(&topic.partitions, |out, partition| {
                    out.write(&partition.partition_index);
                    out.write(&partition.timestamp);
                    out.write(&partition.current_leader_epoch);
                });
            });
        });
        Ok(())
    }
}

fn read_topic(body: &mut Reader) -> Result<ListOffsetsTopic, FieldError> {
    let partition = |body: &mut Reader| {
        Ok(ListOffsetsPartition::default()
            .with_partition_index(body.read()?)
            .with_timestamp(body.read()?)
            .with_current_leader_epoch(body.read()?))
    };
    Ok(ListOffsetsTopic::default()
        .with_name(TopicName(body.read()?))
        .with_partitions(body.array(partition)?))
}

impl Wire for ListOffsetsResponse {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        if version > 0 {
            return read_by_crate(body, version);
        }
        read_fields(body, |body| Ok(Self::default().with_topics(body.array(read_topic_response)?)))
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        if version > 0 {
            return write_by_crate(self, out, version);
        }
        write_fields(out, |out| {
            out.array(&self.topics, |out, topic| {
                out.write(&topic.name.0);
                let same_partition =
                    |one: &ListOffsetsPartitionResponse, next: &ListOffsetsPartitionResponse| {
                        one.partition_index == next.partition_index
                    };
                let partitions: Vec<_> = topic.partitions.chunk_by(same_partition).collect();
                out.array(&partitions, |out, partition| {
                    let first = partition.first().expect("a chunk is never empty");
                    out.write(&first.partition_index);
                    out.write(&first.error_code);
                    let offsets = partition.iter().map(|found| found.offset);
                    let offsets: Vec<i64> = offsets.filter(|offset| *offset >= 0).collect();
                    out.write(&offsets);
                });
            });
        });
        Ok(())
    }
}

fn read_topic_response(body: &mut Reader) -> Result<ListOffsetsTopicResponse, FieldError> {
    let partition = |body: &mut Reader| {
        let partition = ListOffsetsPartitionResponse::default()
            .with_partition_index(body.read()?)
            .with_error_code(body.read()?);
        let offsets: Vec<i64> = body.read()?;
        Ok(match offsets.as_slice() {
            [] => vec![partition],
            offsets => {
                offsets.iter().map(|offset| partition.clone().with_offset(*offset)).collect()
            }
        })
    };
    Ok(ListOffsetsTopicResponse::default()
        .with_name(TopicName(body.read()?))
        .with_partitions(body.array(partition)?.concat()))
}

/// Decodes fields of version 0 from the front of a body.
fn read_fields<T>(
    body: &mut Bytes,
    read: impl FnOnce(&mut Reader) -> Result<T, FieldError>,
) -> Result<T, String> {
    let mut input = Reader::new(std::mem::take(body), 0, false);
    let read = read(&mut input).map_err(|error| error.to_string());
    *body = input.into_rest();
    read
}

/// Encodes the fields of a body of version 0.
fn write_fields(out: &mut ChunkWriter, write: impl FnOnce(&mut Writer)) {
    out.put_slice(&Writer::encode(0, false, write));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A request as early librdkafka and sarama versions send it: topic `t`, partition 3, the
    /// latest offset, at most two offsets.
    const REQUEST: &[u8] = &[
        0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 1, 0, 0, 0, 3, 0xff, 0xff, 0xff,
        0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 2,
    ];

    #[test]
    fn version_0_asks_for_a_number_of_offsets_and_is_answered_with_a_list() {
        let request = ListOffsetsRequest::read(&mut Bytes::from_static(REQUEST), 0).expect("whole");
        let partition = &request.topics[0].partitions[0];
        assert_eq!((partition.partition_index, partition.timestamp), (3, -1));
        assert_eq!(offsets_max(partition), 2);
        let answer = |offsets: &[i64]| {
            let partition = ListOffsetsPartitionResponse::default().with_partition_index(3);
            let partitions = offsets.iter().map(|offset| partition.clone().with_offset(*offset));
            let topic = ListOffsetsTopicResponse::default()
                .with_name(TopicName("t".into()))
                .with_partitions(partitions.collect());
            let mut out = ChunkWriter::new(Vec::new());
            let response = ListOffsetsResponse::default().with_topics(vec![topic]);
            response.write(&mut out, 0).expect("written");
            out.finish().expect("a small frame").into_bytes().slice(4..)
        };
        let head = [0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 1, 0, 0, 0, 3, 0, 0];
        assert_eq!(answer(&[-1]), [&head[..], &[0, 0, 0, 0]].concat());
        let two = [&head[..], &[0, 0, 0, 2], &7i64.to_be_bytes(), &4i64.to_be_bytes()].concat();
        assert_eq!(answer(&[7, 4]), two);
        let read = ListOffsetsResponse::read(&mut Bytes::from(two), 0).expect("whole");
        let offsets: Vec<i64> = read.topics[0].partitions.iter().map(|one| one.offset).collect();
        assert_eq!(offsets, [7, 4]);
    }
}
