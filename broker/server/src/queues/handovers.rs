//! Handovers: the leader's part in a planned move of a partition in which share groups hold records.
//!
//! ```text
//!              answered          the reply names it           no locks, or out of time
//! Unreported ───────────► Open ─────────────────────► Draining ────────────────────────► Released ──► (it moves)
//!     ▲                     ▲       no longer named       │                                 │
//!     │                     └─────────────────────────────┘         no longer named         │
//!     └─────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Only an open partition delivers records. A pause also ends if no controller answers. The controller's part is in
//! `engine::controller::handovers`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use engine::controller::QueuesAtWork;
use engine::metadata::Image;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::partition::SharePartition;
use super::sessions::Place;
use crate::Broker;

/// The maximum time that a report waits for its reply, and with it the first delivery of a new share-partition.
const REPLY_WAIT: Duration = Duration::from_secs(1);
/// The minimum interval between reports, and the interval at which a handover looks at the locks.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// Each share-partition adds this to the interval between reports, so that new sessions cannot keep a large broker busy with them.
const INTERVAL_PER_SHARE: Duration = Duration::from_micros(20);
/// The interval at which a stopping broker logs what it waits for.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The reason why a share-partition delivers nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    /// The controller may not know yet that it has to wait for this partition.
    Unreported,
    /// The controller wants another leader.
    Moving,
    /// The broker is about to stop. This pause never ends.
    Stopping,
}

impl Pause {
    /// Returns the sentence for an operator, unless the pause is only a moment.
    pub(super) fn obstacle(self) -> Option<String> {
        let cause = match self {
            Self::Unreported => return None,
            Self::Moving => "The partition moves to another leader",
            Self::Stopping => "The leader stops",
        };
        Some(format!(
            "{cause} when members have finished the records that they hold, or after group.share.handover.timeout.ms. No record is delivered until then."
        ))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Unreported,
    Open,
    /// It has waited for the locks since this time.
    Draining(Instant),
    Released,
}

/// A partition with share-partitions.
#[derive(Debug)]
struct Handover {
    phase: Phase,
    shares: Vec<Weak<SharePartition>>,
}

impl Handover {
    fn shares(&self) -> impl Iterator<Item = Arc<SharePartition>> {
        self.shares.iter().filter_map(Weak::upgrade)
    }

    /// Follows the controller's wish.
    fn follow(&mut self, is_wanted: bool) {
        self.phase = match (self.phase, is_wanted) {
            (Phase::Unreported | Phase::Open, true) => Phase::Draining(Instant::now()),
            (phase, true) => phase,
            (Phase::Released, false) => Phase::Unreported,
            (_, false) => Phase::Open,
        };
        let pause = match self.phase {
            Phase::Unreported => Some(Pause::Unreported),
            Phase::Open => None,
            Phase::Draining(_) | Phase::Released => Some(Pause::Moving),
        };
        self.shares().for_each(|share| share.pause(pause));
    }

    /// Releases the partition if it has drained, or has had its time. Returns whether it did.
    fn release(&mut self, limit: Duration) -> bool {
        let Phase::Draining(since) = self.phase else { return false };
        if let Some(share) = self.shares().find(|share| !share.is_quiet()) {
            if since.elapsed() < limit {
                return false;
            } else if !limit.is_zero() {
                warn!(group = %share.key.group, partition = %share.hosted.id, "a leader has waited group.share.handover.timeout.ms for a share group; the next one delivers its records again");
            }
        }
        self.phase = Phase::Released;
        true
    }
}

/// The task that reports to the controller.
struct Reporter {
    broker: Arc<Broker>,
    partitions: BTreeMap<Place, Handover>,
    /// The number of reports so far.
    reports: u64,
    /// The partitions that the last reply has named, and its time.
    wanted: (BTreeSet<Place>, Instant),
}

/// Runs until it is aborted.
pub(super) async fn run(broker: Arc<Broker>) {
    let wanted = (BTreeSet::new(), Instant::now());
    let mut reporter = Reporter { broker, partitions: BTreeMap::new(), reports: 0, wanted };
    loop {
        let had_any = !reporter.partitions.is_empty();
        reporter.survey();
        if had_any || !reporter.partitions.is_empty() {
            reporter.report().await;
        }
        reporter.await_news().await;
    }
}

impl Reporter {
    /// Finds the share-partitions of the partitions that this broker leads.
    fn survey(&mut self) {
        let (image, before) = (self.broker.image(), std::mem::take(&mut self.partitions));
        for share in self.broker.shares.all() {
            if self.broker.led_epoch(&image, &share.key).is_some() {
                let place = (share.key.topic, share.key.partition);
                let phase = before.get(&place).map_or(Phase::Unreported, |it| it.phase);
                let new = Handover { phase, shares: Vec::new() };
                self.partitions.entry(place).or_insert(new).shares.push(Arc::downgrade(&share));
            }
        }
    }

