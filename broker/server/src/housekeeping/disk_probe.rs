//! The disk probe: checks periodically that the disks still respond.
//!
//! A hung disk blocks everything and reports nothing. In a cluster, other brokers can take over the partitions
//! that this broker cannot write. A single broker does not check its disks, because no other broker could take over.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::sleep;

use crate::node::Broker;

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let probe_forever = async |log_dir| {
        loop {
            sleep(PAUSE).await;
            if broker.image().brokers().len() > 1 {
                broker.partitions.disk_space.begin_probe(log_dir, broker.platform.clock.instant());
                let probed = broker.blocking(move |broker| {
                    broker.partitions.disk_space.probe(log_dir, &broker.platform.disk)
                });
                // A panic has been reported where it happened.
                let _ = probed.await;
            }
        }
    };
    let _: Vec<()> = join_all((0..broker.partitions.disk_space.len()).map(probe_forever)).await;
}
