//! Observed metrics: values that are read when `/metrics` is requested.

use std::collections::BTreeMap;

use engine::group::GroupState;
use engine::group::consumer::ConsumerGroupState;
use engine::metadata::{Image, Partition};
use engine::txn;
use protocol::ids::NodeId;
use server::Broker;
use server::coordinators::positions::Group;
use server::logs::dirs::space::space;
use server::logs::hosted::HostedPartition;
use server::peers::clock_check::Skew;
use server::telemetry::foreign::*;
use server::telemetry::queues::{
    SHARE_ARCHIVING, SHARE_BLOCKED, SHARE_HELD, SHARE_SESSIONS, SHARE_WAITING,
};
use server::telemetry::rows::*;
use server::telemetry::{MetricRow, Page, observe_process};

use super::condition::replicas_of;
use super::state::Console;
use super::transactions::{Coordinated, blocking_transactions};

/// Adds the metrics of the process, and the state of its broker.
pub(crate) fn process(console: &Console, page: &mut Page) {
    page.sample(&BROKER_STATE, &[], f64::from(console.state() as u8));
    page.sample(&HTTP_INFO, &[if console.is_https { "https" } else { "http" }], 1.0);
    page.sample(&TASK_RESTARTS, &[], platform::task_restarts() as f64);
    observe_process(page);
}

/// Adds all other metrics of the broker, except those of groups and transactions.
pub(crate) fn broker(broker: &Broker, page: &mut Page) {
    let image = broker.image();
    hosted(broker, &image, page);
    log_dirs(broker, page);
    clock(broker, page);
    queues(broker, page);
    cluster(broker, &image, page);
    for topic in image.topics().iter() {
        page.sample(&TOPIC_PARTITIONS, &[&topic.name], topic.partitions.len() as f64);
        for (index, partition) in topic.numbered() {
            replicas(&[&topic.name, &index.to_string()], partition, page);
        }
    }
    quorum(broker, page);
    // There is no request queue: the thread that reads a request also handles it.
    page.sample(&REQUEST_QUEUE, &[], 0.0);
}

/// Adds the metrics of the partitions on this broker.
fn hosted(broker: &Broker, image: &Image, page: &mut Page) {
    let all = broker.registry().partitions();
    let mut leaders = 0;
    let mut lag = 0;
    let (mut under_replicated, mut reassigning, mut under_min, mut at_min) = (0, 0, 0, 0);
    for hosted in &all {
        let known = image.partition(&hosted.id.topic, hosted.id.partition);
        let adding = known.map_or(&[][..], |known| &known.reassignment.adding);
        let Some(leads) = partition(broker, hosted, adding, &mut lag, page) else { continue };
        if !leads {
            continue;
        }
        leaders += 1;
        let Some(known) = known else { continue };
        let topics = broker.registry().topics();
        let min_isr = topics.by_id(hosted.topic_id).map_or(1, |it| it.config().min_insync_replicas);
        let replicas = replicas_of(known);
        let is_under = replicas.is_under_min_isr(min_isr);
        let is_at = replicas.is_at_min_isr(min_isr);
        under_replicated += usize::from(replicas.is_under_replicated(|_| false));
        reassigning += usize::from(!known.reassignment.is_none());
        under_min += usize::from(is_under);
        at_min += usize::from(is_at);
        let labels: [&str; 2] = [&hosted.id.topic, &hosted.id.partition.to_string()];
        page.sample(&PARTITION_UNDER_MIN_ISR, &labels, f64::from(is_under));
        page.sample(&PARTITION_AT_MIN_ISR, &labels, f64::from(is_at));
    }
    page.sample(&FOLLOWER_LAG, &[], lag as f64);
    page.sample(&PARTITIONS, &[], all.len() as f64);
    page.sample(&LEADERS, &[], f64::from(leaders));
    page.sample(&UNDER_REPLICATED, &[], under_replicated as f64);
    page.sample(&REASSIGNING, &[], reassigning as f64);
    page.sample(&UNDER_MIN_ISR, &[], under_min as f64);
    page.sample(&AT_MIN_ISR, &[], at_min as f64);
}

/// Adds the metrics of a partition. Returns whether this broker leads it, and raises `most_lag` to its largest follower lag. The
/// replicas in `adding` are expected to lag.
fn partition(
    broker: &Broker,
    hosted: &HostedPartition,
    adding: &[NodeId],
    most_lag: &mut i64,
    page: &mut Page,
) -> Option<bool> {
    let partition = broker.partitions().observe(hosted)?;
    let (offsets, leads) = (partition.offsets(), partition.leader().is_ok());
    let (size, segments) = (partition.log().size_bytes(), partition.log().segments().count());
    let lost = partition.log().lost();
    for (id, end) in partition.leader().iter().flat_map(|leader| leader.replicas().ends()) {
        if !adding.contains(&id) {
            *most_lag = (offsets.end.get() - end.get()).max(*most_lag);
        }
    }
    drop(partition);
    let labels: [&str; 2] = [&hosted.id.topic, &hosted.id.partition.to_string()];
    page.sample(&PARTITION_SIZE, &labels, size as f64);
    page.sample(&PARTITION_SEGMENTS, &labels, segments as f64);
    if let Some(lost) = lost {
        page.sample(&PARTITION_LOST, &labels, (lost.up_to.get() - lost.from.get()) as f64);
    }
    for (row, offset) in [
        (&PARTITION_START, offsets.start),
        (&PARTITION_END, offsets.end),
        (&PARTITION_HIGH_WATERMARK, offsets.high_watermark),
        (&PARTITION_FLUSHED, offsets.durable),
    ] {
        page.sample(row, &labels, offset.get() as f64);
    }
    Some(leads)
}

