//! The workload: all clients of a run, from their first request until they have received everything
//! that they were guaranteed.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Error;
use client::admin::{Admin, FeatureChange, UpgradeType};
use client::consumer::{Consumer, ConsumerOptions, Record};
use client::offsets::{Isolation, OffsetAt};
use futures::future::OptionFuture;
use protocol::ids::{Offset, TopicPartition};
use storage::disk::Disk;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::check::{Content, Copied, Generations, Group, Position};
use super::clients::{
    COPIERS, GROUP, Member, Reader, SUBSCRIBERS, churn_topics, copy, elect_uncleanly, operate,
    subscribe, write,
};
use super::history::{Event, RecordId};
use super::plan::{COPIES, EVENTS, METRICS, Plan, SETTINGS};
use super::queue::Queue;
use super::replicas;
use super::topics::{events, make_topics, partitions, topic, used_partitions};
use super::world::World;

/// The time limit for everything after the last fault. Earlier sessions, retries and backoffs have
/// to expire first.
pub(super) const TIMEOUT: Duration = Duration::from_secs(400);

/// The time limit for replicas to catch up. Disks that were slow first have to work off their
/// backlog.
const CATCH_UP_MAX: Duration = Duration::from_secs(200);

/// The ids of all clients but the writers, whose ids are in the plan.
const MEMBERS_FROM: u32 = 10;
pub(super) const READER: u32 = 50;
/// Reads the copies with `read_committed`.
pub(super) const READER_OF_COPIES: u32 = 51;
const SUBSCRIBERS_FROM: u32 = 20;
const INSPECTOR: u32 = 60;
const OPERATOR: u32 = 70;
const COPIERS_FROM: u32 = 80;

/// The records of each partition, in log order.
pub(super) type Logs = BTreeMap<TopicPartition, Vec<Record>>;

/// The contents of the logs at the end.
#[derive(Default)]
pub(super) struct Found {
    pub(super) written: Logs,
    /// The copies in committed transactions.
    pub(super) copied: Logs,
}

impl Found {
    pub(super) fn written(&self) -> BTreeMap<TopicPartition, Content> {
        contents(&self.written)
    }

    pub(super) fn committed(&self) -> BTreeMap<TopicPartition, Content> {
        contents(&self.copied)
    }

    /// Returns the copies of each `events` partition. Empty if the run has no copiers.
    pub(super) fn copies(&self) -> Vec<Copied> {
        let all = events(EVENTS).zip(events(COPIES));
        let each = all.filter_map(|(topic_partition, copy)| {
            let copies = self.copied.get(&copy)?.iter().filter_map(Position::of_original);
            let originals = self.written.get(&topic_partition)?.iter().map(Position::of);
            Some(Copied {
                partition: topic_partition.clone(),
                originals: originals.collect(),
                copies: copies.collect(),
            })
        });
        each.collect()
    }
}

fn contents(logs: &Logs) -> BTreeMap<TopicPartition, Content> {
    let record_id = |record: &Record| record.value.as_deref().and_then(RecordId::of);
    let records = |records: &Vec<Record>| Content {
        records: records.iter().map(|record| (record.offset, record_id(record))).collect(),
    };
    logs.iter().map(|(topic_partition, all)| (topic_partition.clone(), records(all))).collect()
}

/// All clients of a run.
pub(super) struct Workload {
    writers: JoinSet<()>,
    tenant: JoinHandle<()>,
    operator: JoinHandle<()>,
    reader: JoinHandle<Reader>,
    members: JoinSet<()>,
    groups: Vec<Group>,
    queue: Option<Queue>,
    /// Reads the committed copies, if the run has copiers.
    reader_of_copies: Option<JoinHandle<()>>,
    watcher: JoinHandle<()>,
    /// True once the members have nothing left to do.
    done: watch::Sender<bool>,
    admin: Admin,
}

