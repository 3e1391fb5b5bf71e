//! Writes a snapshot in Kafka's format (KIP-630): a header, the voters of a dynamic quorum, the
//! metadata records, and a footer.

use engine::metadata::Endpoint;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use protocol::kraft::{self as kafka, ControlRecord, MetadataRecord};

use super::export::{Export, Voter};

/// The size at which a batch is closed. Kafka reads batches of up to 8 MiB.
const BATCH_BYTES: usize = 1 << 20;

/// The level of `kraft.version` at which the log names the voters (KIP-853).
const DYNAMIC_QUORUM: i16 = 1;

/// The first level of `metadata.version` at which partitions name their log dirs (KIP-858):
/// 3.7-IV2.
const DIRECTORIES_LEVEL: i16 = 17;

/// The time of all records. It is fixed, so that nodes with the same metadata write the same file.
const TIMESTAMP: TimestampMs = TimestampMs(0);

/// Returns the content of a snapshot file.
pub fn write_snapshot(export: &Export, epoch: i32) -> Vec<u8> {
    let voters = &export.voters;
    let mut head = vec![ControlRecord::SnapshotHeader(kafka::SnapshotHeaderRecord::default())];
    if !voters.is_empty() {
        let level = kafka::KraftVersionRecord { version: 0, k_raft_version: DYNAMIC_QUORUM };
        let voters = kafka::VotersRecord { version: 0, voters: voters.iter().map(voter).collect() };
        head.extend([ControlRecord::KraftVersion(level), ControlRecord::Voters(voters)]);
    }
    let mut file = BatchFile::new(Offset::ZERO, epoch);
    file.control(&head);
    file.data(&export.records, export.level);
    file.control(&[ControlRecord::SnapshotFooter(kafka::SnapshotFooterRecord::default())]);
    file.bytes
}

fn voter(voter: &Voter) -> kafka::Voter {
    let endpoint = |at: &Endpoint| kafka::VoterEndpoint {
        name: text(&at.listener),
        host: text(&at.host),
        port: at.port,
    };
    kafka::Voter {
        voter_id: voter.id.get(),
        voter_directory_id: voter.directory,
        endpoints: voter.endpoints.iter().map(endpoint).collect(),
        k_raft_version_feature: kafka::KraftVersionFeature {
            min_supported_version: 0,
            max_supported_version: DYNAMIC_QUORUM,
        },
    }
}

/// The content of a file of batches with consecutive offsets.
pub(super) struct BatchFile {
    pub(super) bytes: Vec<u8>,
    next: Offset,
    epoch: LeaderEpoch,
}

impl BatchFile {
    pub(super) fn new(base: Offset, epoch: i32) -> Self {
        Self { bytes: Vec::new(), next: base, epoch: LeaderEpoch(epoch) }
    }

    /// Appends metadata records for this level of `metadata.version`, in as many batches as they
    /// need.
    pub(super) fn data(&mut self, records: &[MetadataRecord], level: i16) {
        let mut batch = self.builder(false);
        for record in records {
            let has_dirs =
                matches!(record, MetadataRecord::Partition(_)) && level >= DIRECTORIES_LEVEL;
            batch.append(TIMESTAMP, None, Some(&record.encode(has_dirs.into())), &[]);
            if batch.size_in_bytes() >= BATCH_BYTES {
                let full = std::mem::replace(&mut batch, self.builder(false));
                self.close(full);
            }
        }
        self.close(batch);
    }

    fn control(&mut self, records: &[ControlRecord]) {
        let mut batch = self.builder(true);
        for (kind, value) in records.iter().map(ControlRecord::encode) {
            batch.append(TIMESTAMP, Some(&kind.key()), Some(&value), &[]);
        }
        self.close(batch);
    }

    fn builder(&self, control: bool) -> BatchBuilder {
        BatchBuilder::new(BatchOptions {
            control,
            leader_epoch: self.epoch,
            ..BatchOptions::default()
        })
    }

    fn close(&mut self, batch: BatchBuilder) {
        if !batch.is_empty() {
            let batch =
                batch.build(self.next).expect("the batch is small, uncompressed and not empty");
            self.next = batch.header().next_offset();
            self.bytes.extend_from_slice(batch.bytes());
        }
    }
}