fn log_dirs(broker: &Broker, page: &mut Page) {
    let mut all_offline = 0;
    for dir in broker.partitions().dirs().iter() {
        let path = dir.path().display().to_string();
        let offline = dir.has_failed();
        all_offline += u32::from(offline);
        page.sample(&DIR_OFFLINE, &[&path], f64::from(offline));
        let is_hung = !dir.is_responsive();
        page.sample(&DIR_HUNG, &[&path], f64::from(is_hung));
        let saturation = f64::from(dir.saturation().percent) / 100.0;
        page.sample(&DIR_SATURATION, &[&path], saturation);
        page.sample(&DIR_PRESSURE, &[&path], f64::from(dir.space.is_under_pressure()));
        page.sample(
            &DIR_TRASH,
            &[&path],
            broker.partitions().dirs().trashed_bytes(dir.id()) as f64,
        );
        page.sample(&DIR_JOURNAL, &[&path], dir.journal_bytes() as f64);
        if !is_hung && let Ok(space) = space(dir.path()) {
            page.sample(&DISK_FREE, &[&path], space.usable as f64);
            page.sample(&DISK_TOTAL, &[&path], space.total as f64);
        }
    }
    page.sample(&DIRS_OFFLINE, &[], f64::from(all_offline));
}

/// Adds the unfinished records of share groups in the partitions that this broker leads.
fn queues(broker: &Broker, page: &mut Page) {
    page.sample(&SHARE_SESSIONS, &[], broker.share_sessions() as f64);
    let mut sums = BTreeMap::<_, [i64; 4]>::new();
    for (group, it) in broker.queues(None) {
        let sum = sums.entry((group, it.topic)).or_default();
        *sum = [sum[0] + it.held, sum[1] + it.waiting, sum[2] + it.blocked, sum[3] + it.archiving];
    }
    for ((group, topic), sum) in sums {
        for (row, count) in
            [&SHARE_HELD, &SHARE_WAITING, &SHARE_BLOCKED, &SHARE_ARCHIVING].into_iter().zip(sum)
        {
            page.sample(row, &[&group, &topic], count as f64);
        }
    }
}

fn clock(broker: &Broker, page: &mut Page) {
    let now = broker.platform().clock.now();
    let ahead_ms = broker.clock_check().skew(now).map_or(0, Skew::ahead_ms);
    page.sample(&CLOCK_AHEAD, &[], ahead_ms as f64 / 1000.0);
    let is_wrong = broker.clock_check().wrong_by(now).is_some();
    page.sample(&CLOCK_WRONG, &[], f64::from(is_wrong));
}

fn cluster(broker: &Broker, image: &Image, page: &mut Page) {
    let topics = image.topics();
    page.sample(&TOPICS, &[], topics.len() as f64);
    page.sample(&CLUSTER_PARTITIONS, &[], topics.partition_count() as f64);
    page.sample(&OFFLINE_PARTITIONS, &[], broker.partitions().offline_partitions(image) as f64);
    let imbalanced = topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .filter(|partition| !replicas_of(partition).has_preferred_leader());
    page.sample(&PREFERRED_IMBALANCE, &[], imbalanced.count() as f64);
    let brokers = image.brokers();
    let active = brokers.active().count();
    page.sample(&BROKERS, &[], active as f64);
    page.sample(&FENCED_BROKERS, &[], (brokers.len() - active) as f64);
    for broker in brokers.iter() {
        let address = broker.endpoints.first();
        let address = address.map_or_else(String::new, |at| format!("{}:{}", at.host, at.port));
        let id = broker.id.to_string();
        page.sample(&BROKER_INFO, &[&id, &address], 1.0);
        page.sample(&BROKER_FENCED, &[&id], f64::from(!brokers.is_active(broker.id)));
    }
}

fn replicas(labels: &[&str], partition: &Partition, page: &mut Page) {
    let replicas = replicas_of(partition);
    for (row, value) in [
        (&PARTITION_LEADER, f64::from(replicas.leader.map_or(-1, NodeId::get))),
        (&PARTITION_LEADER_PREFERRED, f64::from(replicas.has_preferred_leader())),
        (&PARTITION_REPLICAS, replicas.assigned.len() as f64),
        (&PARTITION_IN_SYNC, replicas.in_sync.len() as f64),
        (&PARTITION_UNDER_REPLICATED, f64::from(replicas.is_under_replicated(|_| false))),
    ] {
        page.sample(row, labels, value);
    }
}

