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
use crate::logs::hosted::HostedPartition;
use crate::peers::PeerError;

/// The pause of a partition after its first error. Most are brief: the leader has yet to apply the
/// metadata that the follower has.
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
}

impl Fetcher {
    pub(super) fn new(replication: Arc<Replication>, source: Arc<Source>) -> Self {
        Self { replication, source, session_id: 0, sessions: 0, lacks_session: false }
    }

    pub(super) async fn run(mut self) {
        let mut is_logged = false;
        let mut backoff = BACKOFF_MIN;
        loop {
            if self.source.is_empty() {
                self.source.urgent_change().await;
                continue;
            }
            if !self.does_disk_work() {
                self.source.end_wait();
                sleep(RECHECK_INTERVAL).await;
                continue;
            }
            let leader = self.source.leader;
            let ended = self.run_session(&mut is_logged, &mut backoff).await;
            match &ended {
                Ok(()) => self.source.end_wait(),
                Err(error) => self.source.record_error(error.to_string()),
            }
            match ended {
                Ok(()) => debug!(%leader, "stopped fetching from a leader"),
                // The leader is alive, and the first fetch of each session still copies records.
                Err(PeerError::Refused(ErrorCode::FetchSessionIdNotFound)) => {
                    if !std::mem::replace(&mut self.lacks_session, true) {
                        warn!(%leader, "a leader has no room for a fetch session; replication is slow until it has");
                    }
                }
                Err(error) if is_logged => {
                    debug!(%leader, %error, "still cannot fetch from a leader")
                }
                Err(error) => {
                    is_logged = true;
                    self.replication
                        .node
                        .peers
                        .recently_failed
                        .suspect(leader, self.replication.node.platform.clock.instant());
                    info!(%leader, %error, "cannot fetch from a leader; retrying");
                }
            }
            sleep(backoff).await;
            backoff =
                (backoff * 2).min(self.replication.node.config().replication.replica_fetch_backoff);
        }
    }

    /// A follower whose disk does not work must not fetch, because it would rejoin the ISR of an
    /// idle partition.
    fn does_disk_work(&self) -> bool {
        self.replication.partitions.dirs[self.source.log_dir].condition() != Condition::Failed
    }

    /// Copies until no partition is left to follow, or until an error.
    async fn run_session(
        &mut self,
        is_logged: &mut bool,
        backoff: &mut Duration,
    ) -> Result<(), PeerError> {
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
        (*is_logged, *backoff) = (false, BACKOFF_MIN);
        self.replication.node.peers.recently_failed.clear(self.source.leader);
        session.enqueue(&self.replication, &self.source, FetchKind::Long).await?;
        while !self.source.is_empty() && !session.needs_replacement() && self.does_disk_work() {
            let resume_at = session.next_resumes_at();
            self.source.begin_wait();
            tokio::select! {
                biased;
                (number, kind, response) = session.next_response() => {
                    self.handle_response(&mut session, number, response?).await?;
                    if kind == FetchKind::Long {
                        self.lacks_session = false;
                        self.rest_if_empty(&mut session).await;
                        session.enqueue(&self.replication, &self.source, FetchKind::Long).await?;
                    }
                }
                () = self.source.urgent_change(), if session.in_flight.len() < IN_FLIGHT_MAX => {
                    session.enqueue(&self.replication, &self.source, FetchKind::Short).await?;
                }
                () = until(resume_at) => self.resume(&mut session),
            }
        }
        Ok(())
    }

