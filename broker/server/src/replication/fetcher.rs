//! A fetcher: copies its share of the partitions that this broker follows from one leader to one
//! log dir, over one connection.
//!
//! A long fetch is always in flight; the leader answers it when there are new records. A short
//! fetch, which requests no records and does not wait, tells the leader about a completed sync or a
//! newly followed partition. Both share a session (KIP-227), so the long fetch uses the offsets
//! that the short fetch reported, and an idle partition costs nothing.

use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::controller::Condition;
use engine::partition::{LeaderOffsets, Truncation, TruncationError};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use protocol::messages::FetchResponse;
use protocol::messages::fetch_response::PartitionData;
use protocol::{ErrorCode, replication as replica_fields};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tracing::{debug, info, warn};

use super::Replication;
use super::session::{FetchKind, Session};
use crate::logs::following::Source;
use crate::logs::hosted::{HostedPartition, PartitionGuard};
use crate::peers::PeerError;

/// The pause of a partition after its first error. Most errors are brief: the leader has not yet
/// applied the metadata that the follower has.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// The pause doubles with each further error, up to this.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// The number of consecutive errors after which a warning is logged. A few are normal while a
/// leader changes.
const ERRORS_TOLERATED: u32 = 25;

/// The interval for checking whether a throttled or paused partition may resume: the configuration
/// may have changed.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The first delay before reconnecting to an unreachable leader. It doubles up to
/// `replica.fetch.backoff.ms`.
const BACKOFF_MIN: Duration = Duration::from_millis(50);

/// The maximum number of fetches in flight. Short fetches accumulate, because their responses are
/// queued behind the response to the long fetch.
const IN_FLIGHT_MAX: usize = 100;

/// The records of one partition in a response.
#[derive(Clone, Copy)]
struct Copied {
    bytes: usize,
    offsets: u64,
    /// The number of offsets by which the replica is still behind the leader's high watermark.
    lag: u64,
}

/// The state of a replica after an append.
struct Appended {
    /// The new log end offset.
    end: Offset,
    /// True if the log start offset has followed that of the leader.
    has_new_start: bool,
    /// True if the topic's records are synced even if the leader does not wait for that.
    wants_sync: bool,
}

/// The task that copies the partitions of one source.
pub(super) struct Fetcher {
    replication: Arc<Replication>,
    source: Arc<Source>,
    /// The id of its latest session, or 0.
    session_id: i32,
    /// The number of sessions that it has opened.
    sessions: usize,
    /// True if the leader has refused or ended a session, and has not answered a long fetch since.
    lacks_session: bool,
    /// True if a failure has been logged since the last session was opened.
    is_failure_logged: bool,
    /// The delay before the next session.
    backoff: Duration,
}

impl Fetcher {
    pub(super) fn new(replication: Arc<Replication>, source: Arc<Source>) -> Self {
        Self {
            replication,
            source,
            session_id: 0,
            sessions: 0,
            lacks_session: false,
            is_failure_logged: false,
            backoff: BACKOFF_MIN,
        }
    }

    /// Opens one session after another, until it is aborted.
    pub(super) async fn run(mut self) {
        loop {
            if self.source.is_empty() {
                self.source.urgent_change().await;
                continue;
            }
            if !self.is_disk_usable() {
                // The leader is not at fault, so it must not be reported as stalled.
                self.source.end_wait();
                sleep(RECHECK_INTERVAL).await;
                continue;
            }
            match self.run_session().await {
                Ok(()) => {
                    self.source.end_wait();
                    debug!(leader = %self.source.leader, "stopped fetching from a leader");
                }
                Err(error) => self.record_failure(&error),
            }
            sleep(self.backoff).await;
            let backoff_max = self.replication.node.config().replication.replica_fetch_backoff;
            self.backoff = (self.backoff * 2).min(backoff_max);
        }
    }

    /// Records why a session has ended. Only the first of consecutive failures is logged above the
    /// debug level.
    fn record_failure(&mut self, error: &PeerError) {
        let leader = self.source.leader;
        self.source.record_error(error.to_string());
        if matches!(error, PeerError::Refused(ErrorCode::FetchSessionIdNotFound)) {
            // The leader is alive, and the first fetch of each session still copies records.
            if !self.lacks_session {
                self.lacks_session = true;
                warn!(
                    %leader,
                    "a leader has no capacity for a fetch session; replication is slow until it has"
                );
            }
        } else if self.is_failure_logged {
            debug!(%leader, %error, "still cannot fetch from a leader");
        } else {
            self.is_failure_logged = true;
            // Followers notice the failure of a leader before the metadata shows it.
            let node = &self.replication.node;
            node.peers.recently_failed.suspect(leader, node.platform.clock.instant());
            info!(%leader, %error, "cannot fetch from a leader; retrying");
        }
    }