impl Workload {
    pub(super) async fn begin(world: &World, plan: &Plan) -> Self {
        let admin = Admin::new(world.cluster(OPERATOR));
        if let Err(error) = make_topics(&admin, plan.retention).await {
            world.record_violation(format!("cannot create the topics: {error}"));
        }
        set_transaction_version(world, &admin, plan).await;
        let until = Instant::now() + plan.length;
        let mut writers = JoinSet::new();
        for writer in &plan.writers {
            writers.spawn(write(world.clone(), writer.clone(), until));
        }
        let done = watch::Sender::new(false);
        let mut members = begin_members(world, plan, &done);
        let queue =
            plan.queue.as_ref().map(|it| Queue::begin(world, &admin, it, &mut members, &done));
        let queue = OptionFuture::from(queue).await;
        let used = used_partitions(plan.copiers > 0, plan.queue.is_some());
        let operator = tokio::spawn(operate(world.clone(), plan.operator.clone(), used, until));
        let length = plan.length;
        let reader_of_copies = (plan.copiers > 0).then(|| {
            let all = events(COPIES);
            let mut reader = Reader::new(world, READER_OF_COPIES, all, Isolation::ReadCommitted);
            tokio::spawn(async move { reader.read_for(length).await })
        });
        let mut reader = Reader::new(world, READER, partitions(), Isolation::ReadUncommitted);
        Self {
            writers,
            members,
            queue,
            reader_of_copies,
            tenant: tokio::spawn(churn_topics(
                world.clone(),
                if plan.has_tenant { until } else { Instant::now() },
            )),
            operator,
            reader: tokio::spawn(async move {
                reader.read_for(length).await;
                reader
            }),
            groups: groups(plan),
            watcher: tokio::spawn(watch_commits(
                world.clone(),
                groups(plan),
                admin.clone(),
                done.subscribe(),
            )),
            done,
            admin,
        }
    }

    /// Waits until all clients have received what they were guaranteed, and returns the contents of
    /// the logs. `is_quiescent` is true if the last fault ended long ago.
    pub(super) async fn finish(mut self, world: &World, is_quiescent: bool) -> Found {
        // Dropping the set ends the task.
        let mut operator_tasks = JoinSet::new();
        operator_tasks.spawn(elect_uncleanly(world.clone()));
        let writers_ended = async { while self.writers.join_next().await.is_some() {} };
        if timeout(TIMEOUT, writers_ended).await.is_err() {
            world.record_violation("a writer hangs");
        }
        if timeout(TIMEOUT, &mut self.tenant).await.is_err() {
            world.record_violation("the tenant hangs");
        }
        if timeout(2 * TIMEOUT, &mut self.operator).await.is_err() {
            world.record_violation("the operator hangs");
        }
        replicas::converge(world, &self.admin, CATCH_UP_MAX).await;
        if world.shape.roles.len() > 1 {
            // A new leader may lack records that the old one has acknowledged with `acks=1`.
            world.log_event(Event::UnsyncedLost(world.name));
        }
        let all = partitions().collect();
        let Some(logs) = read(world, &self.admin, all, Isolation::ReadUncommitted).await else {
            return Found::default();
        };
        world.durability.set_quiescent(is_quiescent);
        let last = last_records(&logs);
        match timeout(TIMEOUT, &mut self.reader).await {
            Ok(Ok(mut reader)) => {
                if !reader.read_to(&last, TIMEOUT).await {
                    world.record_violation("a reader does not reach the ends of the logs");
                }
            }
            Ok(Err(_)) | Err(_) => world.record_violation("a reader hangs"),
        }
        for group in &self.groups {
            if timeout(TIMEOUT, drained(&self.admin, group.name, &last)).await.is_err() {
                world.record_violation(format!(
                    "group {} does not commit the ends of the logs",
                    group.name
                ));
            }
        }
        OptionFuture::from(self.queue.as_ref().map(|it| it.finish(world, &self.admin, &logs)))
            .await;
        let copied = match self.reader_of_copies.take() {
            Some(reader) => {
                if timeout(TIMEOUT, reader).await.is_err() {
                    world.record_violation("the reader of the copies hangs");
                }
                self.copies(world, &last).await
            }
            None => Logs::new(),
        };
        self.done.send_replace(true);
        let left = async { while self.members.join_next().await.is_some() {} };
        if timeout(TIMEOUT, left).await.is_err() || timeout(TIMEOUT, self.watcher).await.is_err() {
            world.record_violation("a member hangs");
        }
        world.durability.set_quiescent(false);
        delete_all_topics(world, &self.admin).await;
        replicas::sync(world).await;
        Found { written: logs, copied }
    }

