//! Quorum recovery: makes a stopped voter the only one, after a majority of the voters is lost for good.
//!
//! Raft needs a majority to change its voters, so the change is written straight to the journal, as an entry of a new term. This
//! gives up Raft's guarantee: entries that only the lost voters had are gone. `docs/decisions/quorum-recovery.md` has the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use storage::disk::Disk;

use super::journal::{JournalOptions, JournalRecord};
use super::options::METADATA_DIR_NAME;
use super::recovered::{Recovered, check_consistent, membership};
use super::start_error::StartError;
use super::types::{Entry, LeaderId, LogId, Membership, Payload, Vote};
use crate::metadata::Endpoint;

/// The number of terms that a recovery skips, because the lost voters may have held elections that this node never saw.
const TERMS_SKIPPED: u64 = 1_000;

/// The metadata log of a stopped node. The caller holds the lock of its directory.
pub(crate) struct QuorumRecovery<D: Disk> {
    log: Recovered<D>,
    last: LogId,
    membership: Membership,
}

impl<D: Disk> QuorumRecovery<D> {
    /// Reads the metadata log in this log dir. Blocks on the disk.
    pub(crate) fn open(disk: D, log_dir: &Path) -> Result<Self, StartError> {
        let dir = log_dir.join(METADATA_DIR_NAME);
        let log = Recovered::read(disk, &dir, JournalOptions::default())?;
        let (contents, saved) = (&log.contents, log.saved.as_ref());
        check_consistent(contents, saved, &dir)?;
        if contents.last() < saved.and_then(|saved| saved.last_applied) {
            let why =
                "the node stopped while it installed a snapshot. Start it, stop it, and try again";
            return Err(StartError::Unreadable(why.into()));
        }
        match contents.last().zip(membership(contents, saved).cloned()) {
            Some((last, membership)) => Ok(Self { log, last, membership }),
            None => Err(StartError::Unreadable("this node has never joined a cluster".into())),
        }
    }

    /// Returns the term and the index of the last entry. The log with the greatest pair is the most complete one.
    pub(crate) fn last_entry(&self) -> (u64, u64) {
        (self.last.leader_id.term, self.last.index)
    }

    /// Returns the voters according to the log.
    pub(crate) fn voters(&self) -> BTreeMap<DirectoryId, NodeId> {
        let node = |id| Some((id, self.membership.get_node(&id)?.node_id));
        self.membership.voter_ids().filter_map(node).collect()
    }

    /// Returns the controller listeners of all members.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.membership.nodes().flat_map(|(_, member)| &member.endpoints)
    }

    /// Makes `me` the only voter. The other members become observers, so a lost voter that returns follows this log.
    pub(crate) fn keep_only(mut self, me: DirectoryId) -> std::io::Result<()> {
        let members: BTreeMap<_, _> =
            self.membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
        let membership = Membership::new(vec![BTreeSet::from([me])], members)
            .map_err(|error| std::io::Error::other(error.to_string()))?;
        let voted = self.log.contents.vote.map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(self.last.leader_id.term) + TERMS_SKIPPED;
        let log_id =
            LogId { leader_id: LeaderId { term, node_id: me }, index: self.last.index + 1 };
        let entry = Entry { log_id, payload: Payload::Membership(membership) };
        // The vote comes first: after a crash in between, the log is valid and the recovery can be repeated.
        let records = [JournalRecord::Vote(Vote::new(term, me)), JournalRecord::Entry(entry)];
        self.log.journal.write(&records)?;
        self.log.journal.sync()
    }
}
