//! The task of a share-partition: loads its window, stores its changes, ends its locks and delays,
//! and closes it.

use std::sync::{Arc, Once};
use std::time::Duration;

use engine::share::{AbandonedRange, Cause, Reply, Request, Window, WindowEvents};
use protocol::messages::share_state::StateChange;
use tokio::time::{Instant, sleep, sleep_until};
use tracing::warn;

use super::Queues;
use super::hints::BacklogWatcher;
use super::partition::{SharePartition, State};
use super::{dead_letters, loading};
use crate::telemetry::Choice;
use crate::telemetry::choices::{AbandonReason, Acknowledgement};

/// The interval at which a window checks that its state has not been reset or deleted, unless it is
/// idle.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The interval at which a window checks again whether the wall clock can be trusted, or whether
/// memory is available.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The interval at which a share-partition that is not loaded yet checks that a fetch still waits
/// for it.
const LOAD_TIMEOUT: Duration = Duration::from_secs(15);

/// Closes its share-partition when it is dropped.
struct Driver {
    queues: Arc<Queues>,
    share: Arc<SharePartition>,
    /// Warns of delays that are too long.
    delay_warning: Once,
}

impl Drop for Driver {
    fn drop(&mut self) {
        if let Some(events) = self.share.with_window(Window::take_events) {
            self.report(&events);
        }
        self.queues.close(&self.share);
    }
}

pub(super) async fn run(queues: Arc<Queues>, share: Arc<SharePartition>) {
    let driver = Driver {
        queues: Arc::clone(&queues),
        share: Arc::clone(&share),
        delay_warning: Once::new(),
    };
    // `store` must come first, because it notifies the others without waking this task.
    tokio::select! {
        biased;
        () = store(&queues, &share) => {}
        () = dead_letters::run(&queues, &share) => {}
        () = driver.run_timers() => {}
        () = await_abandonment(&share) => {}
    }
}

/// Returns once no fetch waits for a window that cannot be loaded, such as that of a group that
/// does not exist. The next fetch tries again.
async fn await_abandonment(share: &SharePartition) {
    loop {
        sleep(LOAD_TIMEOUT).await;
        match share.with(|state| state.window.is_none().then(|| state.is_awaited())) {
            Some(true) => {}
            Some(false) => return,
            None => return std::future::pending().await,
        }
    }
}

/// Runs round trips until the coordinator fences this window, or deletes or resets its state.
async fn store(queues: &Arc<Queues>, share: &SharePartition) {
    let mut changed = share.changed.subscribe();
    let state_epoch = Box::pin(loading::load(queues, share)).await;
    let mut leader_epoch = share.epoch.get();
    loop {
        let begin = |state: &mut State| {
            // A write tells the coordinator of a new epoch. Unlike a read, it fails if the state
            // has been reset.
            let has_new_epoch = leader_epoch != state.epoch.get();
            leader_epoch = state.epoch.get();
            if has_new_epoch && let Some(window) = &mut state.window {
                window.touch();
            }
            state.begin_round_trip(|| !queues.node.peers.lease.current().is_confirmed())
        };
        let Some((round_trip, changes)) = share.with(begin) else {
            changed.changed().await.expect("the share-partition has the sender");
            continue;
        };
        let version = changes.as_ref().map(|changes| changes.version);
        let request = changes.map_or(Request::Summarize, |changes| {
            Request::Write(StateChange {
                partition: share.key.partition.get(),
                state_epoch,
                leader_epoch,
                start_offset: changes.start,
                delivery_complete_count: changes.finished,
                state_batches: changes.batches,
            })
        });
        // The box keeps the state of a call out of the tasks of idle share-partitions.
        match Box::pin(loading::call_coordinator(queues, share, &request)).await {
            Ok(Reply::Done) if version.is_some() => {}
            Ok(Reply::State(stored))
                if (stored.state_epoch, stored.leader_epoch) == (state_epoch, leader_epoch) => {}
            _ => return,
        }
        share.with(|state| {
            state.state_failure = None;
            if let Some(window) = &mut state.window
                && let Some(version) = version
            {
                window.stored(version);
            }
        });
        share.end_round_trip(round_trip);
        // All receivers are in this task, and are polled next. A task that wakes itself makes
        // tokio wake another thread.
        share.changed.notify_without_waking();
    }
}

