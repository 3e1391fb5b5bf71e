//! Quorum recovery: makes a stopped voter the only one, after a majority of the voters is
//! permanently lost.
//!
//! Raft needs a majority to change its voters, so the change is written directly to the journal, as
//! an entry of a new term. This gives up Raft's guarantee: entries that only the lost voters had
//! are gone. `docs/decisions/quorum.md` has the reasons.
//!
//! No other member may keep its disk, because it may have acted on those entries. A recovery is
//! therefore limited to clusters in which the loss of the majority leaves a single node, and the
//! metadata logs of all other members are refused from then on.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use engine::metadata::{
    Image, LeaderChange, MetadataVersion, PartitionChangeRecord, ProducerIdsRecord, Record, framing,
};
use storage::dir::DirectoryId;
use storage::disk::{Disk, write_file};

use super::journal::JournalRecord;
use super::stopped_log::StoppedLog;
use super::types::{Batch, DurableState, Entry, LeaderId, LogId, Membership, Payload, Vote};
use super::writer::CONFIRMED_FILE;

/// The number of terms that a recovery skips, because the lost voters may have held elections that
/// this node never saw.
const TERMS_SKIPPED: u64 = 1_000;

/// The size of the largest cluster in which the loss of a majority leaves only one node.
const MEMBERS_MAX: usize = 3;

impl StoppedLog {
    /// Returns whether the loss of a majority leaves no node but this one: all members are voters,
    /// and there are at most three.
    pub fn has_single_survivor(&self) -> bool {
        let members = self.membership.nodes().count();
        members <= MEMBERS_MAX && self.voters().len() == members
    }

    /// Makes `me` the only voter. The membership changes last, so that a recovery can be repeated
    /// after a crash.
    pub fn force_single_voter(mut self, me: DirectoryId) -> io::Result<()> {
        let members: BTreeMap<_, _> =
            self.membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
        // The stale disk check refuses the old disks of the other members from now on.
        for id in members.keys().filter(|id| **id != me) {
            self.log.known.record(*id, DurableState::abandoned(me));
        }
        // The others stay members, but no longer vote.
        let membership = Membership::new(vec![BTreeSet::from([me])], members)
            .map_err(|error| io::Error::other(error.to_string()))?;
        let voted = self.log.contents.vote.map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(self.last.leader_id.term) + TERMS_SKIPPED;
        let entry = |index, payload| {
            let log_id = LogId { leader_id: LeaderId { term, node_id: me }, index };
            JournalRecord::Entry(Entry { log_id, payload })
        };
        let records = [
            JournalRecord::Vote(Vote::new(term, me)),
            entry(self.last.index + 1, Payload::Normal(skip_used_ids(&self.replay()?))),
            entry(self.last.index + 2, Payload::Membership(membership)),
        ];
        // The refusal of the old disks must be durable before this node can lead without them.
        write_file(
            &self.disk,
            &self.dir.join(CONFIRMED_FILE),
            self.log.known.to_text().as_bytes(),
        )?;
        self.disk.sync_dir(&self.dir)?;
        self.log.journal.write(&records)?;
        self.log.journal.sync()
    }
}

/// Returns records that skip the producer ids and the leader epochs that the lost voters may have
/// assigned.
fn skip_used_ids(image: &Image) -> Batch {
    let next = image.producer_ids().unused_id();
    let mut changes = vec![Record::from(ProducerIdsRecord { next })];
    for topic in image.topics().iter() {
        for (index, partition) in topic.numbered() {
            let epoch = partition.unused_epoch();
            let leader = Some(LeaderChange { leader: partition.leader, epoch });
            let change = partition.next_change(topic.id, index);
            changes.push(PartitionChangeRecord { leader, ..change }.into());
        }
    }
    let mut records = Vec::new();
    framing::encode(&changes, MetadataVersion::FIRST, &mut records);
    Batch { records: records.into() }
}
