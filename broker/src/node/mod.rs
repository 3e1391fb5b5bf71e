//! A node: the state of a running broker, which all its tasks share.
//!
//! Request handlers, housekeeping and the reconciler work on a [`Broker`]: the partitions ([`hosted`]),
//! the log dirs that contain them ([`logs`]), the group coordinators ([`groups`]), the settings, and
//! the queue of the flushers ([`flush_queue`]). The server creates it and takes it apart.

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod candidates;
mod checkpoints;
pub(crate) mod client_quotas;
pub(crate) mod clock_check;
pub(crate) mod colleagues;
pub(crate) mod contact;
pub(crate) mod coordinators;
mod creation;
pub(crate) mod descriptors;
pub(crate) mod fetch_sessions;
pub(crate) mod flush_queue;
pub(crate) mod following;
pub(crate) mod groups;
pub(crate) mod hosted;
pub(crate) mod leaderless;
pub(crate) mod logs;
pub(crate) mod lookup;
pub(crate) mod points;
pub(crate) mod producer_ids;
pub(crate) mod removals;
pub(crate) mod rights;
pub(crate) mod room;
pub(crate) mod signal;
pub(crate) mod suspects;
pub(crate) mod throttle;
pub(crate) mod topic;
pub(crate) mod transactions;
pub(crate) mod wake_queue;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use client::platform::Connector;
use parking_lot::Mutex;
use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition};
use storage::disk::AnyDisk;
use storage::log::Lost;
use tokio::sync::Semaphore;
use tokio::task::JoinError;

use self::access::Access;
use self::candidates::Candidates;
use self::clock_check::ClockCheck;
use self::colleagues::Colleagues;
use self::contact::Contact;
use self::coordinators::Letters;
use self::fetch_sessions::Sessions;
use self::flush_queue::FlushQueue;
use self::following::Following;
use self::groups::Groups;
use self::hosted::{Hosted, Registry};
use self::logs::Logs;
use self::producer_ids::ProducerIds;
use self::removals::Removals;
use self::room::{Intake, Rooms};
use self::suspects::Suspects;
use self::throttle::Throttles;
use self::transactions::Transactions;
use crate::config::{BrokerConfig, Problem, Settings, TopicConfig};
use crate::metadata::{ConfigValues, Image, Partition};
use crate::partition::{AppendError, Silence};
use crate::platform::watch;
use crate::platform::{Chance, Clock, Workers};
use crate::raft::RaftHost;
use crate::telemetry::Metrics;
use crate::txn;

/// The grace period for a replica or a controller, in addition to the time until its next message.
const SILENCE_MIN: Duration = Duration::from_secs(1);

/// A running broker, as shared by all its tasks.
#[derive(Debug)]
pub struct Broker {
    pub(crate) clock: Clock,
    /// Checks whether the clock can be trusted.
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) chance: Chance,
    pub(crate) access: Arc<Access>,
    pub(crate) workers: Workers,
    pub(crate) disk: AnyDisk,
    pub(crate) connector: Arc<dyn Connector>,
    pub(crate) node_id: NodeId,
    pub(crate) cluster_id: Arc<str>,
    /// The current configuration: the process's own, with the dynamic layers on top.
    pub(crate) settings: Arc<ArcSwap<Settings>>,
    pub(crate) controller: Arc<RaftHost>,
    pub(crate) registry: Registry,
    /// Incremented with every change of the registry, so that tasks can wait for a topic.
    pub(crate) registry_changed: watch::Sender<u64>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) transactions: Arc<Transactions>,
    /// The messages from transaction coordinators to partitions, until a task takes over their delivery.
    pub(crate) markers: Mutex<Option<Letters<txn::Output>>>,
    pub(crate) colleagues: Colleagues,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) fetch_sessions: Sessions,
    pub(crate) flush_queue: Arc<FlushQueue>,
    /// The partitions that are copied from other brokers.
    pub(crate) following: Following,
    /// The brokers that may just have died.
    pub(crate) suspects: Suspects,
    /// Detects whether this broker is cut off from the others.
    pub(crate) contact: Contact,
    pub(crate) candidates: Candidates,
    /// Throttles replication while partitions are reassigned.
    pub(crate) throttles: Throttles,
    /// Held by a request whose records take long to decompress, which limits how many do so at once.
    pub(crate) unpacking: Semaphore,
    /// The free space of the log dirs.
    pub(crate) rooms: Rooms,
    /// The files of deleted segments.
    pub(crate) removals: Removals,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) logs: Logs,
    /// The epoch that the controller gave this process when it registered.
    pub(crate) epoch: AtomicI64,
    /// True once all replicas on this broker have been in sync since its start.
    pub(crate) caught_up: AtomicBool,
    /// True while partitions may still be opened, created and given up. Locked during such a
    /// change, so that a stop comes before or after it.
    pub(crate) may_change: Mutex<bool>,
}

