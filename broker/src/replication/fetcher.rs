//! A fetcher: copies all partitions that this broker follows from one leader, over one connection.
//!
//! A long fetch is always in flight, which the leader answers when there are new records. A short fetch, which requests no
//! records and does not wait, tells the leader about a completed sync or a newly followed partition. Both share a session
//! (KIP-227), so the long fetch continues with what the short one reported, and an idle partition costs nothing.

use std::sync::Arc;
use std::time::Duration;

use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use protocol::messages::FetchResponse;
use protocol::messages::fetch_response::PartitionData;
use protocol::{ErrorCode, replication};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{debug, info, warn};

use super::peer::{PeerError, connect};
use super::session::{Length, Session};
use crate::node::Broker;
use crate::node::following::Source;
use crate::node::hosted::Hosted;
use crate::partition::{AppendError, Cut, CutError, LeaderOffsets};

/// The pause after an error of a partition, on the leader or here.
const PAUSE: Duration = Duration::from_millis(200);

/// The interval for checking whether a throttled or stopped copy may continue: the configuration may have changed.
const REST_LOOK: Duration = Duration::from_secs(1);

/// The first delay before reconnecting to an unreachable leader. It doubles up to `replica.fetch.backoff.ms`.
const REST_MIN: Duration = Duration::from_millis(50);

/// The maximum number of fetches in flight. The short ones are answered after the long one.
const UNDER_WAY_MAX: usize = 100;

/// See the module documentation.
pub(super) struct Fetcher {
    broker: Arc<Broker>,
    source: Arc<Source>,
}

impl Fetcher {
    pub(super) fn new(broker: Arc<Broker>, source: Arc<Source>) -> Self {
        Self { broker, source }
    }

    pub(super) async fn run(self) {
        let mut is_told = false;
        let mut rest = REST_MIN;
        loop {
            if self.source.is_empty() {
                self.source.urgent_change().await;
                continue;
            }
            if !self.has_room_for_any() {
                sleep(REST_LOOK).await;
                continue;
            }
            let leader = self.source.leader;
            match self.run_session(&mut is_told, &mut rest).await {
                Ok(()) => debug!(%leader, "finished copying from a leader"),
                Err(trouble) if is_told => {
                    debug!(%leader, %trouble, "still cannot copy from a leader")
                }
                Err(trouble) => {
                    is_told = true;
                    self.broker
                        .peers
                        .recently_failed
                        .lost(leader, self.broker.platform.clock.instant());
                    info!(%leader, %trouble, "cannot copy from a leader; trying again");
                }
            }
            sleep(rest).await;
            rest = (rest * 2).min(self.broker.config().replication.replica_fetch_backoff);
        }
    }

    /// Returns whether a log dir accepts any partition copied from here. A leader creates no session for a fetch without partitions.
    fn has_room_for_any(&self) -> bool {
        let intakes = self.broker.partitions.intakes();
        self.source.any(|hosted| intakes[hosted.log_dir].takes(&hosted.id.topic))
    }

