//! A share-partition on its leader: the window, the requests that wait for its records, and the
//! confirmation of its changes.
//!
//! **Round trips.** The leader has one request in flight to the share coordinator. It is a write if
//! the window has changed, and otherwise a check that the stored state is still this window's. A
//! response to a member waits for a round trip that began after its request arrived. That stores
//! its acknowledgements. It also keeps a replaced leader, or a window from before a reset, from
//! delivering records.
//!
//! **Fairness.** Fetches form a FIFO queue, and only the first one reads. So no member starves, and
//! a new record wakes one fetch instead of all.

use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};
use std::task::Wake;

use config::GroupSettings;
use engine::metadata::Image;
use engine::partition::Offsets;
use engine::share::{Changes, Key, QueueSettings, Window};
use parking_lot::Mutex;
use platform::{Clock, watch};
use protocol::extension::Queue;
use protocol::ids::LeaderEpoch;
use protocol::{ErrorCode, Isolation};
use tokio::sync::Notify;

use super::handovers::Pause;
use super::notifier::Notifier;
use super::read_ahead::ReadAhead;
use crate::context::NodeContext;
use crate::logs::hosted::HostedPartition;
use crate::scheduling::{MemoryPool, Reservation};
use crate::telemetry::QueueMetrics;
use crate::telemetry::choices::MemoryCategory;

/// The memory of a share-partition without its task and its window. It lasts until the last session
/// has released it.
const OWN_BYTES: usize = 2 << 10;
/// The memory of its task and of an empty window.
const TASK_BYTES: usize = 8 << 10;
/// The memory of a range or a waiting record in a window.
const TRACKED_BYTES: usize = 150;
/// The number of those that a window may always track, so that its group advances however little
/// memory its tenant has.
const TRACKED_MIN: usize = 64;

type LazyMetrics = LazyLock<Arc<QueueMetrics>, Box<dyn FnOnce() -> Arc<QueueMetrics> + Send>>;

/// One partition as one share group sees it, for as long as this broker leads it.
#[derive(Debug)]
pub(crate) struct SharePartition {
    pub(crate) key: Key,
    pub(crate) hosted: Arc<HostedPartition>,
    /// The leader epoch in which it was created.
    pub(crate) epoch: LeaderEpoch,
    /// Registered when the window is loaded, so that a group that does not exist leaves no metrics
    /// behind.
    pub(crate) metrics: LazyMetrics,
    /// Seeds the hashes of keys, so that a producer cannot make two keys wait for each other.
    pub(crate) seed: u128,
    clock: Clock,
    state: Mutex<State>,
    /// Notifies its task of new work.
    pub(crate) changed: watch::Sender<()>,
    /// Notifies its task that its leader or its settings may have changed.
    pub(super) outdated: Notify,
    /// The number of completed round trips, and whether it is closed.
    progress: watch::Sender<(u64, bool)>,
}

/// The part of a share-partition that changes.
#[derive(Debug)]
pub(crate) struct State {
    /// `None` until it is loaded, and after it is closed.
    pub(crate) window: Option<Window>,
    pub(crate) settings: Arc<GroupSettings>,
    pub(crate) rules: QueueSettings,
    /// The reason why the state cannot be loaded or stored. No record is acquired meanwhile.
    pub(crate) state_failure: Option<String>,
    pub(crate) dead_letter_failure: Option<String>,
    pub(super) oversized_dead_letters: Option<String>,
    /// The offset at which a new group has begun, and a notice about the records before it. It is
    /// shown until the group advances.
    pub(super) skipped: Option<(i64, String)>,
    /// The number of fetches that want records, including those that have not joined the queue yet.
    pub(crate) queue_slots: usize,
    /// The average size of a record in the last read.
    pub(crate) record_bytes: usize,
    pub(crate) read_ahead: Option<ReadAhead>,
    /// True if a fetch has acquired records since the backlog watcher last found a backlog.
    pub(crate) has_delivered: bool,
    /// Woken once, when the last fetch leaves the queue.
    pub(super) backlog_watcher: Option<Arc<Notifier>>,
    /// The latest leader epoch. This broker has led in each one since the first.
    pub(super) epoch: LeaderEpoch,
    /// True if the topic has been the copy of a link, which may lose records without a change of
    /// leader.
    pub(super) was_copy: bool,
    pause: Option<Pause>,
    round_trips_begun: u64,
    /// The last round trip that a request waits for.
    round_trip_wanted: u64,
    sessions: usize,
    /// True if a fetch has been in the queue since the last periodic check.
    is_fetched: bool,
    is_closed: bool,
    queue: VecDeque<Arc<Notifier>>,
    /// The offset at which the next fetch should read, as the first one in the queue was last told.
    wanted: Option<i64>,
    /// It belongs to the tenant whose session has created the share-partition.
    reservation: Reservation,
}