impl Broker {
    /// Runs work that may wait for a disk, on a thread where it delays nothing else. It always runs
    /// to its end. An error means that it panicked.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let broker = Arc::clone(self);
        self.workers.run(move || work(&broker)).await
    }

    /// Returns the cluster's metadata, as this broker knows it.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.controller.image()
    }

    /// Returns the current configuration.
    pub(crate) fn config(&self) -> Arc<BrokerConfig> {
        Arc::clone(self.settings.load().broker())
    }

    /// Returns the current configuration with its layers, which show where a value comes from.
    pub(crate) fn settings(&self) -> Arc<Settings> {
        self.settings.load_full()
    }

    /// Returns the date for new records, corrected if this node's clock is wrong.
    pub(crate) fn date(&self) -> TimestampMs {
        self.clock_check.correct(self.clock.now()).wall
    }

    /// Returns the broker epoch of this process, or −1 until it has registered.
    pub(crate) fn epoch(&self) -> i64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Returns whether this broker is cut off, so that others probably lead its partitions by now.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.contact.lost_for(self.clock.instant(), self.session()).is_some()
    }

    /// Returns whether the controllers have been silent for a session.
    pub(crate) fn is_unanswered(&self) -> bool {
        self.contact.is_unanswered(self.clock.instant(), self.session())
    }

    /// Returns the nodes that cannot help to acknowledge records now.
    pub(crate) fn silence(&self) -> Silence {
        let config = self.config();
        let session = config.node.broker_session_timeout;
        // A follower always has a fetch pending, which is answered after `replica.fetch.wait.max.ms`
        // at the latest. On a slow network the session is longer, and so is this time.
        let fetches = 2 * config.replication.replica_fetch_wait_max + SILENCE_MIN;
        let patience = fetches.max(session / 3);
        self.contact.silence(self.clock.instant(), patience, session)
    }

    /// Returns how long a broker may be silent.
    fn session(&self) -> Duration {
        self.config().node.broker_session_timeout
    }

    /// Returns whether clients should be referred to the other brokers.
    pub(crate) fn sends_away(&self) -> bool {
        self.contact.sends_away(self.clock.instant(), self.session())
    }

    /// Returns how many replicas on this broker are not in sync after its start, or 0 once they all
    /// were. A rolling restart must wait for that, or two replicas of a partition are offline at once.
    pub(crate) fn copies_behind(&self) -> usize {
        if self.caught_up.load(Ordering::Relaxed) {
            return 0;
        }
        let (image, me) = (self.image(), self.node_id);
        let partitions = image.topics().iter().flat_map(|topic| &topic.partitions);
        let is_behind = |partition: &&Arc<Partition>| {
            partition.replicas.contains(&me) && !partition.isr.contains(&me)
        };
        let behind = partitions.filter(is_behind).count();
        self.caught_up.store(behind == 0 && image.brokers().is_active(me), Ordering::Relaxed);
        behind
    }

    /// Returns the maximum size of a fetch response, whatever the request asks for.
    pub(crate) fn fetch_bytes_max(&self) -> usize {
        self.config().network.fetch_max_bytes
    }

    /// Returns how many bytes must stay free in a log dir.
    pub(crate) fn free_bytes_min(&self) -> u64 {
        self.config().log.storage_min_free_bytes as u64
    }

    /// Returns whether any log dir accepts records. A disk may be silent for as long as a broker.
    pub(crate) fn takes_records(&self) -> bool {
        self.rooms.take_records(self.clock.instant(), self.session())
    }

    /// Returns whether the disk of a log dir responds. It may be silent for as long as a broker.
    pub(crate) fn answers(&self, log_dir: usize) -> bool {
        self.rooms.answers(log_dir, self.clock.instant(), self.session())
    }

    /// Refuses an append to a log dir with little free space: the rest is reserved for offsets, metadata and deletions.
    pub(crate) fn check_room(&self, log_dir: usize) -> Result<(), ErrorCode> {
        if self.rooms.has_room(log_dir) {
            return Ok(());
        }
        self.metrics.totals.disk_full_refusals.increment();
        Err(ErrorCode::KafkaStorageError)
    }

    /// Returns the error for a failed append. If the disk has failed, its log dir goes offline.
    pub(crate) fn append_failed(&self, hosted: &Hosted, error: &AppendError) -> ErrorCode {
        if error.is_disk_failure() {
            self.fail_log_dir(hosted.log_dir, "append", &io::Error::other(error.to_string()));
        }
        error.code()
    }

    /// Takes a failed log dir offline. Nothing is written to it until the broker is restarted.
    pub(crate) fn fail_log_dir(&self, log_dir: usize, doing: &str, error: &io::Error) {
        let dir = self.logs.dir(log_dir);
        if !dir.health().fail(doing, error) {
            return;
        }
        tracing::error!(
            log_dir = %dir.path().display(), doing, %error,
            "the log dir has failed and is offline until the broker is restarted; a failed sync is not retried, since a \
             second one may report success for lost data. Check the disk, then restart"
        );
        for hosted in self.registry.partitions() {
            if hosted.log_dir == log_dir
                && let Ok(mut partition) = hosted.lock()
            {
                partition.go_offline(ErrorCode::KafkaStorageError);
            }
        }
    }

    /// Returns whether a replica may be copied. The last free space of a log dir is reserved for offsets, metadata and deletions.
    pub(crate) fn may_copy(&self, hosted: &Hosted) -> bool {
        self.rooms.has_room(hosted.log_dir) || hosted.id.topic.is_internal()
    }

    /// Returns which records each log dir accepts, in the order of the configuration. A dir that is full or hangs is only
    /// closed while another one accepts records: a broker without any tells the controller so, and keeps its place in the ISR.
    pub(crate) fn intakes(&self) -> Vec<Intake> {
        let takes_records = self.takes_records();
        let intake = |number| match number {
            _ if self.logs.dir(number).health().failure().is_some() => Intake::Nothing,
            _ if !takes_records => Intake::All,
            _ if !self.answers(number) => Intake::Nothing,
            _ if !self.rooms.has_room(number) => Intake::Internal,
            _ => Intake::All,
        };
        (0..self.rooms.len()).map(intake).collect()
    }

    /// Returns the in-sync replicas whose log dir does not accept their records, unless they are alone in the ISR.
    pub(crate) fn unserved_replicas(&self) -> Vec<(TopicId, PartitionIndex)> {
        let intakes = self.intakes();
        if intakes.iter().all(|intake| *intake == Intake::All) {
            return Vec::new();
        }
        let is_unserved = |hosted: &Hosted| !intakes[hosted.log_dir].takes(&hosted.id.topic);
        let image = self.image();
        let is_counted_on = |hosted: &Arc<Hosted>| {
            let topic = image.topics().by_id(hosted.topic_id);
            let partition = topic.and_then(|topic| topic.partition(hosted.id.partition));
            partition.is_some_and(|one| one.isr.len() > 1 && one.isr.contains(&self.node_id))
        };
        let unserved = self.registry.partitions().into_iter();
        let unserved = unserved.filter(|hosted| is_unserved(hosted) && is_counted_on(hosted));
        unserved.map(|hosted| (hosted.topic_id, hosted.id.partition)).collect()
    }

    /// Returns the records that were missing on disk when their partition was opened, sorted by partition.
    pub(crate) fn lost_records(&self) -> Vec<(TopicPartition, Lost)> {
        let lost = |hosted: Arc<Hosted>| {
            let lost = hosted.lock().ok()?.log().lost()?;
            Some((hosted.id.clone(), lost))
        };
        let mut all: Vec<_> = self.registry.partitions().into_iter().filter_map(lost).collect();
        all.sort_unstable_by(|(first, _), (second, _)| first.cmp(second));
        all
    }

    /// Returns a topic's configuration, according to the image and this broker's settings.
    pub(crate) fn resolve_topic(&self, image: &Image, name: &TopicName) -> Arc<TopicConfig> {
        let nothing = ConfigValues::new();
        let values = image.configs().of_topic(name).map_or(&nothing, |values| values);
        Arc::new(self.settings().topic(values))
    }

    /// Applies dynamic configuration on top of this broker's own settings. Returns the values that were rejected.
    pub(crate) fn set_dynamic_config(
        &self,
        all: &ConfigValues,
        own: &ConfigValues,
    ) -> Vec<Problem> {
        let (settings, problems) = self.settings().with_dynamic(all, own);
        self.settings.store(Arc::new(settings));
        problems
    }
}