    /// Copies until no partition is left to follow, or until an error.
    async fn run_session(&self, is_told: &mut bool, rest: &mut Duration) -> Result<(), PeerError> {
        let connection = connect(&self.broker, self.source.leader, "fetcher").await?;
        self.source.begin_again();
        let mut session = Session::new(connection);
        let first = session.ask(&self.broker, &self.source, Length::First).await?.await?;
        session.id = first.session_id;
        self.take(&mut session, 0, first).await?;
        (*is_told, *rest) = (false, REST_MIN);
        self.broker.peers.recently_failed.found(self.source.leader);
        session.ask_long(&self.broker, &self.source).await?;
        while !self.source.is_empty() && !session.is_spent() {
            let again_at = session.next_resumes_at();
            tokio::select! {
                biased;
                (asked, answer) = session.answer() => {
                    self.take(&mut session, asked.number, answer?).await?;
                    if asked.is_long {
                        session.ask_long(&self.broker, &self.source).await?;
                    }
                }
                () = self.source.urgent_change(), if session.under_way.len() < UNDER_WAY_MAX => {
                    session.ask_short(&self.broker, &self.source).await?;
                }
                () = until(again_at) => {
                    let key = session.resume().expect("a paused partition is due");
                    let hosted = self.source.partition(key);
                    match hosted.and_then(|hosted| self.held_back(&hosted, 0)) {
                        Some(until) => session.rest(key, until),
                        None => {
                            self.source.note(key);
                            session.ask_short(&self.broker, &self.source).await?;
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Handles the response to the fetch with this number.
    async fn take(
        &self,
        session: &mut Session,
        number: i32,
        response: FetchResponse,
    ) -> Result<(), PeerError> {
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => {}
            code => return Err(PeerError::Refused(code.unwrap_or(ErrorCode::UnknownServerError))),
        }
        for topic in response.responses {
            for data in topic.partitions {
                let key = (TopicId(topic.topic_id), PartitionIndex(data.partition_index));
                // A response to a fetch from an earlier leadership may lack records.
                let asked = session.asked.get(&key).filter(|asked| asked.since <= number).copied();
                let (Some(hosted), Some(asked)) = (self.source.partition(key), asked) else {
                    continue;
                };
                if data.diverging_epoch.epoch >= 0 {
                    session.ignore_pending(key);
                }
                match self.copy(&hosted, asked.epoch, data).await {
                    Ok(None) => {}
                    Ok(Some(until)) => session.pause(key, until),
                    Err(why) => {
                        debug!(partition = %hosted.id, leader = %self.source.leader, why, "cannot copy");
                        session.pause(key, Instant::now() + PAUSE);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns when to continue copying a partition that is throttled or has no room, after `bytes` more were copied.
    fn held_back(&self, hosted: &Hosted, bytes: usize) -> Option<Instant> {
        let Broker { platform, node_id, replication, partitions, .. } = &*self.broker;
        let (clock, throttles, registry) =
            (platform.clock, &replication.throttles, &partitions.registry);
        if !partitions.may_copy(hosted) {
            return Some(clock.deadline(clock.instant().after(REST_LOOK)));
        }
        let rate = self.broker.config().replication.follower_replication_throttled_rate;
        if rate == i64::MAX {
            return None;
        }
        let topics = registry.topics();
        let config = &topics.by_id(hosted.topic_id)?.config;
        let these = &config.follower_replication_throttled_replicas;
        let image = self.broker.image();
        let known = image.partition(&hosted.id.topic, hosted.id.partition)?;
        if !these.has(hosted.id.partition, *node_id) || known.isr.contains(node_id) {
            return None;
        }
        let (rate, now) = (rate as f64, clock.instant());
        throttles.fetched.note(bytes, rate, now);
        let wait = throttles.fetched.wait(rate, now);
        (!wait.is_zero()).then(|| clock.deadline(now.after(wait.min(REST_LOOK))))
    }

    /// Handles the response for one partition. Returns when to continue, if the partition is held back.
    async fn copy(
        &self,
        hosted: &Arc<Hosted>,
        epoch: LeaderEpoch,
        data: PartitionData,
    ) -> Result<Option<Instant>, String> {
        match ErrorCode::from_code(data.error_code) {
            Some(ErrorCode::None) => {}
            code => return Err(format!("the leader responded with {code:?}")),
        }
        let leader = LeaderOffsets {
            start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
            synced: replication::all_synced(&data),
        };
        let diverging = Some((data.diverging_epoch.epoch, data.diverging_epoch.end_offset));
        let diverging = diverging.filter(|(epoch, _)| *epoch >= 0);
        let end = hosted.lock().map_err(|code| code.to_string())?.offsets().end;
        let cut = match diverging {
            Some((epoch, end)) => Some(Cut::Part(LeaderEpoch(epoch), Offset(end))),
            None => (leader.start > end).then_some(Cut::BeginAt(leader.start)),
        };
        if let Some(cut) = cut {
            return self.cut(hosted, epoch, cut).await.map(|()| None);
        }
        let is_awaited = replication::is_sync_awaited(&data);
        let records = data.records.unwrap_or_default();
        let bytes = records.len();
        let mut rests = None;
        let now = self.broker.platform.clock.wall();
        let mut partition = hosted.lock().map_err(|code| code.to_string())?;
        let start = partition.log().start_offset();
        let copied = partition.append_copied(epoch, records, leader, now);
        let has_new_start = partition.log().start_offset() > start;
        let wants_sync = partition.log().config().wants_flushes();
        drop(partition);
        copied.map_err(|error| self.append_failed(hosted, &error))?;
        if has_new_start {
            self.source.note(hosted.key());
            self.broker.partitions.logs.want_checkpoints(hosted.log_dir);
        } else if bytes == 0 && leader.start > Offset::ZERO {
            // The leader repeats its log start until the follower has reported the same one.
            self.source.note(hosted.key());
        }
        if bytes > 0 {
            rests = self.held_back(hosted, bytes);
            if rests.is_none() {
                self.source.note(hosted.key());
            }
            match is_awaited {
                true => self.broker.partitions.flush_queue.ask(hosted),
                false if wants_sync => self.broker.partitions.flush_queue.note(hosted),
                false => {}
            }
        }
        Ok(rests)
    }

    fn append_failed(&self, hosted: &Hosted, error: &AppendError) -> String {
        self.broker.partitions.append_failed(hosted, error);
        error.to_string()
    }

    /// Truncates what the leader does not have.
    async fn cut(&self, hosted: &Arc<Hosted>, epoch: LeaderEpoch, cut: Cut) -> Result<(), String> {
        let held = Arc::clone(hosted);
        let work = move |broker: &Arc<Broker>| {
            // Must be taken before the partition's lock, in the same order as when checkpoints are written.
            let turn = broker.partitions.logs.turn(held.log_dir);
            let lower = |end| broker.partitions.logs.lower(&turn, &held.id, end);
            held.lock().map_err(CutError::NotFollowing)?.cut(epoch, cut, lower)
        };
        let cut_off = self.broker.blocking(work).await.map_err(|error| error.to_string())?;
        match cut_off {
            Ok(end) => {
                info!(partition = %hosted.id, ?cut, end = end.get(), "truncated a replica to where it matches its leader");
                self.source.note(hosted.key());
                if let Cut::BeginAt(_) = cut {
                    self.broker.partitions.logs.want_checkpoints(hosted.log_dir);
                }
                Ok(())
            }
            Err(error) => {
                if let Some(failure) = error.disk_failure() {
                    self.broker.partitions.fail_log_dir(hosted.log_dir, "truncate", failure);
                }
                warn!(partition = %hosted.id, %error, "cannot truncate a replica");
                Err(error.to_string())
            }
        }
    }
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
