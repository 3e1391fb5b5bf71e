//! The components of a controller: Raft, and everything else that the
//! [loop](super::controller_loop) needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::errors::{InitializeError, RaftError};
use platform::watch;
use storage::dir::DirectoryId;

use super::addresses::Addresses;
use super::adopted::Adopted;
use super::check_quorum::Contact;
use super::confirmed::Confirmations;
use super::log_store::LogStore;
use super::mailboxes::Mailboxes;
use super::membership::Members;
use super::stale_disk::StaleDiskCheck;
use super::state_machine::{Raft, StateMachine};
use super::types::{Member, error_text};
use super::writer::Writer;

/// The Raft instance and the other components that the controller loop uses.
pub(crate) struct RaftComponents {
    pub(crate) raft: Raft,
    pub(crate) state_machine: StateMachine,
    pub(crate) log: LogStore,
    pub(crate) writer: Writer,
    pub(crate) addresses: Addresses,
    pub(crate) members: Arc<Members>,
    pub(crate) contact: Contact,
    pub(crate) mailboxes: Mailboxes,
    pub(crate) confirmations: Confirmations,
    pub(crate) stale_disk: Arc<StaleDiskCheck>,
    /// The initial voters for an empty log; empty if this node waits to join a cluster.
    pub(crate) initial_voters: BTreeMap<DirectoryId, Member>,
    /// The metadata with which this node would create a cluster.
    pub(crate) adopted: Option<Arc<Adopted>>,
    /// The number of bytes that the journal keeps preallocated.
    pub(crate) headroom: u64,
}

impl RaftComponents {
    /// Joins the quorum, unless the disk is stale. The returned future repeats the check with
    /// controllers that did not respond, and fails if one of them finds the disk stale.
    pub(crate) async fn begin(
        &self,
        is_participating: &watch::Sender<bool>,
    ) -> Result<BoxFuture<'static, Result<(), String>>, String> {
        let unresponsive = self.stale_disk.run().await?;
        // Discovery waits for the signal, and may create a cluster if it finds the log empty. So
        // the first entry must be written before it.
        begin(&self.raft, &self.initial_voters, self.adopted.as_deref()).await?;
        is_participating.send_replace(true);
        let stale_disk = Arc::clone(&self.stale_disk);
        Ok(async move { stale_disk.retry_unresponsive(unresponsive).await }.boxed())
    }
}

/// Initializes an empty log with the initial voters. A single voter stands for election at once,
/// without waiting for an election timeout.
async fn begin(
    raft: &Raft,
    initial_voters: &BTreeMap<DirectoryId, Member>,
    adopted: Option<&Adopted>,
) -> Result<(), String> {
    let is_initialized = raft.is_initialized().await.map_err(error_text)?;
    // A crash may have left the vote that precedes the adopted snapshot.
    let is_interrupted = adopted.is_some() && raft.voter_ids().next().is_none();
    if is_initialized && !is_interrupted {
        let me = raft.metrics().borrow().id;
        if raft.voter_ids().eq([me]) {
            raft.trigger().elect(false).await.map_err(error_text)?;
        }
    } else if !initial_voters.is_empty() {
        initialize(raft, initial_voters.clone(), adopted).await?;
    }
    Ok(())
}

/// Writes the first entry of the log, which lists the voters of a new cluster, or the first
/// snapshot if metadata was adopted.
pub(crate) async fn initialize(
    raft: &Raft,
    voters: BTreeMap<DirectoryId, Member>,
    adopted: Option<&Adopted>,
) -> Result<(), String> {
    if let Some(adopted) = adopted {
        let (vote, snapshot) = adopted.first_snapshot(voters)?;
        raft.install_full_snapshot(vote, snapshot).await.map_err(error_text)?;
        return raft.trigger().elect(false).await.map_err(error_text);
    }
    match raft.initialize(voters).await {
        // Another node was faster: it has already requested a vote, or sent the first entry.
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}