fn quorum(broker: &Broker, page: &mut Page) {
    let quorum = broker.controller().quorum();
    let leads = quorum.leader == Some(broker.node_id());
    page.sample(&ACTIVE_CONTROLLER, &[], f64::from(leads));
    page.sample(&RAFT_LEADER, &[], f64::from(quorum.leader.map_or(-1, NodeId::get)));
    page.sample(&RAFT_VOTERS, &[], quorum.voters.len() as f64);
    page.sample(&RAFT_EPOCH, &[], f64::from(quorum.epoch));
    page.sample(&RAFT_HIGH_WATERMARK, &[], quorum.high_watermark.get() as f64);
    let own = quorum.voters.iter().chain(&quorum.observers).find(|one| one.id == broker.node_id());
    if let Some(own) = own {
        page.sample(&RAFT_END, &[], own.log_end_offset.get() as f64);
    }
    let votes = quorum.voters.iter().any(|one| one.id == broker.node_id());
    let state = match (quorum.leader, votes) {
        _ if leads => "leader",
        (None, _) => "unattached",
        (Some(_), true) => "follower",
        (Some(_), false) => "observer",
    };
    page.sample(&RAFT_STATE, &[state], 1.0);
    if leads {
        page.sample(&RAFT_RESPONSIVE, &[], quorum.responsive_voters() as f64);
        page.sample(&RAFT_VOTE, &[], f64::from(broker.node_id().get()));
    }
}

/// The states of groups, and the JMX exporter's metric for each.
const STATES: [(GroupState, &MetricRow); 5] = [
    (GroupState::Empty, &GROUPS_EMPTY),
    (GroupState::PreparingRebalance, &GROUPS_PREPARING),
    (GroupState::CompletingRebalance, &GROUPS_COMPLETING),
    (GroupState::Stable, &GROUPS_STABLE),
    (GroupState::Dead, &GROUPS_DEAD),
];

/// Adds the metrics of groups: their states, members and offsets.
pub(crate) fn groups(groups: &[Group], page: &mut Page) {
    let mut states: BTreeMap<&str, usize> = BTreeMap::new();
    for group in groups {
        *states.entry(group.state).or_default() += 1;
        page.sample(&GROUP_MEMBERS, &[&group.id], group.members as f64);
        let mut by_topic: BTreeMap<&str, (i64, Option<i64>)> = BTreeMap::new();
        for position in &group.positions {
            let labels = [&*group.id, &*position.topic, &*position.partition.to_string()];
            // The start offset of a share group says little about its progress: one slow record holds it back.
            if !group.is_share() {
                page.sample(&GROUP_OFFSET, &labels, position.committed.get() as f64);
            }
            let (committed, lag) = by_topic.entry(&position.topic).or_insert((0, Some(0)));
            *committed += position.committed.get();
            if let Some(behind) = position.lag {
                page.sample(&GROUP_LAG, &labels, behind as f64);
            }
            *lag = lag.zip(position.lag).map(|(sum, behind)| sum + behind);
        }
        for (topic, (committed, lag)) in by_topic {
            if !group.is_share() {
                page.sample(&GROUP_OFFSET_SUM, &[&group.id, topic], committed as f64);
            }
            if let Some(lag) = lag {
                page.sample(&GROUP_LAG_SUM, &[&group.id, topic], lag as f64);
            }
        }
    }
    for state in
        [ConsumerGroupState::Assigning.name(), ConsumerGroupState::Reconciling.name(), "NotReady"]
    {
        page.sample(&GROUPS, &[state], states.get(state).copied().unwrap_or_default() as f64);
    }
    for kind in ["classic", "consumer", "share", "streams"] {
        page.sample(
            &GROUPS_BY_TYPE,
            &[kind],
            groups.iter().filter(|group| group.kind == kind).count() as f64,
        );
    }
    for (state, row) in STATES {
        let count = states.get(state.name()).copied().unwrap_or_default() as f64;
        page.sample(&GROUPS, &[state.name()], count);
        page.sample(row, &[], count);
    }
    page.sample(&GROUPS_ALL, &[], groups.len() as f64);
}

/// Adds the number of transactional ids by state, and the open transactions that block consumers.
pub(crate) fn transactions(broker: &Broker, known: &Coordinated, page: &mut Page) {
    for state in txn::State::NAMES {
        let count = known.states.get(state).copied().unwrap_or_default();
        page.sample(&TRANSACTIONS, &[state], count as f64);
    }
    let blocking_transactions = blocking_transactions(broker);
    for one in &blocking_transactions {
        let labels: [&str; 2] = [&one.partition.topic, &one.partition.partition.to_string()];
        page.sample(&OPEN_TRANSACTION, &labels, one.idle.as_secs_f64());
    }
    let late = blocking_transactions.iter().filter(|one| one.is_late(broker)).count();
    page.sample(&LATE_TRANSACTIONS, &[], late as f64);
}
