//! The share-partitions that this broker delivers, and the sessions of their members (KIP-932).
//!
//! A [`Session`](sessions::Session) has an [`Attachment`] to each of its share-partitions. The
//! first attachment creates the [`SharePartition`]. A [`driver`] task then loads the
//! share-partition and stores its changes, until no session needs it.
//!
//! Locks are taken in this order: the sessions, one session, the list of share-partitions, one
//! share-partition. None is held while the log's partition is locked.

mod dead_letter_batch;
pub(crate) mod dead_letters;
mod delegating_principals;
mod driver;
mod failures;
mod handovers;
mod hints;
mod loading;
pub(crate) mod notifier;
mod originals;
mod oversized;
pub(crate) mod partition;
mod processing_time;
pub(crate) mod read_ahead;
pub(crate) mod sessions;
mod share_partitions;
mod tasks;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::metadata::{Diff, Image, TopicRef};
use engine::share::Key;
use parking_lot::Mutex;
use protocol::ErrorCode;
use protocol::extension::Queue;
use protocol::ids::LeaderEpoch;
use tokio::sync::Notify;

use self::failures::Failures;
use self::hints::Hints;
use self::partition::{Attachment, SharePartition};
use self::sessions::{Session, Sessions};
use self::share_partitions::SharePartitions;
pub(crate) use self::tasks::start;
use crate::access::Access;
use crate::context::NodeContext;
use crate::coordinators::Coordinators;
use crate::logs::Partitions;
use crate::scheduling::work_queue::WorkQueue;

/// The part of a broker that delivers records to share groups.
#[derive(Debug)]
pub struct Queues {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    /// Authorizes the writes of dead-letter records.
    access: Arc<Access>,
    /// Stores the state of each share-partition.
    coordinators: Arc<Coordinators>,
    /// Decompresses the batches that dead-letter records copy from.
    decompressions: Arc<WorkQueue>,
    /// Searches logs by timestamp, for `share.auto.offset.reset=by_duration`.
    searches: Arc<WorkQueue>,

    pub(crate) sessions: Arc<Sessions>,
    pub(crate) hints: Hints,
    pub(crate) failures: Failures,
    share_partitions: Mutex<SharePartitions<Arc<SharePartition>>>,
    /// The share-partitions that have no task yet.
    new: Mutex<Vec<Arc<SharePartition>>>,
    created: Notify,
    /// True once the broker is about to stop.
    stopping: AtomicBool,
}

impl Queues {
    pub(crate) fn new(
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
        access: Arc<Access>,
        coordinators: Arc<Coordinators>,
        decompressions: Arc<WorkQueue>,
        searches: Arc<WorkQueue>,
    ) -> Self {
        Self {
            node,
            partitions,
            access,
            coordinators,
            decompressions,
            searches,
            sessions: Arc::default(),
            hints: Hints::default(),
            failures: Failures::default(),
            share_partitions: Mutex::default(),
            new: Mutex::default(),
            created: Notify::new(),
            stopping: AtomicBool::new(false),
        }
    }

    /// Waits for share-partitions that need a task, and takes them.
    pub(crate) async fn take_new(&self) -> Vec<Arc<SharePartition>> {
        self.created.notified().await;
        std::mem::take(&mut self.new.lock())
    }

    /// Closes a share-partition. The sessions that still need it create another one.
    pub(crate) fn close(&self, share: &Arc<SharePartition>) {
        share.close();
        let mut all = self.share_partitions.lock();
        if all.get(&share.key).is_some_and(|known| Arc::ptr_eq(known, share)) {
            all.remove(&share.key);
        }
    }

    fn all(&self) -> Vec<Arc<SharePartition>> {
        self.share_partitions.lock().all().cloned().collect()
    }

    /// Returns whether the broker is about to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }

    /// Returns the group of each share-partition.
    pub(crate) fn groups(&self) -> Vec<Arc<str>> {
        self.share_partitions.lock().all().map(|share| Arc::clone(&share.key.group)).collect()
    }

    /// Wakes the tasks of all share-partitions, after a change that the metadata does not show, or
    /// not at the same time.
    pub(crate) fn wake_all(&self) {
        for share in self.share_partitions.lock().all() {
            share.outdated.notify_one();
        }
    }

    /// Wakes the tasks of the share-partitions that a change of the metadata concerns.
    fn follow_metadata(&self, old: &Image, new: &Image) {
        if self.share_partitions.lock().is_empty() {
            return;
        }
        let diff = Diff::between(old, new);
        let all = self.share_partitions.lock();
        for share in all.concerned_by(&diff) {
            share.outdated.notify_one();
        }
    }

    /// Attaches a session to a share-partition whose partition this broker leads. The session's
    /// tenant reserves memory for a new one. If it cannot, the error is one that clients retry.
    pub(crate) fn attach(&self, key: Key, session: &Session) -> Result<Attachment, ErrorCode> {
        let holder = &session.holder;
        let memory_pool = session.memory_pool();
        let topics = self.partitions.registry.topics();
        let hosted = self.partitions.find(&topics, TopicRef::Id(key.topic), key.partition)?;
        let epoch = hosted.lock_briefly()?.leader()?.epoch();
        if self.led_epoch(&self.node.image(), &key) != Some(epoch) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let mut all = self.share_partitions.lock();
        if let Some(attachment) = all.get(&key).and_then(|known| known.attach(holder)) {
            return Ok(attachment);
        }
        let share = SharePartition::new(&self.node, key.clone(), hosted, epoch, &memory_pool)
            .ok_or(ErrorCode::ReplicaNotAvailable)?;
        // The list is locked, so a handover either finds this share-partition, or is in this image.
        let image = self.node.image();
        if self.led_epoch(&image, &key).is_none() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        share.pause(self.pause_of(&image, &key));
        let attachment = share.attach(holder).expect("it is new");
        all.insert(key, Arc::clone(&share));
        self.new.lock().push(share);
        self.created.notify_one();
        Ok(attachment)
    }

    /// Returns the leader epoch, if the metadata says that this broker leads the partition.
    fn led_epoch(&self, image: &Image, key: &Key) -> Option<LeaderEpoch> {
        let partition = image.topics().by_id(key.topic)?.partition(key.partition)?;
        (partition.leader == Some(self.node.id)).then_some(partition.leader_epoch)
    }

    /// Describes the share-partitions on this broker, each with its group. `group` selects those of
    /// one group.
    pub fn describe(&self, group: Option<&str>) -> Vec<(Arc<str>, Queue)> {
        let all = match group {
            Some(group) => Vec::from_iter(self.share_partitions.lock().of_group(group).cloned()),
            None => self.all(),
        };
        all.iter().map(|share| (Arc::clone(&share.key.group), share.describe())).collect()
    }

    /// Returns the number of share sessions.
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }
}
