//! Registration: a starting broker tells the controller its identity and its endpoints.

use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use engine::controller::{ControllerOnly, RegisterBroker, SubmitError};
use engine::metadata::Endpoint;
use platform::Platform;
use protocol::ErrorCode;
use protocol::replication::SAFE_REPLICAS;
use raft::RaftHost;
use storage::dir::{DirectoryId, Process};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::error::StartError;
use crate::Broker;
use crate::logs::dirs::LogDirs;

/// The backoff before a starting broker retries a request to the controller.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// Returns the registration of this process.
pub(super) fn registration(
    controller: &RaftHost,
    platform: &Platform,
    config: &BrokerConfig,
    logs: &LogDirs,
    endpoints: Vec<Endpoint>,
) -> RegisterBroker {
    let ids = logs.stores().filter_map(|dir| dir.identity().directory_id);
    RegisterBroker {
        id: config.cluster.node_id,
        cluster_id: logs.cluster_id().map(Arc::from),
        incarnation: Process::new_id(platform.random.uuid()),
        log_dirs: ids.map(DirectoryId::get).collect(),
        endpoints,
        rack: config.node.broker_rack.as_deref().map(Arc::from),
        fenced: !controller.is_alone(),
    }
}

/// Registers this process. Its epoch fences late requests from earlier processes of this node. If
/// the `node.id` is registered with other disks, the host may just have been replaced, so the
/// registration is retried until the old process's `session` timeout has expired.
pub(super) async fn register(
    controller: &RaftHost,
    registration: &RegisterBroker,
    session: Duration,
) -> Result<i64, StartError> {
    let deadline = Instant::now() + session + RETRY_BACKOFF;
    let mut is_logged = false;
    loop {
        let outcome = match controller.submit(registration.clone()).await {
            // The controller recognizes a repeated registration.
            Err(error @ (SubmitError::Interrupted | SubmitError::TimedOut)) => {
                warn!(%error, "cannot register this broker; trying again");
                sleep(RETRY_BACKOFF).await;
                continue;
            }
            outcome => outcome?,
        };
        match outcome {
            Err(refusal)
                if refusal.code == ErrorCode::DuplicateBrokerRegistration
                    && Instant::now() < deadline =>
            {
                if !is_logged {
                    is_logged = true;
                    let reason = &refusal.message;
                    warn!(reason, "checking whether another broker with this node.id is alive");
                }
                sleep(RETRY_BACKOFF).await;
            }
            outcome => return outcome.map_err(StartError::Refused),
        }
    }
}

/// Returns the host name of this machine, for listeners that have no advertised host.
pub fn host_name() -> String {
    let system = rustix::system::uname();
    let name = system.nodename().to_string_lossy();
    let name = name.trim();
    if name.is_empty() { "localhost".to_owned() } else { name.to_owned() }
}

/// Tells the active controller that this node is only a controller, so that a small cluster does
/// not wait for it as a broker. Runs until it is aborted.
pub(super) async fn report_role(broker: Arc<Broker>) {
    let node = &broker.node;
    let mut images = node.controller.subscribe();
    while images.wait_for(|image| image.brokers().len() < SAFE_REPLICAS).await.is_ok() {
        let interval = node.config().node.broker_heartbeat_interval;
        // The report is repeated, because it may be lost, and a new controller starts without it.
        let _ = node.controller.submit_within(ControllerOnly { id: node.id }, interval).await;
        sleep(interval).await;
    }
}
