//! Links: copying topics, settings and group offsets from another cluster, which is called the
//! source.
//!
//! The metadata says which links exist, which topics belong to them, and in which state they are.
//! Each broker runs four tasks per link:
//!
//! | task | copies | on |
//! |---|---|---|
//! | `router`, with a `copier` per broker of the source | records | the leader of each partition |
//! | `offsets` | committed offsets | the coordinator of each group |
//! | `queues` | start offsets of share groups, and group settings | the active broker with the lowest id |
//! | `settings` | `topics`, their configurations, and `security` settings | the active broker with the lowest id |
//!
//! All but the first repeat a *sync* periodically: they read the source, and apply the differences.
//! The tasks keep only soft state, so any of them may be aborted and restarted at any time. Without
//! links, none of them runs. `admin` handles the requests of operators, and `change` switches or
//! finishes a link once `compare` has found no failed precondition. See docs/decisions/links.md.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod change;
pub(crate) mod client_settings;
mod compare;
mod copier;
pub(crate) mod describe;
pub mod metrics;
mod offsets;
pub(crate) mod peer;
mod queues;
mod router;
mod security;
mod settings;
mod source_metadata;
pub(crate) mod sources;
mod topics;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::platform::Connector;
use engine::controller::StopLinkedTopic;
use platform::Tasks;
use protocol::ids::TopicId;
use protocol::link::LinkSpec;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{error, warn};

use self::sources::{LinkSource, LinkSources};
use crate::access::Access;
use crate::context::NodeContext;
use crate::coordinators::groups::Groups;
use crate::logs::Partitions;
use crate::scheduling::MemoryPools;

/// The delay before the tasks of a link start again, after a panic or after its secrets could not
/// be decrypted.
const RESTART_DELAY: Duration = Duration::from_secs(5);

/// The state of this broker's links, and the parts of the broker that they use.
#[derive(Debug)]
pub struct LinkManager {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    access: Arc<Access>,
    groups: Arc<Groups>,
    /// The memory of the clients. Fetches from a source shrink while it is scarce.
    memory_pools: Arc<MemoryPools>,
    sources: LinkSources,
}

impl LinkManager {
    /// `connector` reaches the sources, so it must not use the TLS of the inter-broker listener.
    pub(crate) fn new(
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
        access: Arc<Access>,
        groups: Arc<Groups>,
        memory_pools: Arc<MemoryPools>,
        connector: Arc<dyn Connector>,
    ) -> Self {
        let sources = LinkSources::new(connector);
        Self { node, partitions, access, groups, memory_pools, sources }
    }
}

/// Starts the tasks that follow the links in the metadata.
pub(crate) fn start(manager: &Arc<LinkManager>, tasks: &Tasks) {
    tasks.spawn_restartable("the copying of links", manager, run);
}

/// Runs the tasks of all links, and restarts those of a link whose definition changes. Aborting it
/// aborts all of them.
async fn run(manager: Arc<LinkManager>) {
    let mut images = manager.node.controller.subscribe();
    // Dropping a set aborts its task.
    let mut running: BTreeMap<String, (LinkSpec, JoinSet<()>)> = BTreeMap::new();
    loop {
        let links = images.borrow_and_update().links().clone();
        running.retain(|name, (spec, _)| links.get(name).is_some_and(|link| link.spec == *spec));
        manager.sources.retain(&links);
        for spec in links.iter().map(|link| &link.spec) {
            if !running.contains_key(&spec.name) {
                let mut task = JoinSet::new();
                task.spawn(supervise(Arc::clone(&manager), spec.name.clone()));
                running.insert(spec.name.clone(), (spec.clone(), task));
            }
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}

/// Runs the tasks of one link. A panic, which a misbehaving source might cause, restarts them and
/// leaves the broker running.
async fn supervise(manager: Arc<LinkManager>, link: String) {
    let mut logged = None;
    loop {
        match manager.source(&link) {
            Ok(source) => {
                let mut tasks = JoinSet::new();
                tasks.spawn(router::run(Arc::clone(&manager), Arc::clone(&source)));
                tasks.spawn(offsets::run(Arc::clone(&manager), Arc::clone(&source)));
                tasks.spawn(queues::run(Arc::clone(&manager), Arc::clone(&source)));
                tasks.spawn(settings::run(Arc::clone(&manager), source));
                tasks.join_next().await;
                error!(link = link.as_str(), "a task of a link has failed; restarting the link");
            }
            Err(refusal) if logged.as_ref() == Some(&refusal) => {}
            Err(refusal) => {
                warn!(link = link.as_str(), %refusal, "cannot start a link; retrying every few seconds");
                logged = Some(refusal);
            }
        }
        sleep(RESTART_DELAY).await;
    }
}

/// Stops copying a topic. If the controller does not respond, the caller finds the same reason
/// again.
async fn stop_topic(manager: &LinkManager, source: &LinkSource, topic: TopicId, reason: &str) {
    let request = StopLinkedTopic { topic, reason: reason.into() };
    if manager.node.controller.submit(request).await == Ok(true)
        && let Some(topic) = manager.node.image().topics().by_id(topic)
    {
        source.report(format!("stopped topic {}: {reason}", topic.name));
    }
}
