//! Adopted metadata: the image that `sapwood server adopt` has read from Apache Kafka, until a
//! cluster is created with it.
//!
//! ```text
//! __cluster_metadata-0/adopted
//!
//! magic     u32   "SWAD"
//! crc       u32   CRC-32 (IEEE) of everything after it
//! version   u8    0
//! end       the epoch and the end offset of Kafka's log
//! voters    the node ids of Kafka's voters
//! records   to the end
//! ```
//!
//! Each node adopts its own copy of Kafka's log, and the copies may end at different offsets. As in
//! a Raft election, the voter with the greatest [`LogEnd`] in a majority has everything that Kafka
//! committed, so it creates the cluster ([`super::discovery`]).
//!
//! That voter installs its image as a snapshot, as if Kafka's last leader had sent it. The image
//! and the first membership therefore become durable together, terms and indexes continue Kafka's
//! epochs and offsets, and the other nodes receive the image like any other snapshot.
//!
//! `sapwood server restore` writes the same file. All its nodes have the same image, so any
//! restored controller may create the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use engine::metadata::codec::{Field, structs};
use engine::metadata::{Image, framing};
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use storage::checkpoint::{read_if_exists, replace};
use storage::dir::{DirectoryId, METADATA_DIR};
use storage::disk::{AnyDisk, Disk};

use super::snapshot::{
    AppliedState, DecodeError, Snapshot, SnapshotBytes, verify_checksum, with_checksum,
};
use super::types::{LeaderId, LogId, Member, Membership, StoredMembership, Vote, error_text};

const FILE_NAME: &str = "adopted";
const MAGIC: u32 = u32::from_be_bytes(*b"SWAD");
const VERSION: u8 = 0;

/// The metadata read from Apache Kafka or from a backup, kept until a cluster is created with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adopted {
    /// The end of this node's copy of Kafka's metadata log.
    pub end: LogEnd,
    /// The voters of Kafka's quorum.
    pub voters: Vec<NodeId>,
    /// The first image of the cluster.
    pub image: Image,
}

/// The end of a copy of Kafka's metadata log. The copy that is more up to date compares greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The epoch of the last batch.
    pub epoch: LeaderEpoch,
    /// The offset after the last record.
    pub offset: Offset,
}

structs! {
    LogEnd { epoch, offset }
}

impl Adopted {
    /// Returns the metadata of a restore. It has an end, so a controller that was not restored
    /// leaves the creation of the cluster to one that was.
    pub fn restored(image: Image) -> Self {
        Self { end: LogEnd { epoch: LeaderEpoch(1), offset: Offset(1) }, voters: Vec::new(), image }
    }

    /// Returns whether it comes from a backup. The metadata of Kafka has no incremental series of
    /// backups.
    pub fn is_restored(&self) -> bool {
        self.image.remote().last_generation().is_some()
    }

    /// Stores the metadata durably in a metadata dir, which must have the directory of the log.
    pub fn write(&self, disk: &AnyDisk, log_dir: &Path) -> io::Result<()> {
        let mut content = vec![VERSION];
        self.end.put(&mut content);
        self.voters.put(&mut content);
        let level = self.image.features().metadata_version();
        framing::encode(&self.image.to_records(), level, &mut content);
        replace(disk, &log_dir.join(METADATA_DIR), FILE_NAME, &with_checksum(MAGIC, &content))
    }

    /// Reads the metadata that a metadata dir has adopted. Returns `None` if there is none.
    pub fn read(disk: &AnyDisk, log_dir: &Path) -> io::Result<Option<Self>> {
        let path = path(log_dir);
        let Some(bytes) = read_if_exists(disk, &path)? else { return Ok(None) };
        let invalid = |reason: DecodeError| {
            io::Error::new(io::ErrorKind::InvalidData, format!("{}: {reason}", path.display()))
        };
        Self::decode(&bytes).map(Some).map_err(invalid)
    }

    /// Removes the file once the node has joined its cluster, so that the outdated image can never
    /// bootstrap another one.
    pub fn remove(disk: &AnyDisk, log_dir: &Path) -> io::Result<()> {
        disk.remove_file(&path(log_dir))?;
        disk.sync_dir(&log_dir.join(METADATA_DIR))
    }

    /// Checks that these nodes, which have adopted their logs, are a majority of Kafka's voters.
    /// Any other set may lack committed changes.
    pub(crate) fn check_majority(&self, nodes: &[NodeId]) -> Result<(), String> {
        let missing = self.voters.iter().filter(|voter| !nodes.contains(voter));
        let missing: Vec<String> = missing.map(ToString::to_string).collect();
        if missing.is_empty() || 2 * missing.len() < self.voters.len() {
            return Ok(());
        }
        Err(format!(
            "the cluster cannot form without a majority of Kafka's voters; missing: {}. Run `sapwood server adopt` on them, and list \
             all controllers in controller.quorum.voters or controller.quorum.bootstrap.servers",
            missing.join(", ")
        ))
    }

