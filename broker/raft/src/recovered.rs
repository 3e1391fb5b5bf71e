//! Reads the metadata log at startup, and checks it before anything is written.

use std::path::Path;
use std::sync::Arc;

use engine::metadata::Endpoint;
use openraft::EntryPayload;
use storage::dir::DirectoryId;
use storage::disk::AnyDisk;

use super::addresses::Addresses;
use super::confirmed::ConfirmedStates;
use super::journal::{self, Contents, Journal, JournalOptions};
use super::options::{Deps, METADATA_DIR_NAME, RaftOptions};
use super::snapshot::{self, AppliedState, Snapshots};
use super::stale_disk::peer_addresses;
use super::start_error::StartError;
use super::types::{Member, Membership};
use super::writer::CONFIRMED_FILE;

/// The state recovered from the disk.
pub(crate) struct Recovered {
    pub(crate) journal: Journal,
    pub(crate) contents: Contents,
    pub(crate) snapshots: Snapshots,
    pub(crate) saved: Option<AppliedState>,
    /// The states that other members have confirmed to this node.
    pub(crate) known: ConfirmedStates,
}

impl Recovered {
    /// Reads the log, and checks that it is complete and belongs to this node.
    pub(crate) async fn load(
        disk: AnyDisk,
        options: &RaftOptions,
        deps: &Deps,
    ) -> Result<Self, StartError> {
        let dir = options.log_dir.join(METADATA_DIR_NAME);
        let journal =
            JournalOptions { segment_bytes: options.segment_bytes, ..JournalOptions::default() };
        let read = {
            let dir = dir.clone();
            move || Self::read(disk, &dir, journal)
        };
        let read = deps.platform.workers.run(read).await;
        let found = read.map_err(|panicked| StartError::Failed(panicked.to_string()))??;
        let contents = &found.contents;
        let saved = found.saved.as_ref();
        check_consistent(contents, saved, &dir)?;
        check_owner(contents, saved, options, &dir)?;
        if let Some(saved) = saved {
            saved.image.features().check_known(&deps.controller.features)?;
        }
        Ok(found)
    }

    /// Returns the addresses of the controllers that may be ahead of this log.
    pub(crate) fn controllers(
        &self,
        options: &RaftOptions,
        addresses: &Addresses,
    ) -> Vec<Arc<[Endpoint]>> {
        peer_addresses(membership(&self.contents, self.saved.as_ref()), options, addresses)
    }

    /// Reads the journal, the confirmed states and the snapshot. Blocks on the disk.
    pub(crate) fn read(
        disk: AnyDisk,
        dir: &Path,
        options: JournalOptions,
    ) -> Result<Self, StartError> {
        // Opening the journal would create an empty one, in which this node has never voted.
        if snapshot::is_in(&disk, dir) && !journal::is_in(&disk, dir) {
            return Err(missing_file(dir, "has a snapshot but no journal"));
        }
        let (journal, contents) = Journal::open(disk.clone(), dir, options)?;
        let known = ConfirmedStates::read(&disk, dir).map_err(|error| {
            StartError::Unreadable(format!("{}: {error}", dir.join(CONFIRMED_FILE).display()))
        })?;
        let (snapshots, saved) = Snapshots::open(disk, dir)?;
        Ok(Self { journal, contents, snapshots, saved, known })
    }
}

/// Checks that the journal and the snapshot are consistent, before anything is written to them.
pub(crate) fn check_consistent(
    contents: &Contents,
    saved: Option<&AppliedState>,
    dir: &Path,
) -> Result<(), StartError> {
    let applied = saved.and_then(|saved| saved.last_applied);
    let covered = applied.map(|last| last.index);
    if let Some(purged) = contents.purged
        && covered < Some(purged.index)
    {
        let what =
            format!("starts after entry {}, and no snapshot covers earlier ones", purged.index);
        return Err(missing_file(dir, &what));
    }
    // A node that has entries from a term has also recorded a vote in that term, either by voting
    // or by following the term's leader.
    let voted = contents.vote.map(|vote| vote.leader_id.term);
    if voted < applied.map(|last| last.leader_id.term) {
        return Err(missing_file(dir, "has a journal that is older than its snapshot"));
    }
    Ok(())
}

fn missing_file(dir: &Path, what: &str) -> StartError {
    let dir = dir.display();
    StartError::Unreadable(format!(
        "{dir} {what}: a file is missing. In a cluster, start this node with empty log directories: it copies everything from the others. \
         A single broker needs a backup of the directory"
    ))
}

/// Checks that the log belongs to this node. A node that was removed while it was down may rejoin,
/// but not create a cluster.
fn check_owner(
    contents: &Contents,
    saved: Option<&AppliedState>,
    options: &RaftOptions,
    dir: &Path,
) -> Result<(), StartError> {
    match membership(contents, saved) {
        Some(membership) if !may_be_ours(membership, options) => Err(StartError::OtherVoter {
            dir: dir.into(),
            found: names(membership),
            node: options.node_id,
            id: options.directory_id,
        }),
        _ => Ok(()),
    }
}

/// Returns the latest membership in the log.
pub(crate) fn membership<'a>(
    contents: &'a Contents,
    saved: Option<&'a AppliedState>,
) -> Option<&'a Membership> {
    let in_log = contents.entries.values().rev().find_map(|entry| match &entry.payload {
        EntryPayload::Membership(membership) => Some(membership),
        EntryPayload::Blank | EntryPayload::Normal(_) => None,
    });
    in_log.or(saved.map(|saved| saved.membership.membership()))
}

fn may_be_ours(membership: &Membership, options: &RaftOptions) -> bool {
    match membership.get_node(&options.directory_id) {
        Some(me) => me.node_id == options.node_id,
        None => {
            options.initial_voters.is_empty()
                && !membership.nodes().any(|(_, member)| member.node_id == options.node_id)
        }
    }
}

fn names(membership: &Membership) -> String {
    let name = |(id, member): (&DirectoryId, &Member)| {
        format!("node {} with directory.id {id}", member.node_id)
    };
    membership.nodes().map(name).collect::<Vec<_>>().join(", ")
}
