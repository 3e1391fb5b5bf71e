//! Appends records to the logs of a fixture, for states that Kafka reaches only with effort.

use super::METADATA;
use protocol::batch::{BatchBuilder, BatchOptions, batches};
use protocol::ids::TimestampMs;
use protocol::kraft::{ControlRecord, MetadataRecord, Voter, VotersRecord};
use sapwood_tests::process::Properties;
use std::fs;
use std::path::Path;

/// Appends a batch with these keys and values to a log that has only one segment.
pub(super) fn append(log: &Path, control: bool, records: &[(&[u8], &[u8])]) {
    let segment = log.join("00000000000000000000.log");
    let mut bytes = fs::read(&segment).expect("the segment");
    let last = batches(bytes.clone().into()).last().expect("a batch").expect("an intact batch");
    let leader_epoch = last.header().partition_leader_epoch;
    let mut batch =
        BatchBuilder::new(BatchOptions { control, leader_epoch, ..BatchOptions::default() });
    for &(key, value) in records {
        batch.append(TimestampMs(0), Some(key), Some(value), &[]);
    }
    bytes.extend_from_slice(batch.build(last.header().next_offset()).expect("a batch").bytes());
    fs::write(segment, bytes).expect("the segment");
}

/// Appends records to Kafka's metadata log.
pub(super) fn append_metadata(node: &Properties, records: &[MetadataRecord]) {
    for record in records {
        append(&node.log_dir().join(METADATA), false, &[(&[][..], &record.encode(0)[..])]);
    }
}

/// Makes Kafka's quorum a dynamic one with these voters.
pub(super) fn append_voters(node: &Properties, ids: &[i32]) {
    let voters = ids.iter().map(|&voter_id| Voter { voter_id, ..Voter::default() }).collect();
    let (kind, value) = ControlRecord::Voters(VotersRecord { version: 0, voters }).encode();
    append(&node.log_dir().join(METADATA), true, &[(&kind.key()[..], &value[..])]);
}