    /// A follower whose disk does not work must not fetch, because it would rejoin the ISR of an
    /// idle partition.
    fn is_disk_usable(&self) -> bool {
        self.replication.partitions.dirs[self.source.log_dir].condition() != Condition::Failed
    }

    /// Copies until no partition is left to follow, or until an error.
    async fn run_session(&mut self) -> Result<(), PeerError> {
        self.source.begin_wait();
        let connection = self.replication.node.peers.connect(self.source.leader, "fetcher").await?;
        self.source.record_connection(connection.last_received());
        let mut session = Session::new(connection, self.session_id);
        let first = session.open(&self.replication, &self.source, self.sessions).await?;
        self.sessions += 1;
        if session.is_empty() {
            // A leader creates no session for a fetch without partitions.
            return Ok(());
        }
        session.id = first.session_id;
        self.handle_response(&mut session, 0, first).await?;
        self.session_id = session.id;
        self.is_failure_logged = false;
        self.backoff = BACKOFF_MIN;
        self.replication.node.peers.recently_failed.clear(self.source.leader);
        session.enqueue(&self.replication, &self.source, FetchKind::Long).await?;
        while !self.source.is_empty() && !session.needs_replacement() && self.is_disk_usable() {
            let resume_at = session.next_resumes_at();
            self.source.begin_wait();
            tokio::select! {
                biased;
                (number, kind, response) = session.next_response() => {
                    self.handle_response(&mut session, number, response?).await?;
                    if kind == FetchKind::Long {
                        self.lacks_session = false;
                        self.source.record_round();
                        self.wait_if_empty(&mut session).await;
                        session.enqueue(&self.replication, &self.source, FetchKind::Long).await?;
                    }
                }
                () = self.source.urgent_change(), if session.in_flight.len() < IN_FLIGHT_MAX => {
                    session.enqueue(&self.replication, &self.source, FetchKind::Short).await?;
                }
                () = sleep_until_some(resume_at) => self.resume(&mut session),
            }
        }
        Ok(())
    }

    /// Waits in place of the leader, which answers at once if all partitions are paused.
    async fn wait_if_empty(&self, session: &mut Session) {
        if session.is_empty() {
            let wait = self.replication.node.config().replication.replica_fetch_wait_max;
            let end = Instant::now() + wait;
            let end = session.next_resumes_at().map_or(end, |at| at.min(end));
            let _ = timeout_at(end, self.source.urgent_change()).await;
            self.resume(session);
        }
    }

    /// Resumes the partitions whose pause has ended, unless they are still throttled. They all
    /// share one fetch.
    fn resume(&self, session: &mut Session) {
        let now = Instant::now();
        for key in session.take_due(now) {
            match self.source.partition(key).and_then(|hosted| self.throttle_pause(&hosted, None)) {
                Some(wait) => session.postpone(key, now + wait),
                None => self.source.report(key),
            }
        }
    }