impl State {
    /// Applies the group's current configuration.
    pub(crate) fn configure(&mut self, settings: GroupSettings, image: &Image) {
        self.rules = rules(&settings, image);
        if let Some(window) = &mut self.window {
            window.configure(&self.rules);
        }
        self.settings = Arc::new(settings);
    }

    /// Records that this broker leads in an epoch. Returns `false` if the log may have lost
    /// records: it has missed an epoch, in which another broker may have led, or the topic was a
    /// copy.
    pub(super) fn follow_epoch(&mut self, epoch: LeaderEpoch) -> bool {
        if epoch.get() - 1 == self.epoch.get() && !self.was_copy {
            self.epoch = epoch;
        }
        epoch <= self.epoch
    }

    /// Returns the window, unless it must deliver nothing.
    pub(crate) fn open_window(&mut self) -> Option<&mut Window> {
        self.window.as_mut().filter(|_| self.pause.is_none())
    }

    /// Returns the first round trip that begins from now on.
    pub(crate) fn next_round_trip(&self) -> u64 {
        self.round_trips_begun + 1
    }

    /// Asks for that round trip, and returns it.
    pub(crate) fn request_round_trip(&mut self) -> u64 {
        self.round_trip_wanted = self.next_round_trip();
        self.round_trip_wanted
    }

    /// Returns whether no member fetches and nothing is pending, so that a reset of the stored
    /// state would affect no member.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_fetched && self.window.as_ref().is_some_and(Window::is_evictable)
    }

    /// Asks for a round trip that checks whether the stored state has been reset or deleted.
    pub(super) fn request_state_check(&mut self) {
        self.is_fetched = self.is_awaited();
        self.request_round_trip();
    }

    /// Begins a round trip if the window has changed or a request waits for one. Returns its
    /// number, and the changes to write.
    ///
    /// If this broker may have been replaced, so may the coordinator that it knows. Only a
    /// replicated write proves otherwise.
    pub(crate) fn begin_round_trip(
        &mut self,
        may_be_fenced: impl FnOnce() -> bool,
    ) -> Option<(u64, Option<Changes>)> {
        let window = self.window.as_mut()?;
        let is_wanted = self.round_trip_wanted > self.round_trips_begun;
        if is_wanted && may_be_fenced() {
            window.touch();
        }
        let changes = window.begin_write();
        if !is_wanted && changes.is_none() {
            return None;
        }
        self.round_trips_begun += 1;
        Some((self.round_trips_begun, changes))
    }

    /// Puts a fetch into the queue. Returns the offset at which to read if it is the first one, or
    /// if `may_overtake`.
    pub(crate) fn enqueue_fetch(
        &mut self,
        notifier: &Arc<Notifier>,
        is_new: bool,
        may_overtake: bool,
    ) -> Option<i64> {
        self.is_fetched = true;
        if is_new {
            self.queue.push_back(Arc::clone(notifier));
        }
        let is_first = self.queue.front().is_some_and(|first| Arc::ptr_eq(first, notifier));
        let wanted = (is_first || may_overtake).then(|| self.wanted_offset())?;
        if is_first {
            self.wanted = wanted;
        }
        wanted
    }

    /// Removes a fetch from the queue.
    pub(crate) fn dequeue_fetch(&mut self, notifier: &Arc<Notifier>) {
        let position = self.queue.iter().position(|one| Arc::ptr_eq(one, notifier));
        if let Some(position) = position {
            self.queue.remove(position);
        }
        if position == Some(0) {
            self.wanted = None;
        }
        if self.queue.is_empty()
            && let Some(watcher) = self.backlog_watcher.take()
        {
            watcher.wake();
        }
    }

    /// Estimates the number of records that a fetch would find. Returns `None` if no member could
    /// get any, regardless of the log.
    pub(crate) fn backlog(&self, offsets: &Offsets) -> Option<i64> {
        self.wanted_offset().filter(|_| self.sessions > 0)?;
        Some(self.window.as_ref()?.backlog(offsets.visible(isolation(&self.settings)).get()))
    }

    /// Returns whether a fetch is in the queue.
    pub(super) fn is_awaited(&self) -> bool {
        !self.queue.is_empty()
    }

    fn wanted_offset(&self) -> Option<i64> {
        self.window
            .as_ref()
            .filter(|_| self.state_failure.is_none() && self.pause.is_none())?
            .wanted()
    }
}