    /// Waits in place of the leader, which answers at once if all partitions are paused.
    async fn rest_if_empty(&self, session: &mut Session) {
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
            match self.source.partition(key).and_then(|hosted| self.held_back(&hosted, None)) {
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
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => {}
            code => return Err(PeerError::Refused(code.unwrap_or(ErrorCode::UnknownServerError))),
        }
        self.source.end_wait();
        let mut awaited = Vec::new();
        // Pauses begin at the same time, so that they end together.
        let now = Instant::now();
        for topic in response.responses {
            for data in topic.partitions {
                let key = (TopicId(topic.topic_id), PartitionIndex(data.partition_index));
                // A response to a fetch from an earlier leadership may lack records.
                let epoch = session.epoch_in(number, key);
                let (Some(hosted), Some(epoch)) = (self.source.partition(key), epoch) else {
                    continue;
                };
                if data.diverging_epoch.epoch >= 0 {
                    session.ignore_pending(key);
                }
                let errors = session.errors.remove(&key).unwrap_or(0).saturating_add(1);
                match self.copy(&hosted, epoch, data, &mut awaited).await {
                    Ok(None) => {}
                    Ok(Some(wait)) => session.pause(key, now + wait),
                    Err(why) => {
                        let partition = &hosted.id;
                        let leader = self.source.leader;
                        if errors == ERRORS_TOLERATED {
                            warn!(%partition, %leader, why, "cannot replicate a partition; retrying")
                        } else {
                            debug!(%partition, %leader, why, "cannot replicate")
                        }
                        session.errors.insert(key, errors);
                        let pause = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(errors - 1));
                        session.pause(key, now + pause.min(PAUSE_MAX));
                    }
                }
            }
        }
        for hosted in awaited.iter() {
            self.replication.partitions.flush_queue.enqueue(hosted);
        }
        Ok(())
    }

    /// Counts records against the throttle. If the partition is throttled, returns the length of
    /// its pause.
    fn held_back(&self, hosted: &HostedPartition, copied: Option<Copied>) -> Option<Duration> {
        let wait = self.throttled_for(hosted, copied)?.min(RECHECK_INTERVAL);
        (!wait.is_zero()).then_some(wait)
    }

    /// Counts records against the replica's throttle, if it has one, and returns how long it must
    /// wait. A replica that is not in sync is throttled if its topic lists it (KIP-73), or else if
    /// a reassignment is adding it.
    fn throttled_for(&self, hosted: &HostedPartition, copied: Option<Copied>) -> Option<Duration> {
        let Replication { node, partitions, throttles, .. } = &*self.replication;
        let platform = &node.platform;
        let node_id = &node.id;
        let image = self.replication.node.image();
        let known = image.partition(&hosted.id.topic, hosted.id.partition)?;
        if known.isr.contains(node_id) {
            return None;
        }
        let config = self.replication.node.config();
        let topics = partitions.registry.topics();
        let limits = &config.replication;
        let topic_config = topics.by_id(hosted.topic_id)?.config();
        let listed = &topic_config.follower_replication_throttled_replicas;
        let is_added = known.reassignment.adding.contains(node_id);
        let mut bytes = copied.map_or(0, |copied| copied.bytes);
        let (throttle, rate) = match limits.follower_replication_throttled_rate {
            _ if is_added && limits.cluster_moves_paused => return Some(Duration::MAX),
            rate if rate < i64::MAX && listed.has(hosted.id.partition, *node_id) => {
                (&throttles.fetched, rate)
            }
            _ if is_added => {
                hosted.backlog.record_active(platform.clock.instant());
                if let Some(Copied { offsets, lag, .. }) = copied {
                    // A replica that has only kept up with the producers continues at once.
                    let reduced = NonZero::new(hosted.backlog.reduce(offsets, lag))?;
                    bytes = (bytes as f64 * reduced.get() as f64 / offsets as f64) as usize;
                }
                (&throttles.added, limits.cluster_moves_max_bytes_per_second)
            }
            _ => return None,
        };
        let rate = rate as f64;
        let now = platform.clock.instant();
        throttle.record(bytes, rate, now);
        Some(throttle.delay(rate, now))
    }

    /// Handles the response for one partition, and adds it to `awaited` if the leader waits for its
    /// sync. If the partition must pause, returns for how long.
    async fn copy(
        &self,
        hosted: &Arc<HostedPartition>,
        epoch: LeaderEpoch,
        data: PartitionData,
        awaited: &mut Vec<Arc<HostedPartition>>,
    ) -> Result<Option<Duration>, String> {
        if data.error_code != 0 {
            Err(format!("the leader responded with {:?}", ErrorCode::from_code(data.error_code)))?;
        }
        let leader = LeaderOffsets {
            start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
            synced: replica_fields::all_synced(&data),
        };
        let is_awaited = replica_fields::is_sync_awaited(&data);
        let records = data.records.unwrap_or_default();
        let lock = || hosted.lock_blocking().map_err(|code| code.to_string());
        let (end, starts_over) = {
            let partition = lock()?;
            if self.replication.partitions.keeps_for_repair(hosted, &partition, leader.start) {
                return Ok(Some(RECHECK_INTERVAL));
            }
            (partition.offsets().end, partition.must_start_over(leader.start, &records))
        };
        let truncation = match (data.diverging_epoch.epoch, data.diverging_epoch.end_offset) {
            (epoch @ 0.., end) => Some(Truncation::Diverging(LeaderEpoch(epoch), Offset(end))),
            _ => starts_over.then_some(Truncation::StartAt(leader.start)),
        };
        if let Some(truncation) = truncation {
            return self.truncate(hosted, epoch, truncation).await.map(|()| None);
        }
        let bytes = records.len();
        let now = self.replication.node.date();
        let mut pause = None;
        let mut partition = lock()?;
        let start = partition.log().start_offset();
        let producers_before = partition.log().producers().len();
        let copied = hosted.write(|| partition.append_copied(epoch, records, leader, now));
        let producers = partition.log().producers();
        if producers.len() > producers_before {
            // The leader evicts idle producers to admit new ones, so this replica must keep up.
            hosted
                .producer_reservations
                .lock()
                .inherit(&self.replication.node.stored_state, producers);
        }
        let has_new_start = partition.log().start_offset() > start;
        let wants_sync = partition.log().config().wants_flushes();
        drop(partition);
        let new_end = copied.map_err(|error| {
            self.replication.partitions.append_failed(hosted, &error);
            error.to_string()
        })?;
        if has_new_start {
            self.replication.partitions.dirs[hosted.log_dir()].want_checkpoints();
        }
        // The leader repeats its log start until the follower has reported the same one.
        if has_new_start || (bytes == 0 && leader.start > Offset::ZERO) {
            self.source.report_later(hosted.key());
        }
        if bytes > 0 {
            self.count(hosted, bytes as u64);
            let offsets = distance(end, new_end);
            let lag = distance(new_end, leader.high_watermark);
            pause = self.held_back(hosted, Some(Copied { bytes, offsets, lag }));
            if pause.is_none() {
                self.source.report_later(hosted.key());
            }
            match is_awaited {
                true => awaited.push(Arc::clone(hosted)),
                false if wants_sync => self.replication.partitions.flush_queue.enqueue_lazy(hosted),
                false => {}
            }
        }
        Ok(pause)
    }

    fn count(&self, hosted: &HostedPartition, bytes: u64) {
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
                source
                    .partition(key)
                    .ok_or(TruncationError::NotFollowing(ErrorCode::NotLeaderOrFollower))?;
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

/// Returns the number of offsets from one to another, or 0 if the other is not later.
fn distance(from: Offset, to: Offset) -> u64 {
    to.get().saturating_sub(from.get()).try_into().unwrap_or(0)
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