    /// Waits until everything is copied, and returns the committed copies.
    async fn copies(&self, world: &World, last: &[(TopicPartition, Position)]) -> Logs {
        if timeout(TIMEOUT, drained(&self.admin, COPIERS, last)).await.is_err() {
            world.record_violation("the copiers do not copy all records");
        }
        for topic_partition in events(COPIES) {
            world.log_event(Event::Note(replicas::describe(world, &topic_partition)));
        }
        let all = events(COPIES).collect();
        read(world, &self.admin, all, Isolation::ReadCommitted).await.unwrap_or_default()
    }
}

async fn set_transaction_version(world: &World, admin: &Admin, plan: &Plan) {
    let level =
        FeatureChange { name: "transaction.version".into(), level: plan.transaction_version };
    if plan.copiers > 0
        && let Err(error) = admin.update_features(&[level], UpgradeType::SafeDowngrade, false).await
    {
        world.record_violation(format!("cannot set transaction.version: {error}"));
    }
}

/// Starts the members of all groups.
fn begin_members(world: &World, plan: &Plan, done: &watch::Sender<bool>) -> JoinSet<()> {
    let mut members = JoinSet::new();
    for id in (MEMBERS_FROM..).take(plan.members as usize) {
        members.spawn(Member::work(
            world.clone(),
            id,
            plan.is_cooperative,
            plan.commit_policy,
            done.subscribe(),
        ));
    }
    for id in (SUBSCRIBERS_FROM..).take(plan.subscribers as usize) {
        members.spawn(subscribe(world.clone(), id, plan.commit_policy, done.subscribe()));
    }
    for id in (COPIERS_FROM..).take(plan.copiers as usize) {
        members.spawn(copy(world.clone(), id, done.subscribe()));
    }
    members
}

/// Returns the groups that read all events.
pub(super) fn groups(plan: &Plan) -> Vec<Group> {
    let group = |name, from: u32, count: u32, generations| Group {
        name,
        members: (from..from + count).collect(),
        generations,
        commit_policy: plan.commit_policy,
    };
    let classic = group(GROUP, MEMBERS_FROM, plan.members, Generations::Shared);
    let subscribers =
        group(SUBSCRIBERS, SUBSCRIBERS_FROM, plan.subscribers, Generations::PerMember);
    [classic, subscribers].into_iter().filter(|group| !group.members.is_empty()).collect()
}

/// Periodically records the committed offsets of the groups.
async fn watch_commits(
    world: World,
    groups: Vec<Group>,
    admin: Admin,
    done: watch::Receiver<bool>,
) {
    while !*done.borrow() {
        for group in &groups {
            let requested_at = world.history.now();
            if let Ok(committed) = admin.committed_offsets(group.name).await {
                let committed = committed
                    .into_iter()
                    .filter_map(|(topic_partition, at)| Some((topic_partition, at?.offset)));
                let offsets = committed.collect();
                world.durability.guarantee_commits(&world, group.name, &offsets);
                world.log_event(Event::OffsetsFetched { group: group.name, requested_at, offsets });
            }
        }
        sleep(Duration::from_millis(1_500)).await;
    }
}

/// Reads the partitions up to their current ends. Reports a violation and returns `None` if that
/// fails.
pub(super) async fn read(
    world: &World,
    admin: &Admin,
    all: Vec<TopicPartition>,
    isolation: Isolation,
) -> Option<Logs> {
    match timeout(TIMEOUT, read_to_ends(world, admin, all, isolation)).await {
        Ok(Ok(logs)) => return Some(logs),
        Ok(Err(error)) => world.record_violation(format!("cannot read the logs: {error}")),
        Err(_) => world.record_violation("cannot read the logs to their ends in time"),
    }
    None
}

async fn end_offsets(
    admin: &Admin,
    partitions: &[TopicPartition],
) -> Result<BTreeMap<TopicPartition, Offset>, Error> {
    let wanted =
        partitions.iter().map(|topic_partition| (topic_partition.clone(), OffsetAt::End)).collect();
    let mut ends = BTreeMap::new();
    for (topic_partition, end) in admin.list_offsets(&wanted, Isolation::ReadUncommitted).await? {
        ends.insert(topic_partition, end?.offset.unwrap_or_default());
    }
    Ok(ends)
}

