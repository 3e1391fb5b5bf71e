//! A health check for the disk of the metadata log while this node leads.
//!
//! A hung disk reports no error, and Raft's heartbeats do not use the disk. Without this check the
//! node would lead forever and could commit nothing, not even the failover of this broker's
//! partitions.

use std::time::Duration;

use openraft::ServerState;
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::commit::hand_over;
use super::state_machine::Raft;
use super::writer::Writer;

/// Runs while this node leads in this term and has followers. It hands over within one broker
/// session timeout, because the successor needs another one to fence this broker.
pub(crate) async fn watch(raft: Raft, writer: Writer, term: u64, session: Duration) {
    let metrics = raft.metrics();
    let leads_others = || {
        let now = metrics.borrow();
        let has_peers = now.membership_config.membership().nodes().count() > 1;
        now.state == ServerState::Leader && now.current_term == term && has_peers
    };
    while leads_others() {
        match timeout(session / 2, writer.probe()).await {
            Ok(true) => sleep(session / 3).await,
            Ok(false) => return,
            Err(_) => {
                warn!(
                    "the disk of the metadata log is not responding; handing over to another controller"
                );
                hand_over(&raft).await;
            }
        }
    }
}