    /// Returns the snapshot that creates a cluster with these voters, and the vote to install it
    /// with.
    pub(crate) fn first_snapshot(
        &self,
        voters: BTreeMap<DirectoryId, Member>,
    ) -> Result<(Vote, Snapshot), String> {
        let term = u64::try_from(self.end.epoch.get()).map_err(error_text)?;
        let index = u64::try_from(self.end.offset.get()).map_err(error_text)?;
        // This id stands for Kafka's last leader, which is not a member.
        let kafka = DirectoryId::from_random(0);
        let last_applied = Some(LogId { leader_id: LeaderId { term, node_id: kafka }, index });
        let ids: BTreeSet<DirectoryId> = voters.keys().copied().collect();
        let membership = Membership::new(vec![ids], voters).map_err(error_text)?;
        let membership = StoredMembership::new(last_applied, membership);
        let state = AppliedState { last_applied, membership, image: self.image.clone() };
        let snapshot =
            Snapshot { meta: state.meta(), snapshot: SnapshotBytes::received(state.encode()) };
        Ok((Vote::new_committed(term, kafka), snapshot))
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = verify_checksum(bytes, MAGIC, VERSION, "the adopted metadata")?;
        let end = Field::take(&mut input)?;
        let voters = Field::take(&mut input)?;
        let records = framing::decode(input.bytes(input.left())?)?;
        Ok(Self { end, voters, image: Image::default().apply(&records) })
    }
}

fn path(log_dir: &Path) -> PathBuf {
    log_dir.join(METADATA_DIR).join(FILE_NAME)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use engine::metadata::{ClusterRecord, PartitionRecord, TopicRecord};
    use protocol::ids::{PartitionIndex, TopicName};
    use storage::disk::MemDisk;

    use super::*;
    use crate::test_support::{ME, deps, make_log_dir, options, topic_id};
    use crate::{RaftHost, RaftOptions, StartError};

    fn adopted(voters: &[i32]) -> Adopted {
        let id = topic_id("logs");
        let name = TopicName::new("logs").expect("a valid name");
        let partition = PartitionRecord::new(id, PartitionIndex(0), &[ME], &[ME]);
        let image = Image::default().apply(&[
            ClusterRecord { cluster_id: "kafkas".into() }.into(),
            TopicRecord { id, name }.into(),
            PartitionRecord { leader: None, ..partition }.into(),
        ]);
        let end = LogEnd { epoch: LeaderEpoch(12), offset: Offset(4_802) };
        Adopted { end, voters: voters.iter().copied().map(NodeId).collect(), image }
    }

    async fn start(disk: &MemDisk, voters: &[i32]) -> Result<Arc<RaftHost>, StartError> {
        let options = RaftOptions { adopted: Some(Arc::new(adopted(voters))), ..options() };
        RaftHost::start(disk.any(), options, deps()).await
    }

    #[test]
    fn the_file_round_trips_until_it_is_removed() {
        let disk = MemDisk::new();
        let dir = Path::new("/log");
        make_log_dir(&disk);
        disk.create_dir(&dir.join(METADATA_DIR)).expect("the disk has space");
        disk.sync_dir(dir).expect("no fault");
        adopted(&[1, 2, 3]).write(&disk.any(), dir).expect("the disk has space");
        disk.crash(1);
        assert_eq!(Adopted::read(&disk.any(), dir).expect("readable"), Some(adopted(&[1, 2, 3])));
        Adopted::remove(&disk.any(), dir).expect("no fault");
        disk.crash(2);
        assert_eq!(Adopted::read(&disk.any(), dir).expect("readable"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_power_cut_during_cluster_creation_never_leaves_an_empty_cluster() {
        for cut in 0..40 {
            let disk = MemDisk::new();
            make_log_dir(&disk);
            disk.cut_power_after(cut);
            if let Ok(host) = start(&disk, &[1]).await {
                host.shutdown().await;
            }
            disk.crash(cut);
            let host = start(&disk, &[1]).await;
            let host = host.unwrap_or_else(|error| panic!("after a cut at {cut}: {error}"));
            assert_eq!(*host.image(), adopted(&[1]).image, "after a cut at {cut}");
            assert!(host.applied() > 4_802, "the indexes continue Kafka's offsets");
            host.shutdown().await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_of_three_voters_cannot_create_a_cluster_alone() {
        let disk = MemDisk::new();
        make_log_dir(&disk);
        let refused = start(&disk, &[1, 2, 3]).await.expect_err("it is a minority");
        assert!(refused.to_string().contains("missing: 2, 3"), "{refused}");
    }
}