async fn read_to_ends(
    world: &World,
    admin: &Admin,
    all: Vec<TopicPartition>,
    isolation: Isolation,
) -> Result<Logs, Error> {
    let mut ends = end_offsets(admin, &all).await?;
    let reset = Some(OffsetAt::Start);
    let options = ConsumerOptions { reset, isolation, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(world.cluster(INSPECTOR), options);
    consumer.assign(all.iter().cloned());
    let mut logs: Logs =
        all.iter().map(|topic_partition| (topic_partition.clone(), Vec::new())).collect();
    while !ends.iter().all(|(topic_partition, end)| {
        consumer.position(topic_partition).is_some_and(|at| at >= *end)
    }) {
        let records = consumer.poll(Duration::from_secs(1)).await?;
        if records.is_empty() {
            // The copy of a link is truncated if its source has lost records, and never regains its
            // end.
            for (topic_partition, end) in end_offsets(admin, &all).await? {
                ends.entry(topic_partition).and_modify(|known| *known = end.min(*known));
            }
        }
        for record in records {
            logs.entry(record.partition.clone()).or_default().push(record);
        }
    }
    Ok(logs)
}

pub(super) fn last_records(logs: &Logs) -> Vec<(TopicPartition, Position)> {
    logs.iter()
        .filter_map(|(topic_partition, all)| {
            Some((topic_partition.clone(), Position::of(all.last()?)))
        })
        .collect()
}

/// Returns when the group has committed the last record of each `events` partition. A commit from
/// an earlier leader epoch may be for records that have since been lost.
pub(super) async fn drained(admin: &Admin, group: &str, last: &[(TopicPartition, Position)]) {
    loop {
        let committed = admin.committed_offsets(group).await.unwrap_or_default();
        let has = |(topic_partition, last): &(TopicPartition, Position)| {
            let at = committed.get(topic_partition).and_then(Option::as_ref);
            at.is_some_and(|at| at.offset > last.offset && at.leader_epoch >= last.epoch)
        };
        if last.iter().filter(|(topic_partition, _)| &*topic_partition.topic == EVENTS).all(has) {
            return;
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Deletes and purges all topics, and checks that their directories disappear. Stray directories
/// may remain: startup set them aside because their topic is not in the metadata, and only an
/// operator can tell whether their records are needed.
async fn delete_all_topics(world: &World, admin: &Admin) {
    let topics = [EVENTS, COPIES, SETTINGS, METRICS].map(topic);
    if let Err(error) = admin.delete_topics(&topics).await {
        return world.record_violation(format!("cannot delete the topics: {error}"));
    }
    let deadline = Instant::now() + CATCH_UP_MAX;
    loop {
        sleep(Duration::from_millis(500)).await;
        for deleted in admin.deleted_topics().await.unwrap_or_default() {
            drop(admin.purge_topic(protocol::ids::TopicId(deleted.id)).await);
        }
        let left = subdirs_left(world);
        if left.is_empty() {
            return;
        }
        if Instant::now() >= deadline {
            return world
                .record_violation(format!("deleted topics have directories left: {left:?}"));
        }
    }
}

/// Returns the remaining directories of deleted topics.
fn subdirs_left(world: &World) -> Vec<String> {
    let dirs = world.disks.iter().flat_map(|disk| world.shape.dirs().map(move |dir| (disk, dir)));
    let entries = dirs.flat_map(|(disk, dir)| disk.list(&dir).unwrap_or_default());
    let image = world.metadata.image();
    let exists =
        |name: &str| name.rsplit_once('-').is_some_and(|(topic, _)| image.topic(topic).is_some());
    let left = entries.filter(|entry| {
        entry.is_dir
            && !exists(&entry.name)
            && entry.name != storage::journal::DIR_NAME
            && !entry.name.starts_with("__")
            && !entry.name.ends_with("-stray")
    });
    left.map(|entry| entry.name).collect()
}
