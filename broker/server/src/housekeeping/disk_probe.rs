//! The disk probe: checks periodically that the disks still write and read, even while their partitions are idle.
//!
//! In a cluster, other brokers can take over the partitions that this broker cannot serve. A single broker does not probe its disks.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use storage::disk::{Disk, DiskFile, OpenMode, has_run_out, read_exact_at};
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::node::Broker;

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(2);
const PROBE_FILE: &str = ".pulse";
/// The interval at which a network thread is woken during disk operations.
const WAKE_INTERVAL: Duration = Duration::from_millis(500);

/// Runs until it is aborted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let partitions = &broker.partitions;
    let probe_forever = async |log_dir| {
        while !partitions.has_failed(log_dir) {
            sleep(PAUSE).await;
            if broker.image().brokers().len() > 1 {
                // A simulated disk hangs by delaying the workers. Real ones may only be busy.
                let is_simulated = broker.platform.workers.are_simulated();
                let _waiting = is_simulated.then(|| partitions.monitor.begin(log_dir));
                if let Ok(Err(error)) = broker.blocking(move |broker| probe(broker, log_dir)).await
                    && !has_run_out(&error)
                {
                    partitions.fail_log_dir(log_dir, "probe", &error);
                }
            }
        }
    };
    join_all((0..partitions.disk_space.len()).map(probe_forever)).await;
}

fn probe(broker: &Broker, log_dir: usize) -> io::Result<()> {
    let _probing = broker.partitions.monitor.begin(log_dir);
    let dir = broker.partitions.logs.dir(log_dir);
    let file = dir.disk().open(&dir.path().join(PROBE_FILE), OpenMode::Create)?;
    file.write_at(&[IoSlice::new(b"x")], 0)?;
    file.sync()?;
    file.forget_cached(0..u64::MAX)?;
    read_exact_at(&file, &mut [0], 0)
}

/// Starts a thread that keeps the network threads awake. If the one that polls the sockets and timers gets stuck in an append, the
/// others sleep until a task arrives from outside (tokio-rs/tokio#4730).
pub(crate) fn start_watchdog(broker: &Broker) -> io::Result<()> {
    if broker.platform.workers.are_simulated() {
        return Ok(());
    }
    let (monitor, network) = (Arc::downgrade(&broker.partitions.monitor), Handle::current());
    let watch = move || async move {
        while let Some(is_busy) = monitor.upgrade().map(|monitor| monitor.is_busy()) {
            if is_busy {
                network.spawn(async {});
            }
            sleep(WAKE_INTERVAL).await;
        }
    };
    broker.platform.workers.spawn_dedicated("disk-watchdog", watch, drop)
}
