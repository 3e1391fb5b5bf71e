//! Observed metrics: values that are read when `/metrics` is requested.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use engine::metadata::Image;
use engine::txn;
use protocol::ids::NodeId;
use server::Broker;
use server::logs::dirs::space::space;
use server::peers::clock_check::Skew;
use server::telemetry::definitions::*;
use server::telemetry::jmx_only::*;
use server::telemetry::queues::{
    SHARE_ARCHIVING, SHARE_BLOCKED, SHARE_HELD, SHARE_SESSIONS, SHARE_WAITING,
};
use server::telemetry::{Page, observe_process};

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

/// Adds all other metrics of the broker, except those of partitions, groups and transactions.
pub(crate) fn broker(broker: &Broker, image: &Image, page: &mut Page) {
    log_dirs(broker, page);
    clock(broker, page);
    queues(broker, page);
    cluster(broker, image, page);
    quorum(broker, page);
    broker.backups().observe(page);
    // There is no request queue: the thread that reads a request also handles it.
    page.sample(&REQUEST_QUEUE, &[], 0.0);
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
    page.sample(&SHARE_SESSIONS, &[], broker.queues().session_count() as f64);
    let mut sums = BTreeMap::<_, [i64; 4]>::new();
    for (group, queue) in broker.queues().describe(None) {
        let sum = sums.entry((group, queue.topic)).or_default();
        *sum = [
            sum[0] + queue.held,
            sum[1] + queue.waiting,
            sum[2] + queue.blocked,
            sum[3] + queue.archiving,
        ];
    }
    let mut sums = Vec::from_iter(sums);
    sums.sort_by_key(|(_, sum)| Reverse(sum.iter().sum::<i64>()));
    sums.truncate(broker.config().telemetry.metrics_group_offsets_max);
    for ((group, topic), sum) in sums {
        for (definition, count) in
            [&SHARE_HELD, &SHARE_WAITING, &SHARE_BLOCKED, &SHARE_ARCHIVING].into_iter().zip(sum)
        {
            page.sample(definition, &[&group, &topic], count as f64);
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

/// Adds the number of transactional ids by state, and the open transactions that block consumers.
pub(crate) fn transactions(broker: &Broker, known: &Coordinated, page: &mut Page) {
    for state in txn::State::NAMES {
        let count = known.states.get(state).copied().unwrap_or_default();
        page.sample(&TRANSACTIONS, &[state], count as f64);
    }
    let blocking_transactions = blocking_transactions(broker);
    for one in blocking_transactions.iter().take(broker.config().telemetry.metrics_partitions_max) {
        let labels: [&str; 2] = [&one.partition.topic, &one.partition.partition.to_string()];
        page.sample(&OPEN_TRANSACTION, &labels, one.idle.as_secs_f64());
    }
    let late = blocking_transactions.iter().filter(|one| one.is_late(broker)).count();
    page.sample(&LATE_TRANSACTIONS, &[], late as f64);
}
