//! The parts of a broker, before its partitions are open.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::coordinator_config::coordinators;
use crate::config::{BrokerConfig, Settings};
use crate::node::Broker;
use crate::node::access::Access;
use crate::node::candidates::Candidates;
use crate::node::clock_check::ClockCheck;
use crate::node::colleagues::Colleagues;
use crate::node::contact::Contact;
use crate::node::coordinators::Surroundings;
use crate::node::fetch_sessions::Sessions;
use crate::node::flush_queue::FlushQueue;
use crate::node::following::Following;
use crate::node::hosted::Registry;
use crate::node::logs::Logs;
use crate::node::producer_ids::ProducerIds;
use crate::node::removals::Removals;
use crate::node::room::Rooms;
use crate::node::suspects::Suspects;
use crate::node::throttle::Throttles;
use crate::node::wake_queue::WakeQueue;
use crate::platform::{Platform, watch};
use crate::raft::RaftHost;
use crate::telemetry::Metrics;

pub(super) struct Parts {
    pub(super) platform: Platform,
    pub(super) settings: Arc<ArcSwap<Settings>>,
    pub(super) logs: Logs,
    pub(super) cluster_id: Arc<str>,
    pub(super) controller: Arc<RaftHost>,
    pub(super) metrics: Arc<Metrics>,
    /// The broker epoch that the controller gave this process.
    pub(super) epoch: i64,
    pub(super) wakes: Arc<WakeQueue>,
}

impl Parts {
    /// Returns the broker, with an empty registry.
    pub(super) fn into_broker(self, config: &BrokerConfig) -> Broker {
        let Platform { clock, chance, workers, disk, connector } = self.platform;
        let node_id = config.cluster.node_id;
        let flush_queue = Arc::new(FlushQueue::new(config.cluster.log_dirs.len(), self.wakes));
        let metrics = self.metrics;
        let clock_check = Arc::new(ClockCheck::default());
        let surroundings = Surroundings {
            clock,
            clock_check: Arc::clone(&clock_check),
            workers: workers.clone(),
            flush_queue: Arc::clone(&flush_queue),
            controller: Arc::clone(&self.controller),
            metrics: Arc::clone(&metrics),
        };
        let (groups, (transactions, markers)) = coordinators(config, surroundings);
        let slots = config.network.max_incremental_fetch_session_cache_slots;
        let fetch_sessions = Sessions::new(slots, chance.fork());
        Broker {
            clock,
            clock_check,
            chance,
            access: Arc::new(Access::new(config, clock)),
            workers,
            disk,
            connector,
            node_id,
            cluster_id: self.cluster_id,
            settings: self.settings,
            registry: Registry::default(),
            registry_changed: watch::Sender::new(0),
            groups: Arc::new(groups),
            transactions: Arc::new(transactions),
            markers: Mutex::new(Some(markers)),
            colleagues: Colleagues::default(),
            producer_ids: ProducerIds::new(Arc::clone(&self.controller), node_id),
            fetch_sessions,
            flush_queue,
            following: Following::default(),
            suspects: Suspects::default(),
            contact: Contact::default(),
            candidates: Candidates::default(),
            throttles: Throttles::default(),
            unpacking: Semaphore::new(unpacking_max()),
            rooms: Rooms::new(&config.cluster.log_dirs),
            removals: Removals::default(),
            metrics,
            epoch: AtomicI64::new(self.epoch),
            controller: self.controller,
            logs: self.logs,
            caught_up: AtomicBool::new(false),
            may_change: Mutex::new(true),
        }
    }
}

/// Returns how many requests may decompress large records at once: half the number of processors, so that the others can respond.
fn unpacking_max() -> usize {
    std::thread::available_parallelism().map_or(1, |count| count.get().div_ceil(2))
}
