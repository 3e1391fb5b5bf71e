//! The metadata log of a stopped node, for the commands that work on it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use engine::metadata::{Endpoint, Image, framing};
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use storage::disk::AnyDisk;

use super::journal::JournalOptions;
use super::options::METADATA_DIR_NAME;
use super::recovered::{Recovered, check_consistent, membership};
use super::snapshot::AppliedState;
use super::start_error::StartError;
use super::types::{LogId, Member, Membership, Payload};

/// The metadata log of a stopped node. The caller holds the lock of its directory.
#[expect(missing_debug_implementations, reason = "it holds the whole metadata log")]
pub struct StoppedLog {
    pub(crate) disk: AnyDisk,
    pub(crate) dir: PathBuf,
    pub(crate) log: Recovered,
    pub(crate) last: LogId,
    pub(crate) membership: Membership,
}

impl StoppedLog {
    /// Reads the metadata log in this log dir. Blocks on the disk.
    pub fn open(disk: AnyDisk, log_dir: &Path) -> Result<Self, StartError> {
        let dir = log_dir.join(METADATA_DIR_NAME);
        let log = Recovered::read(disk.clone(), &dir, JournalOptions::default())?;
        let contents = &log.contents;
        let saved = log.saved.as_ref();
        check_consistent(contents, saved, &dir)?;
        if contents.last() < saved.and_then(|saved| saved.last_applied) {
            let reason =
                "the node stopped while it installed a snapshot. Start it, stop it, and try again";
            return Err(StartError::Unreadable(reason.into()));
        }
        match contents.last().zip(membership(contents, saved).cloned()) {
            Some((last, membership)) => Ok(Self { disk, dir, log, last, membership }),
            None => Err(StartError::Unreadable("this node has never joined a cluster".into())),
        }
    }

    /// Returns the voters according to the log.
    pub fn voters(&self) -> BTreeMap<DirectoryId, NodeId> {
        let node = |id| Some((id, self.membership.get_node(&id)?.node_id));
        self.membership.voter_ids().filter_map(node).collect()
    }

    /// Returns the controller listeners of all members.
    pub fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.membership.nodes().flat_map(|(_, member)| &member.endpoints)
    }

    /// Returns the voters and the other members.
    pub fn members(&self) -> impl Iterator<Item = (DirectoryId, &Member)> {
        self.membership.nodes().map(|(id, member)| (*id, member))
    }

    /// Returns the term and the index of the last entry, which may be uncommitted.
    pub fn end(&self) -> (u64, u64) {
        (self.last.leader_id.term, self.last.index)
    }

    /// Returns the image at the end of the log.
    pub fn replay(&self) -> io::Result<Image> {
        let saved = self.log.saved.as_ref();
        let mut image = saved.map(|saved| saved.image.clone()).unwrap_or_default();
        for (_, entry) in self.log.contents.entries.range(saved.map_or(0, AppliedState::next)..) {
            if let Payload::Normal(batch) = &entry.payload {
                image = image.apply(&framing::decode(&batch.records).map_err(io::Error::other)?);
            }
        }
        Ok(image)
    }
}
