//! WriteTxnMarkers 2: each marker carries the `transaction.version` level under which the
//! transaction ends (KIP-1228). The response is the same as in version 1.

use bytes::Bytes;

use super::super::{ChunkWriter, Wire, crate_codec, read_by_crate, write_by_crate};
use super::{read_fields, write_fields};
use crate::fields::{FieldError, Reader, Writer};
use crate::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use crate::messages::{ProducerId, TopicName, WriteTxnMarkersRequest, WriteTxnMarkersResponse};

/// The last version that the crate's codec supports.
const LAST_BY_CRATE: i16 = 1;

impl Wire for WriteTxnMarkersRequest {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        read_fields(body, true, |body| {
            let marker = |body: &mut Reader| {
                Ok(WritableTxnMarker {
                    producer_id: ProducerId(body.read()?),
                    producer_epoch: body.read()?,
                    transaction_result: body.read()?,
                    topics: body.array(read_topic)?,
                    coordinator_epoch: body.read()?,
                    transaction_version: if version >= 2 { body.read()? } else { 0 },
                    unknown_tagged_fields: body.tags()?,
                })
            };
            let markers = body.array(marker)?;
            Ok(Self { markers, unknown_tagged_fields: body.tags()? })
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        write_fields(out, true, |out| {
            out.array(&self.markers, |out, marker| {
                out.write(&marker.producer_id.0);
                out.write(&marker.producer_epoch);
                out.write(&marker.transaction_result);
                out.array(&marker.topics, put_topic);
                out.write(&marker.coordinator_epoch);
                if version >= 2 {
                    out.write(&marker.transaction_version);
                }
                out.tags(&marker.unknown_tagged_fields);
            });
            out.tags(&self.unknown_tagged_fields);
        });
        Ok(())
    }
}

fn read_topic(body: &mut Reader) -> Result<WritableTxnMarkerTopic, FieldError> {
    Ok(WritableTxnMarkerTopic {
        name: TopicName(body.read()?),
        partition_indexes: body.array(Reader::read)?,
        unknown_tagged_fields: body.tags()?,
    })
}

fn put_topic(out: &mut Writer, topic: &WritableTxnMarkerTopic) {
    out.write(&topic.name.0);
    out.write(&topic.partition_indexes);
    out.tags(&topic.unknown_tagged_fields);
}

impl Wire for WriteTxnMarkersResponse {
    crate_codec!(up to LAST_BY_CRATE);
}