    /// Sends a report, and follows the reply. Without one, the last reply holds for a session timeout.
    async fn report(&mut self) {
        let (broker, is_stopping) = (&self.broker, self.broker.shares.is_stopping());
        let places = |is_released: bool| {
            let all = self.partitions.iter();
            let chosen = all.filter(|(_, it)| (it.phase == Phase::Released) == is_released);
            chosen.map(|(place, _)| *place).collect()
        };
        self.reports += 1;
        let (id, epoch, number) = (broker.node_id, broker.epoch(), self.reports);
        let (held, released) = (places(false), places(true));
        let report = QueuesAtWork { id, epoch, number, held, released, is_stopping };
        let reply = match has_others(&broker.image()) {
            true => broker.controller.submit_within(report, REPLY_WAIT).await,
            false => Ok(Ok(Vec::new())),
        };
        if let Ok(Ok(wanted)) = reply {
            self.wanted = (wanted.into_iter().collect(), Instant::now());
        } else if self.wanted.1.elapsed() >= broker.config().node.broker_session_timeout {
            self.wanted.0.clear();
        }
        for (place, handover) in &mut self.partitions {
            handover.follow(is_stopping || self.wanted.0.contains(place));
        }
    }

    /// Returns when the next report is due.
    async fn await_news(&mut self) {
        let Self { broker, partitions, .. } = self;
        let has = |is: fn(Phase) -> bool| partitions.values().any(|it| is(it.phase));
        let (is_idle, is_alone) = (partitions.is_empty(), !has_others(&broker.image()));
        let is_urgent = has(|phase| phase == Phase::Unreported);
        let shares: usize = partitions.values().map(|it| it.shares.len()).sum();
        let is_draining = |it: &&mut Handover| matches!(it.phase, Phase::Draining(_));
        let mut draining = Vec::from_iter(partitions.values_mut().filter(is_draining));
        let mut images = broker.controller.subscribe();
        let news = async {
            tokio::select! {
                biased;
                () = broker.shares.report_due.notified() => {}
                true = async { images.wait_for(|it| has_others(it)).await.is_ok() }, if is_alone => {}
                () = await_release(broker, &mut draining) => {}
            }
        };
        if !is_idle {
            sleep(LOOK_INTERVAL + INTERVAL_PER_SHARE * shares as u32).await;
        }
        match (is_urgent, is_idle || is_alone) {
            (true, _) => drop(news),
            (_, true) => news.await,
            _ => drop(timeout(broker.config().node.broker_heartbeat_interval, news).await),
        }
        release(broker, &mut draining);
    }
}

/// Returns once a partition is released.
async fn await_release(broker: &Broker, draining: &mut [&mut Handover]) {
    if draining.is_empty() {
        return std::future::pending().await;
    }
    while !release(broker, draining) {
        sleep(LOOK_INTERVAL).await;
    }
}

/// Releases the partitions that are ready, and returns whether there were any.
fn release(broker: &Broker, draining: &mut [&mut Handover]) -> bool {
    let limit = broker.config().queues.share_handover_timeout;
    draining.iter_mut().fold(false, |any, handover| handover.release(limit) | any)
}

fn has_others(image: &Image) -> bool {
    image.brokers().len() > 1
}

impl Broker {
    /// Returns the pause with which a share-partition begins.
    pub(super) fn first_pause(&self) -> Option<Pause> {
        match self.shares.is_stopping() {
            true => Some(Pause::Stopping),
            false => has_others(&self.image()).then_some(Pause::Unreported),
        }
    }

    /// Stops delivering for good, and waits until members have finished their records, as long as `is_worthwhile`. Other brokers take
    /// over the other partitions meanwhile. Only the first call waits.
    pub(crate) async fn drain_queues(&self, is_worthwhile: impl Fn() -> bool) {
        if !is_worthwhile() || self.shares.stopping.swap(true, Ordering::SeqCst) {
            return;
        }
        let (mut busy, since) = (self.shares.all(), Instant::now());
        busy.iter().for_each(|share| share.pause(Some(Pause::Stopping)));
        self.shares.report_due.notify_one();
        let mut log_at = since;
        while is_worthwhile() && since.elapsed() < self.config().queues.share_handover_timeout {
            busy.retain(|share| !share.is_quiet());
            let Some(first) = busy.first() else { return };
            if Instant::now() >= log_at {
                log_at += LOG_INTERVAL;
                info!(group = %first.key.group, partition = %first.hosted.id, others = busy.len() - 1, "waiting for share groups to finish their records, for group.share.handover.timeout.ms at most; a second signal ends the wait");
            }
            sleep(LOOK_INTERVAL).await;
        }
        if let Some(share) = busy.iter().find(|share| !share.is_quiet()) {
            warn!(group = %share.key.group, partition = %share.hosted.id, "stopping although a share group holds records; they are delivered again");
        }
    }
}