impl Driver {
    /// Follows the clock and the metadata, until the share-partition is no longer needed here.
    async fn run_timers(&self) {
        let share = Arc::clone(&self.share);
        let mut changed = share.changed.subscribe();
        let mut check_at = Instant::now() + CHECK_INTERVAL;
        let mut is_stale = true;
        let mut backlog_watcher = BacklogWatcher::new(&self.queues, &share);
        loop {
            if is_stale && !self.follow_metadata() {
                return;
            }
            let due_at = self.advance_time().into_iter().chain(self.expire_read_ahead()).min();
            if share.close_if_idle() {
                return;
            }
            backlog_watcher.update();
            let is_idle = due_at.is_none() && share.with(|state| state.is_idle());
            let wake_at = due_at.map_or(check_at, |at| at.min(check_at));
            is_stale = tokio::select! {
                biased;
                () = share.outdated.notified() => true,
                _ = changed.changed() => false,
                () = backlog_watcher.wait() => false,
                () = sleep_until(wake_at), if !is_idle => false,
            };
            // A check that became due while the share-partition was idle runs after the next event.
            if Instant::now() >= check_at {
                share.with(State::request_state_check);
                check_at = Instant::now() + CHECK_INTERVAL;
                is_stale = true;
            }
        }
    }

    /// Applies the group's configuration, and pauses for a handover. Returns `false` if this broker
    /// no longer leads the partition.
    fn follow_metadata(&self) -> bool {
        let image = self.queues.node.image();
        let key = &self.share.key;
        let settings = self.queues.node.resolve_group(&image, &key.group);
        self.share.with(|state| state.configure(settings, &image));
        let Some(epoch) = self.queues.led_epoch(&image, key) else { return false };
        self.share.pause(self.queues.pause_of(&image, key));
        let has_same_log = self.share.with(|state| {
            state.was_copy |= image.links().is_copy(key.topic);
            state.follow_epoch(epoch)
        });
        has_same_log && !self.share.hosted.is_retired()
    }

    /// Ends the locks and delays that are over, and returns the time of the next one.
    fn advance_time(&self) -> Option<Instant> {
        let clock = self.queues.node.platform.clock;
        let wall_time = self.queues.node.peers.trusted_wall_time();
        let now = clock.instant();
        let (events, wake_at) = self.share.with_window(|window| {
            window.advance_time(now, wall_time);
            (window.take_events(), window.wake_at(now, self.queues.node.wall_time()))
        })?;
        self.report(&events);
        let is_memory_limited = self.share.reserve_for_window();
        let wake_at = if is_memory_limited || wall_time.is_none() {
            Some(now.after(POLL_INTERVAL))
        } else {
            wake_at
        };
        wake_at.map(|at| clock.deadline(at))
    }

    /// Drops the read-ahead if it has expired. Otherwise, returns the time at which it will.
    fn expire_read_ahead(&self) -> Option<Instant> {
        let clock = self.queues.node.platform.clock;
        self.share.with(|state| {
            state.read_ahead.take_if(|read_ahead| read_ahead.expires_at <= clock.instant());
            Some(clock.deadline(state.read_ahead.as_ref()?.expires_at))
        })
    }

    fn warn_of_capped_delays(&self) {
        let group = &self.share.key.group;
        let partition = &self.share.hosted.id;
        let limit = self.share.with(|state| state.settings.delay_max_ms);
        warn!(%group, %partition, limit, "records ask for a longer delay than share.delivery.delay.max.ms, and will be delivered early");
        let text = format!(
            "Records in {partition} ask for a longer delay than share.delivery.delay.max.ms={limit}. Share group {group} delivers them early, unless you raise that limit."
        );
        self.queues.partitions.notices.add(
            self.queues.node.wall_time(),
            (&partition.topic, Some(group)),
            text,
        );
    }

    fn report(&self, events: &WindowEvents) {
        self.queues.failures.record(&self.share, events, self.queues.node.platform.clock.instant());
        let metrics = &self.share.metrics;
        let group = &self.share.key.group;
        let partition = &self.share.hosted.id;
        for (kind, count) in
            Acknowledgement::ALL.iter().zip(events.acknowledged).filter(|(_, count)| *count > 0)
        {
            metrics.acknowledged.of(*kind).add(count);
        }
        metrics.lock_timeouts.add(events.lock_timeouts);
        if events.capped_delays > 0 {
            metrics.capped_delays.add(events.capped_delays);
            self.delay_warning.call_once(|| self.warn_of_capped_delays());
        }
        if events.deleted > 0 {
            metrics.abandoned.of(AbandonReason::Deleted).add(events.deleted);
            warn!(%group, %partition, records = events.deleted, "records were deleted before a share group had finished them");
        }
        for AbandonedRange { offsets, count, cause } in &events.abandoned {
            let is_expired = *cause == Cause::Expired;
            let reason =
                if is_expired { AbandonReason::Expired } else { AbandonReason::DeliveryLimit };
            metrics.abandoned.of(reason).add(offsets.end.abs_diff(offsets.start));
            if !is_expired {
                let first = offsets.start;
                let last = offsets.end - 1;
                warn!(%group, %partition, first, last, deliveries = count, "a share group gives up on records that no member has accepted");
            }
        }
    }
}