    /// Handles the response to the fetch with this number.
    async fn handle_response(
        &self,
        session: &mut Session,
        number: u64,
        response: FetchResponse,
    ) -> Result<(), PeerError> {
        let code =
            ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if code != ErrorCode::None {
            return Err(PeerError::Refused(code));
        }
        self.source.end_wait();
        let mut to_sync_now = Vec::new();
        // Pauses begin at the same time, so that they end together.
        let now = Instant::now();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (TopicId(topic.topic_id), PartitionIndex(data.partition_index));
                // This fetcher no longer follows the partition.
                let Some(hosted) = self.source.partition(key) else { continue };
                // A response to a fetch from an earlier leadership may lack records.
                let Some(epoch) = session.epoch_in(number, key) else { continue };
                // The other fetches in flight carry the offset from before the truncation.
                if data.diverging_epoch.epoch >= 0 {
                    session.ignore_pending(key);
                }
                // A success resets the count.
                let earlier_errors = session.errors.remove(&key).unwrap_or(0);
                match self.handle_partition(&hosted, epoch, data, &mut to_sync_now).await {
                    Ok(None) => {}
                    Ok(Some(pause)) => session.pause(key, now + pause),
                    Err(reason) => {
                        let errors = earlier_errors.saturating_add(1);
                        self.log_partition_error(&hosted, errors, &reason);
                        session.errors.insert(key, errors);
                        let pause = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(errors - 1));
                        session.pause(key, now + pause.min(PAUSE_MAX));
                    }
                }
            }
        }
        // The syncs are requested after all appends, so that one sync can cover the whole response.
        for hosted in &to_sync_now {
            self.replication.partitions.flush_queue.enqueue(hosted);
        }
        Ok(())
    }

    fn log_partition_error(&self, hosted: &HostedPartition, errors: u32, reason: &str) {
        let partition = &hosted.id;
        let leader = self.source.leader;
        if errors == ERRORS_TOLERATED {
            warn!(%partition, %leader, reason, "cannot replicate a partition; retrying");
        } else {
            debug!(%partition, %leader, reason, "cannot replicate");
        }
    }

    /// Counts records against the throttle. If the partition is throttled, returns the length of
    /// its pause.
    fn throttle_pause(&self, hosted: &HostedPartition, copied: Option<Copied>) -> Option<Duration> {
        let wait = self.throttle_delay(hosted, copied)?.min(RECHECK_INTERVAL);
        (!wait.is_zero()).then_some(wait)
    }

    /// Counts records against the replica's throttle, if it has one, and returns how long it must
    /// wait. A replica that is not in sync is throttled if its topic lists it (KIP-73), or else if
    /// a reassignment is adding it.
    fn throttle_delay(&self, hosted: &HostedPartition, copied: Option<Copied>) -> Option<Duration> {
        let Replication { node, partitions, throttles, .. } = &*self.replication;
        let platform = &node.platform;
        let node_id = &node.id;
        let image = self.replication.node.image();
        let metadata = image.partition(&hosted.id.topic, hosted.id.partition)?;
        // Throttling an in-sync replica would delay producers that use `acks=all`.
        if metadata.isr.contains(node_id) {
            return None;
        }
        let config = self.replication.node.config();
        let topics = partitions.registry.topics();
        let limits = &config.replication;
        let topic_config = topics.by_id(hosted.topic_id)?.config();
        let listed = &topic_config.follower_replication_throttled_replicas;
        let is_added = metadata.reassignment.adding.contains(node_id);
        let mut bytes = copied.map_or(0, |copied| copied.bytes);
        if is_added && limits.cluster_moves_paused {
            return Some(Duration::MAX);
        }
        let listed_rate = limits.follower_replication_throttled_rate;
        let is_listed = listed_rate < i64::MAX && listed.has(hosted.id.partition, *node_id);
        let (throttle, rate) = if is_listed {
            (&throttles.fetched, listed_rate)
        } else if is_added {
            hosted.backlog.record_active(platform.clock.instant());
            if let Some(Copied { offsets, lag, .. }) = copied {
                // Only the bytes that reduce the backlog count. A replica that has merely kept up
                // with the producers continues at once, or it could never catch up.
                let reduced = NonZero::new(hosted.backlog.reduce(offsets, lag))?;
                bytes = (bytes as f64 * reduced.get() as f64 / offsets as f64) as usize;
            }
            (&throttles.added, limits.cluster_moves_max_bytes_per_second)
        } else {
            return None;
        };
        let rate = rate as f64;
        let now = platform.clock.instant();
        throttle.record(bytes, rate, now);
        Some(throttle.delay(rate, now))
    }

    /// Truncates a replica or appends to it, according to its part of a response. Adds it to
    /// `to_sync_now` if the leader waits for its sync. If it must pause, returns for how long.
    async fn handle_partition(
        &self,
        hosted: &Arc<HostedPartition>,
        epoch: LeaderEpoch,
        data: PartitionData,
        to_sync_now: &mut Vec<Arc<HostedPartition>>,
    ) -> Result<Option<Duration>, String> {
        if data.error_code != 0 {
            let code = ErrorCode::from_code(data.error_code);
            return Err(format!("the leader responded with {code:?}"));
        }
        let leader = LeaderOffsets {
            start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
            synced: replica_fields::all_synced(&data),
        };
        let is_sync_awaited = replica_fields::is_sync_awaited(&data);
        let records = data.records.unwrap_or_default();
        let (old_end, must_start_over) = {
            let partition = lock(hosted)?;
            // Following the leader's log start could delete the only intact copy of the records
            // in a damaged remote segment.
            if self.replication.partitions.keeps_for_repair(hosted, &partition, leader.start) {
                return Ok(Some(RECHECK_INTERVAL));
            }
            (partition.offsets().end, partition.must_start_over(leader.start, &records))
        };

        // The leader reports the point at which the two logs diverge (KIP-595).
        let diverging = &data.diverging_epoch;
        if diverging.epoch >= 0 {
            let end = Offset(diverging.end_offset);
            let truncation = Truncation::Diverging(LeaderEpoch(diverging.epoch), end);
            self.truncate(hosted, epoch, truncation).await?;
            return Ok(None);
        }
        if must_start_over {
            self.truncate(hosted, epoch, Truncation::StartAt(leader.start)).await?;
            return Ok(None);
        }

        let bytes = records.len();
        let appended = self.append(hosted, epoch, records, leader)?;
        if appended.has_new_start {
            self.replication.partitions.dirs[hosted.log_dir()].want_checkpoints();
        }
        // The leader repeats its log start until the follower has reported the same one.
        if appended.has_new_start || (bytes == 0 && leader.start > Offset::ZERO) {
            self.source.report_later(hosted.key());
        }
        if bytes == 0 {
            return Ok(None);
        }

        self.record_metrics(hosted, bytes as u64);
        let offsets = distance(old_end, appended.end);
        let lag = distance(appended.end, leader.high_watermark);
        let pause = self.throttle_pause(hosted, Some(Copied { bytes, offsets, lag }));
        // A paused partition reports its new log end when it resumes.
        if pause.is_none() {
            self.source.report_later(hosted.key());
        }
        if is_sync_awaited {
            to_sync_now.push(Arc::clone(hosted));
        } else if appended.wants_sync {
            self.replication.partitions.flush_queue.enqueue_lazy(hosted);
        }
        Ok(pause)
    }

    /// Appends the records of a response, which may be empty, and adopts the leader's offsets.
    fn append(
        &self,
        hosted: &Arc<HostedPartition>,
        epoch: LeaderEpoch,
        records: Bytes,
        leader: LeaderOffsets,
    ) -> Result<Appended, String> {
        let node = &self.replication.node;
        let now = node.wall_time();
        let mut partition = lock(hosted)?;
        let old_start = partition.log().start_offset();
        let old_producer_count = partition.log().producers().len();
        // This checks the epoch under the lock, because the role may have changed meanwhile.
        let result = hosted.write(|| partition.append_copied(epoch, records, leader, now));
        let producers = partition.log().producers();
        if producers.len() > old_producer_count {
            // The leader evicts idle producers to admit new ones, so this replica must keep up.
            hosted.producer_reservations.lock().inherit(&node.stored_state, producers);
        }
        let has_new_start = partition.log().start_offset() > old_start;
        let wants_sync = partition.log().config().wants_flushes();
        // A disk failure locks all partitions of the log dir, including this one.
        drop(partition);
        match result {
            Ok(end) => Ok(Appended { end, has_new_start, wants_sync }),
            Err(error) => {
                self.replication.partitions.append_failed(hosted, &error);
                Err(error.to_string())
            }
        }
    }

    fn record_metrics(&self, hosted: &HostedPartition, bytes: u64) {
        let totals = &self.replication.node.metrics.totals;
        totals.replication_bytes_in.add(bytes);
        if self.replication.partitions.is_adding_replica(&hosted.id, self.replication.node.id) {
            totals.reassignment_bytes_in.add(bytes);
        }
    }

    /// Truncates the log to remove the records that the leader does not have.
    async fn truncate(
        &self,
        hosted: &Arc<HostedPartition>,
        epoch: LeaderEpoch,
        truncation: Truncation,
    ) -> Result<(), String> {
        let source = Arc::clone(&self.source);
        let key = hosted.key();
        let truncating =
            self.replication.partitions.truncate_log(hosted, move |partition, lower| {
                // Another fetcher may have taken the partition over in the same epoch, and have
                // reported new records since.
                if source.partition(key).is_none() {
                    return Err(TruncationError::NotFollowing(ErrorCode::NotLeaderOrFollower));
                }
                partition.truncate_to_leader(epoch, truncation, lower)
            });
        match truncating.await {
            Ok(end) => {
                info!(partition = %hosted.id, ?truncation, end = end.get(), "truncated a replica to where it matches its leader");
                self.source.report_later(hosted.key());
                if let Truncation::StartAt(_) = truncation {
                    self.replication.partitions.dirs[hosted.log_dir()].want_checkpoints();
                }
                Ok(())
            }
            Err(error) => {
                warn!(partition = %hosted.id, %error, "cannot truncate a replica");
                Err(error)
            }
        }
    }
}

fn lock(hosted: &HostedPartition) -> Result<PartitionGuard<'_>, String> {
    hosted.lock_blocking().map_err(|code| code.to_string())
}

/// Returns the number of offsets from one to another, or 0 if the other is not later.
fn distance(from: Offset, to: Offset) -> u64 {
    to.get().saturating_sub(from.get()).try_into().unwrap_or(0)
}

/// Sleeps until the deadline, or forever without one.
async fn sleep_until_some(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
