//! The failure detector: detects that a process has died, without waiting for a timeout.
//!
//! A process that ends closes its connections and ports. So whenever a connection from another node
//! ends, this node checks whether that node's ports are still open. If they refuse connections,
//! there is no need to wait for a timeout: a broker is fenced, and an active controller is
//! replaced. A machine without power or network does not respond, and the usual timeouts apply.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::BrokerGone;
use engine::metadata::{Broker, Endpoint, Image};
use platform::watch;
use protocol::ids::NodeId;
use tokio::time::sleep;
use tracing::{debug, info};

use super::inbox::ControllerInbox;
use super::network::Transport;
use super::quorum::QuorumInfo;
use super::receiver::LocalMember;

/// The timeout for reporting a dead broker to the active controller.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(5);

/// The delays between probes of a port that is still open: an exiting process closes its
/// connections before its ports.
const PROBE_DELAYS: [Duration; 5] = [
    Duration::ZERO,
    Duration::from_millis(10),
    Duration::from_millis(50),
    Duration::from_millis(250),
    Duration::from_millis(1_000),
];

/// The delay that staggers the nodes' elections. Simultaneous candidates would split the vote.
const ELECTION_STAGGER: Duration = Duration::from_millis(100);

/// Detects that another node's process has died, without waiting for a timeout. Clones share their
/// state.
#[derive(Clone)]
pub(crate) struct FailureDetector {
    pub(crate) node: NodeId,
    pub(crate) inbox: ControllerInbox,
    pub(crate) images: watch::Receiver<Arc<Image>>,
    pub(crate) quorum: watch::Receiver<QuorumInfo>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) local: Arc<dyn LocalMember>,
}

impl FailureDetector {
    /// Handles the end of a connection from `node`.
    pub(crate) async fn connection_closed(&self, node: NodeId) {
        let leader = self.quorum.borrow().leader;
        if leader == Some(self.node) {
            let broker = self.images.borrow().brokers().get(node).cloned();
            self.check_brokers(broker.into_iter().collect()).await;
        } else if leader == Some(node) {
            self.take_over(node).await;
        }
    }

    /// Checks all brokers after this node has become the active controller: its predecessor may
    /// have missed a dead broker.
    pub(crate) async fn check_all_brokers(&self) {
        let brokers = self.images.borrow().brokers().active().cloned().collect();
        self.check_brokers(brokers).await;
    }

    async fn check_brokers(&self, brokers: Vec<Arc<Broker>>) {
        for broker in brokers.into_iter().filter(|one| one.id != self.node && !one.fenced) {
            if !self.has_died(&broker.endpoints.as_slice().into()).await {
                continue;
            }
            info!(broker = %broker.id, "a broker's process has ended; fencing the broker");
            let gone = BrokerGone { id: broker.id, epoch: broker.epoch };
            if let Err(error) = self.inbox.call(gone.into(), REPORT_WAIT_MAX).await {
                debug!(broker = %broker.id, %error, "cannot fence the broker now; it is fenced when its session ends");
            }
        }
    }

    async fn has_died(&self, endpoints: &Arc<[Endpoint]>) -> bool {
        for pause in PROBE_DELAYS {
            sleep(pause).await;
            if self.transport.is_refused(endpoints).await {
                return true;
            }
        }
        false
    }

    /// Stands for election if the active controller has died.
    async fn take_over(&self, leader: NodeId) {
        let (endpoints, rank) = {
            let quorum = self.quorum.borrow();
            let Some(leading) = quorum.leading() else { return };
            let others = quorum.voters.iter().filter(|voter| voter.id != leader);
            let mut ids: Vec<NodeId> = others.map(|voter| voter.id).collect();
            ids.sort_unstable();
            let rank = ids.iter().position(|id| *id == self.node);
            (Arc::clone(&leading.endpoints), rank)
        };
        let Some(rank) = rank else { return };
        if !self.has_died(&endpoints).await {
            return;
        }
        sleep(ELECTION_STAGGER * u32::try_from(rank).unwrap_or(u32::MAX)).await;
        if self.quorum.borrow().leader != Some(leader) {
            return;
        }
        info!(%leader, "the active controller's process has ended; standing for election");
        if let Err(error) = self.local.take_over().await {
            debug!(error, "cannot start an election now; it starts after the election timeout");
        }
    }
}
