//! A log dir, with everything that the broker keeps for it. No other dir waits for anything here,
//! so a hung disk delays only its own work.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use arc_swap::ArcSwap;
use config::BrokerConfig;
use engine::controller::Condition;
use parking_lot::Mutex;
use platform::Platform;
use protocol::disk_saturation::DiskSaturation;
use protocol::ids::TopicName;
use storage::dir::{self, Freshness};

use super::checkpoints::Checkpoints;
use super::journals::{self, Journal};
use super::monitor::DiskMonitor;
use super::space::DiskSpace;
use crate::logs::space::removals::Removals;
use crate::logs::sync::flush_queue::DirQueue;
use crate::scheduling::work_queue::WorkQueue;

/// The number of reads that may wait for one disk at once. Further ones are queued round-robin by
/// tenant.
const COLD_READS_MAX: usize = 32;

/// Identifies one of this broker's log dirs, for as long as the process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogDirId(pub(in crate::logs) usize);

impl LogDirId {
    /// Returns its position in `log.dirs`.
    pub fn index(self) -> usize {
        self.0
    }
}

/// An open and locked log dir.
#[derive(Debug)]
pub struct LogDir {
    pub(crate) id: LogDirId,
    /// Its files.
    pub store: dir::LogDir,
    /// Its free space.
    pub space: DiskSpace,
    pub(crate) journal: Journal,
    pub(crate) monitor: Arc<DiskMonitor>,
    /// The partitions that wait for its flushers.
    pub(crate) syncs: Arc<DirQueue>,
    /// Reads records that are not in memory.
    pub(crate) cold_reads: WorkQueue,
    /// Held during a pass of retention. A disk under pressure must see its result before it deletes
    /// anything early.
    pub(crate) retention: Mutex<()>,
    /// The files of deleted segments.
    pub(crate) removals: Removals,
    /// The topics that must release their spare space, because it exceeds a storage quota. The
    /// maintenance task empties this set.
    pub(crate) over_quota: ArcSwap<BTreeSet<TopicName>>,
    pub(super) checkpoints: Checkpoints,
    /// Its state, compared with how the last process left it.
    pub(super) freshness: Freshness,
}

impl LogDir {
    /// Reads the journal and the checkpoints. `first` is the first log dir, unless this is.
    pub(super) fn open(
        id: LogDirId,
        store: dir::LogDir,
        platform: &Platform,
        config: &BrokerConfig,
        first: Option<&Self>,
    ) -> Result<Self, dir::OpenError> {
        let log_dirs = config.cluster.log_dirs.len();
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let session = config.node.broker_session_timeout;
        let monitor = match first {
            Some(first) => first.monitor.sibling(),
            None => DiskMonitor::new(log_dirs, session, threads),
        };
        Ok(Self {
            id,
            space: DiskSpace::new(store.disk(), store.path()),
            journal: journals::open(platform, &store, log_dirs)?,
            monitor: Arc::new(monitor),
            syncs: Arc::default(),
            cold_reads: WorkQueue::with_concurrency(&platform.workers, COLD_READS_MAX),
            retention: Mutex::default(),
            removals: Removals::default(),
            over_quota: ArcSwap::default(),
            checkpoints: Checkpoints::read(&store, platform),
            freshness: Freshness::Current,
            store,
        })
    }

    /// Returns its id.
    pub fn id(&self) -> LogDirId {
        self.id
    }

    /// Returns its path, as in `log.dirs`.
    pub fn path(&self) -> &Path {
        self.store.path()
    }

    /// Returns whether it is offline until the next start.
    pub fn has_failed(&self) -> bool {
        self.store.health().failure().is_some()
    }

    /// Returns whether its disk responds within the broker session timeout.
    pub fn is_responsive(&self) -> bool {
        !self.monitor.is_hung()
    }

    /// Returns how much its disk holds up appends.
    pub fn saturation(&self) -> DiskSaturation {
        self.syncs.saturation()
    }

    /// Returns the size of its journal, in bytes.
    pub fn journal_bytes(&self) -> u64 {
        self.journal.size_bytes()
    }

    pub(crate) fn condition(&self) -> Condition {
        if self.has_failed() || !self.is_responsive() {
            Condition::Failed
        } else if self.space.has_space() {
            Condition::Healthy
        } else {
            Condition::Full
        }
    }

    /// Returns whether it was restored from an older copy, so that its logs may lack acknowledged
    /// records.
    pub(crate) fn is_outdated(&self) -> bool {
        self.freshness == Freshness::Outdated
    }
}