/// Returns the isolation level of a group.
pub(crate) fn isolation(settings: &GroupSettings) -> Isolation {
    let is_committed = settings.isolation_level == "read_committed";
    if is_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
}

fn rules(settings: &GroupSettings, image: &Image) -> QueueSettings {
    QueueSettings {
        lock: settings.lock_duration,
        delivery_limit: i16::try_from(settings.delivery_limit).unwrap_or(i16::MAX),
        locks_max: settings.locks_max.into(),
        allows_renewal: settings.allows_renewal,
        has_dead_letters: image.features().has_dead_letters()
            && !settings.dead_letter_topic.is_empty(),
        backoff: settings.backoff,
        backoff_max: settings.backoff_max,
        delay_ms: settings.delay_ms,
        time_header: (!settings.time_header.is_empty())
            .then(|| settings.time_header.as_str().into()),
        delay_max_ms: settings.delay_max_ms,
        ttl_ms: (settings.ttl_ms >= 0).then_some(settings.ttl_ms),
        has_key_order: settings.has_key_order,
        waiting_max: settings.waiting_max,
    }
}

fn own_bytes(key: &Key) -> usize {
    OWN_BYTES + 2 * key.group.len()
}

impl SharePartition {
    /// Returns `None` if the tenant has no memory for another one.
    pub(super) fn new(
        node: &NodeContext,
        key: Key,
        hosted: &Arc<HostedPartition>,
        epoch: LeaderEpoch,
        memory_pool: &MemoryPool,
    ) -> Option<Arc<Self>> {
        let Some(reservation) =
            memory_pool.try_retain(MemoryCategory::Windows, own_bytes(&key) + TASK_BYTES)
        else {
            memory_pool.record_session_refusal();
            return None;
        };
        let image = node.image();
        let settings = node.resolve_group(&image, &key.group);
        let state = State {
            window: None,
            rules: rules(&settings, &image),
            settings: Arc::new(settings),
            state_failure: None,
            dead_letter_failure: None,
            oversized_dead_letters: None,
            skipped: None,
            queue_slots: 0,
            record_bytes: 1 << 10,
            read_ahead: None,
            has_delivered: false,
            backlog_watcher: None,
            epoch,
            was_copy: image.links().is_copy(key.topic),
            pause: None,
            round_trips_begun: 0,
            round_trip_wanted: 0,
            sessions: 0,
            is_fetched: false,
            is_closed: false,
            queue: VecDeque::new(),
            wanted: None,
            reservation,
        };
        let metrics = Arc::clone(&node.metrics);
        let group = Arc::clone(&key.group);
        let topic = hosted.id.topic.clone();
        Some(Arc::new(Self {
            metrics: LazyMetrics::new(Box::new(move || metrics.of_queue(&group, &topic))),
            key,
            hosted: Arc::clone(hosted),
            epoch,
            seed: node.platform.random.uuid().as_u128(),
            clock: node.platform.clock,
            state: Mutex::new(state),
            changed: watch::Sender::new(()),
            outdated: Notify::new(),
            progress: watch::Sender::new((0, false)),
        }))
    }

