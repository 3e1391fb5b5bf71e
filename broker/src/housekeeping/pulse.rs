//! A health check for the disks: tests whether they still respond.
//!
//! A hung disk blocks everything and reports nothing. In a cluster, other brokers can take over the partitions
//! that this broker cannot write. A single broker does not check its disks, because no other one could take over.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::sleep;

use crate::node::Broker;

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let ask_again_and_again = async |log_dir| {
        loop {
            sleep(PAUSE).await;
            if broker.image().brokers().len() > 1 {
                broker.partitions.disk_space.ask(log_dir, broker.platform.clock.instant());
                let answered = broker.blocking(move |broker| {
                    broker.partitions.disk_space.await_answer(log_dir, &broker.platform.disk)
                });
                // A panic has been reported where it happened.
                let _ = answered.await;
            }
        }
    };
    let _: Vec<()> =
        join_all((0..broker.partitions.disk_space.len()).map(ask_again_and_again)).await;
}
