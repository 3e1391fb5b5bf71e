//! The disk probe: checks periodically that the disks still write and read, even while their
//! partitions are idle.
//!
//! In a cluster, other brokers can take over the partitions that this broker cannot serve. A single
//! broker does not probe its disks.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::time::Duration;

use platform::Tasks;
use storage::disk::{Disk, DiskFile, OpenMode, is_resource_exhausted, read_exact_at};
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::{LogDir, LogDirId};
use crate::logs::Partitions;

/// The interval between two checks.
const INTERVAL: Duration = Duration::from_secs(2);
const PROBE_FILE: &str = ".disk-probe";
/// The interval at which a network thread is woken during disk operations.
const WAKE_INTERVAL: Duration = Duration::from_millis(500);
/// The same interval with several log dirs. Requests for the healthy ones may wait this long when a
/// disk begins to hang.
const WAKE_INTERVAL_WITH_SEVERAL_DIRS: Duration = Duration::from_millis(100);

/// Runs until the log dir fails.
pub(in crate::logs) async fn run(partitions: Arc<Partitions>, log_dir: LogDirId) {
    let dir = &partitions.dirs[log_dir];
    while !dir.has_failed() {
        partitions.ticks.wait(INTERVAL).await;
        if partitions.image().brokers().len() > 1 {
            // A simulated disk hangs by delaying the workers. Real ones may only be busy.
            let is_simulated = partitions.node.platform.workers.are_simulated();
            let _waiting = is_simulated.then(|| dir.monitor.begin_simulated());
            if let Ok(Err(error)) =
                partitions.blocking(move |partitions| probe(&partitions.dirs[log_dir])).await
                && !is_resource_exhausted(&error)
            {
                partitions.fail_log_dir(log_dir, "probe", &error);
            }
        }
    }
}

fn probe(dir: &LogDir) -> io::Result<()> {
    let _probing = dir.monitor.begin();
    let file = dir.store.disk().open(&dir.path().join(PROBE_FILE), OpenMode::Create)?;
    file.write_at(&[IoSlice::new(b"x")], 0)?;
    file.sync()?;
    file.forget_cached(0..u64::MAX)?;
    read_exact_at(&file, &mut [0], 0)
}

/// Starts a thread that looks at the disk calls, and keeps the network threads awake. If the one
/// that polls the sockets and timers gets stuck in an append, the others sleep until a task arrives
/// from outside (tokio-rs/tokio#4730).
pub(crate) fn start_watchdog(partitions: &Partitions, tasks: &Tasks) -> io::Result<()> {
    if partitions.node.platform.workers.are_simulated() {
        return Ok(());
    }
    let monitors = Arc::downgrade(&partitions.dirs.monitors());
    let network = Handle::current();
    let interval =
        if partitions.dirs.len() > 1 { WAKE_INTERVAL_WITH_SEVERAL_DIRS } else { WAKE_INTERVAL };
    let watch = async move {
        while let Some(all) = monitors.upgrade() {
            for monitor in all.iter() {
                monitor.check_calls();
            }
            if all.iter().any(|monitor| monitor.is_busy()) {
                network.spawn(async {});
            }
            drop(all);
            sleep(interval).await;
        }
    };
    let task = tasks.supervise_critical("the disk watchdog", watch);
    partitions.node.platform.workers.spawn_dedicated("disk-watchdog", || task, drop)
}
