//! The stale disk check: a starting member asks the other controllers whether its disk is older
//! than the state that it has [confirmed](super::confirmed) to them.
//!
//! A disk is stale if an operator has restored it from a backup. The check is the first step after
//! the log is opened. It asks all controllers at once. Those that do not respond in time do not
//! delay the start, since a cluster must be able to start with a machine missing, but they are
//! asked again.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::metadata::Endpoint;
use futures::future::join_all;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use tokio::time::{sleep, timeout};

use super::addresses::Addresses;
use super::message::{LastKnownState, Message, Response};
use super::network::{MessageClass, Transport};
use super::options::{Deps, METADATA_DIR_NAME, RaftOptions};
use super::types::{DurableState, Membership};
use super::writer::{CONFIRMED_FILE, Writer};

/// The timeout for another controller's response.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The delay before unresponsive controllers are asked again. Shorter than an election.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Checks at startup that this member's disk holds all the state that it has confirmed.
pub(crate) struct StaleDiskCheck {
    node: NodeId,
    /// The id and path of the log's directory.
    directory: (DirectoryId, PathBuf),
    /// True if `sapwood server adopt` has prepared the disk.
    is_adopted: bool,
    writer: Writer,
    /// The first entry that has not been applied, either from a snapshot or from the log.
    next: Arc<AtomicU64>,
    /// The addresses of the controllers to ask.
    controllers: Vec<Arc<[Endpoint]>>,
    transport: Arc<dyn Transport>,
}

/// Controllers that have not responded yet.
type Unresponsive = Vec<Arc<[Endpoint]>>;

impl StaleDiskCheck {
    /// Creates the check for the log of `writer`. All entries below `next` are applied.
    pub(crate) fn new(
        options: &RaftOptions,
        (writer, next): (Writer, Arc<AtomicU64>),
        controllers: Vec<Arc<[Endpoint]>>,
        deps: &Deps,
    ) -> Self {
        Self {
            node: options.node_id,
            directory: (options.directory_id, options.log_dir.clone()),
            is_adopted: options.adopted.as_ref().is_some_and(|adopted| !adopted.is_restored()),
            writer,
            next,
            controllers,
            transport: Arc::clone(&deps.transport),
        }
    }

    /// Asks all controllers, and returns those that have not responded.
    ///
    /// # Errors
    /// If the disk is older than the state that this node has confirmed to another controller.
    pub(crate) async fn run(&self) -> Result<Unresponsive, String> {
        self.call_all(self.controllers.clone()).await
    }

    /// Asks the unresponsive controllers until they respond. This is needed after a power failure,
    /// when all members start at the same time.
    ///
    /// # Errors
    /// As for [`StaleDiskCheck::run`].
    pub(crate) async fn retry_unresponsive(
        &self,
        mut unresponsive: Unresponsive,
    ) -> Result<(), String> {
        while !unresponsive.is_empty() {
            sleep(RETRY_DELAY).await;
            unresponsive = self.call_all(unresponsive).await?;
        }
        Ok(())
    }

    /// Returns the state of the disk, or `None` if this node has never voted. A snapshot received
    /// from a leader may be ahead of the journal, so its entries count too.
    fn on_disk(&self) -> Option<DurableState> {
        let next = self.next.load(Ordering::Acquire);
        let synced = self.writer.synced();
        synced.map(|synced| DurableState { entries: synced.entries.max(next), ..synced })
    }

    async fn call_all(&self, controllers: Unresponsive) -> Result<Unresponsive, String> {
        let answers = join_all(controllers.iter().map(|at| self.call(at))).await;
        let mut unresponsive = Vec::new();
        for (at, answer) in controllers.into_iter().zip(answers) {
            match answer {
                Some(Response::ConfirmedState(remembered)) => self.compare(remembered)?,
                // Any other answer, such as a refusal, says nothing about this disk.
                Some(_) => {}
                None => unresponsive.push(at),
            }
        }
        Ok(unresponsive)
    }

    async fn call(&self, at: &Arc<[Endpoint]>) -> Option<Response> {
        let message = Message::GetConfirmedState(self.directory.0).encode(None, self.node);
        let answer =
            timeout(ANSWER_WAIT_MAX, self.transport.call(at, MessageClass::Urgent, message));
        Response::decode(&answer.await.ok()?.ok()?).ok()
    }

    fn compare(&self, LastKnownState { by, confirmed }: LastKnownState) -> Result<(), String> {
        // By now the disk has everything that this node has confirmed since its start.
        let on_disk = self.on_disk();
        if on_disk >= confirmed {
            return Ok(());
        }
        if confirmed.is_some_and(|state| state == DurableState::abandoned(state.leader)) {
            return Err(format!(
                "node {by} has recovered the quorum without this disk, so their metadata and partitions may differ. Keep the disk if you \
                 need its records, and start this node with an empty one: it copies everything from the others"
            ));
        }
        if self.is_adopted && on_disk.is_none() {
            return Err(format!(
                "this node was released and adopted again, but node {by} still belongs to the cluster from before the release. The \
                 partitions are unchanged; keep this disk. Stop all nodes, and run `sapwood server release` and `sapwood server adopt` on \
                 the others too. See \"Troubleshooting\" in docs/migrating/adoption.md"
            ));
        }
        let local_state = described(on_disk);
        let confirmed_state = described(confirmed);
        let dir = self.directory.1.display();
        Err(format!(
            "this disk is out of date: the metadata log in {dir} has {local_state}, but node {by} remembers {confirmed_state}. The disk was probably \
             restored from a copy, so its partitions lack acknowledged records too. Start this node with an empty disk: it copies \
             everything from the others. If all nodes were restored from copies, delete {METADATA_DIR_NAME}/{CONFIRMED_FILE} on each node instead"
        ))
    }
}

/// Returns the addresses of the other voters and of the controllers in the configuration.
pub(crate) fn peer_addresses(
    membership: Option<&Membership>,
    options: &RaftOptions,
    addresses: &Addresses,
) -> Vec<Arc<[Endpoint]>> {
    let me = options.directory_id;
    let voters = membership.into_iter().flat_map(|membership| {
        let voters = membership.voter_ids().filter(move |id| *id != me);
        voters.filter_map(|id| Some(addresses.learn(id, membership.get_node(&id)?)))
    });
    let mut known: Vec<_> = voters.chain(options.controllers.iter().cloned()).collect();
    let host_and_port = |at: &Endpoint| (Arc::clone(&at.host), at.port);
    let mut seen: BTreeSet<_> = options.endpoints.iter().map(host_and_port).collect();
    known.retain(|at| at.first().is_some_and(|at| seen.insert(host_and_port(at))));
    known
}

fn described(state: Option<DurableState>) -> String {
    let Some(DurableState { term, entries, .. }) = state else { return "nothing".into() };
    format!("{entries} entries and a vote in term {term}")
}