    /// Returns the memory pool in which it and its dead letters are reserved.
    pub(super) fn memory_pool(&self) -> MemoryPool {
        self.state.lock().reservation.memory_pool().clone()
    }

    /// Reserves memory for the window at its current size, and stops its growth while its tenant
    /// has no headroom. Returns whether it is stopped.
    pub(super) fn reserve_for_window(&self) -> bool {
        self.with(|state| {
            let Some(window) = &mut state.window else { return false };
            let size = window.size();
            state.reservation.resize(own_bytes(&self.key) + TASK_BYTES + size * TRACKED_BYTES);
            let is_memory_limited = size > TRACKED_MIN
                && !state
                    .reservation
                    .memory_pool()
                    .can_retain_with_margin(MemoryCategory::Windows, 0);
            window.set_memory_limited(is_memory_limited);
            is_memory_limited
        })
    }

    /// Works on the state. Then wakes the first fetch if there is something else to read, and the
    /// task if there is something to store.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let work_for_task = |state: &State| {
            let version = state.window.as_ref().map(Window::version);
            (
                version,
                state.round_trip_wanted,
                state.sessions,
                state.is_fetched,
                state.pause.is_some(),
            )
        };
        let before = work_for_task(&state);
        let result = work(&mut state);
        if let Some(first) = state.queue.front().cloned() {
            let wanted = state.wanted_offset();
            if std::mem::replace(&mut state.wanted, wanted) != wanted && wanted.is_some() {
                first.wake();
            }
        }
        if work_for_task(&state) != before {
            self.changed.send_replace(());
        }
        result
    }

    /// Like [`Self::with`], for the window. Returns `None` if there is none.
    pub(crate) fn with_window<T>(&self, work: impl FnOnce(&mut Window) -> T) -> Option<T> {
        self.with(|state| state.window.as_mut().map(work))
    }

    /// Replaces the read-ahead, unless the share-partition has been closed.
    pub(crate) fn keep(&self, read_ahead: ReadAhead) {
        let mut state = self.state.lock();
        if !state.is_closed {
            state.read_ahead = Some(read_ahead);
            // The task drops it when it expires.
            self.changed.send_replace(());
        }
    }

    /// Returns the offsets of the log. Closes the share-partition if another broker leads, or may
    /// have led meanwhile.
    pub(crate) fn check_leader(&self) -> Result<Offsets, ErrorCode> {
        let led =
            self.hosted.lock_briefly().and_then(|it| Ok((it.leader()?.epoch(), it.offsets())));
        let offsets = led.and_then(|(epoch, offsets)| {
            let is_same = epoch == self.epoch || self.state.lock().follow_epoch(epoch);
            is_same.then_some(offsets).ok_or(ErrorCode::NotLeaderOrFollower)
        });
        // A stuck disk may come back.
        offsets.inspect_err(|code| {
            if *code != ErrorCode::KafkaStorageError {
                self.close()
            }
        })
    }

    /// Stops or resumes the delivery of records.
    pub(super) fn pause(&self, pause: Option<Pause>) {
        self.with(|state| {
            state.pause = state.pause.filter(|current| *current == Pause::Stopping).or(pause)
        });
    }

    /// Returns whether it is paused, and another leader would repeat no work. Dead letters that
    /// cannot be written do not delay a handover.
    pub(super) fn is_drained(&self) -> bool {
        let state = self.state.lock();
        let writes_dead_letters =
            state.dead_letter_failure.is_none() && state.oversized_dead_letters.is_none();
        let is_quiescent =
            state.window.as_ref().is_none_or(|window| window.is_quiescent(writes_dead_letters));
        state.pause.is_some() && is_quiescent
    }

    /// Waits until a round trip is complete. Fails if the share-partition is closed first.
    pub(crate) async fn confirmed(&self, round_trip: u64) -> Result<(), ErrorCode> {
        let mut progress = self.progress.subscribe();
        drop(progress.wait_for(|(done, is_closed)| *done >= round_trip || *is_closed).await);
        if progress.borrow().0 >= round_trip { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    pub(crate) fn end_round_trip(&self, round_trip: u64) {
        self.progress.send_modify(|(done, _)| *done = round_trip);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.progress.borrow().1
    }

    /// Closes the share-partition if no session uses it, and nothing would be lost. Returns whether
    /// it is closed.
    pub(crate) fn close_if_idle(&self) -> bool {
        let mut state = self.state.lock();
        let is_settled = |window: &Window| {
            window.is_evictable() && state.round_trip_wanted <= self.progress.borrow().0
        };
        state.is_closed |= state.sessions == 0 && state.window.as_ref().is_none_or(is_settled);
        state.is_closed
    }

    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.window = None;
        state.read_ahead = None;
        state.reservation.resize(own_bytes(&self.key));
        self.progress.send_modify(|(_, is_closed)| *is_closed = true);
        self.changed.send_replace(());
        for fetch in state.queue.drain(..) {
            fetch.wake();
        }
    }

    /// Stores a window that was loaded, unless the share-partition has been closed.
    pub(crate) fn open(&self, load: impl FnOnce(QueueSettings) -> Window) {
        LazyLock::force(&self.metrics);
        self.with(|state| state.window = (!state.is_closed).then(|| load(state.rules.clone())));
    }

    /// Adds a session, unless it is closed. A round trip checks that the group's offsets have not
    /// been reset since it was loaded.
    pub(super) fn attach(self: &Arc<Self>, holder: &Arc<str>) -> Option<Attachment> {
        self.with(|state| {
            (!state.is_closed).then(|| {
                state.sessions += 1;
                Attachment {
                    share: Arc::clone(self),
                    holder: Arc::clone(holder),
                    round_trip: state.request_round_trip(),
                }
            })
        })
    }

    pub(super) fn describe(&self) -> Queue {
        let end =
            self.hosted.lock_briefly().map_or(i64::MAX, |partition| partition.offsets().end.get());
        let state = self.state.lock();
        let counts = state.window.as_ref().map(Window::counts);
        let start = counts.as_ref().map_or(-1, |counts| counts.start);
        let counts = counts.unwrap_or_default();
        Queue {
            topic: self.hosted.id.topic.to_string(),
            partition: self.key.partition.get(),
            sessions: state.sessions as i32,
            start,
            deliveries: counts.deliveries,
            holder: counts.holder.and_then(|holder| Some(holder.rsplit_once('#')?.0.to_owned())),
            held: counts.held,
            waiting: counts.waiting,
            blocked: counts.blocked,
            archiving: counts.archiving,
            blockers: [
                state.state_failure.clone(),
                state.pause.map(Pause::blocker),
                state.dead_letter_failure.clone(),
                state.oversized_dead_letters.clone(),
                counts.limit,
                state.skipped.clone().filter(|it| it.0 == start).map(|it| it.1),
                (start > end).then(|| format!("The group starts beyond the end of the partition, {end}, and skips the records until then.")),
            ]
            .into_iter()
            .flatten()
            .collect(),
        }
    }
}

/// A session's use of a share-partition. Dropping it releases the records that the session holds.
#[derive(Debug)]
pub(crate) struct Attachment {
    pub(crate) share: Arc<SharePartition>,
    /// The session, as the window names it.
    pub(crate) holder: Arc<str>,
    /// The first round trip after it was made.
    pub(crate) round_trip: u64,
}

impl Drop for Attachment {
    fn drop(&mut self) {
        let now = self.share.clock.instant();
        self.share.with(|state| {
            state.sessions -= 1;
            if let Some(window) = &mut state.window {
                window.release_all(&self.holder, now);
            }
        });
    }
}
