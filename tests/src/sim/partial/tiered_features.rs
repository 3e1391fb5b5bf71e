//! A tiered topic is combined with the broker's other features, one at a time. The cases that need
//! neither a full disk nor much time are in `tests/tests/extended/tiers`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::{ConfigChange, NewTopic, Resource};
use client::consumer::Peek;
use client::share::{AcknowledgeType, Delivery, ShareConsumer, ShareOptions};
use engine::partition::Offsets;
use protocol::extension::{FreeSpace, NewStart};
use protocol::ids::{LeaderEpoch, NodeId, Offset, TopicId, TopicPartition};
use storage::remote::RemoteLog;
use tokio::time::{Instant, sleep};

use super::harness::{Harness, PROMPTLY, TIMEOUT};
use super::losses::apply_disk_pressure;
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::store::StoreFault;

#[derive(Clone, Copy, Debug)]
pub(super) enum Case {
    /// The disks of these brokers are under pressure.
    Pressure(&'static [i32]),
    /// All disks are under pressure, and the store has accepted no record.
    PressureWithoutStore,
    /// All disks are under pressure, and the topic has only an active segment, whose remote
    /// segments are old and lack its last record.
    PressureOnActiveSegment,
    /// A remote segment vanishes from the store while its records are local.
    LostRemoteSegment,
    /// The topic gets a budget when only the store has its records.
    Budget,
    /// A request to offload names the epoch of the previous leader.
    StaleOffload,
    /// Local retention is shortened while the bucket looks empty.
    Unmounted,
    /// The store begins to refuse reads, and still does after a restart.
    Unreadable,
    /// Requests to the store take longer than a share group's locks last.
    SlowQueue,
    /// Single fetches read from a slow store, as those of links and of the console do.
    SlowPeeks,
    /// A record is rejected when only the store has it, and the store refuses.
    DeadLetter,
    /// The broker is killed after a step of an upload.
    Kill(Step),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Sent,
    Stored,
    Committed,
    Offloaded,
}

pub(super) const CASES: [Case; 16] = [
    Case::Pressure(&[2]),
    Case::Pressure(&[1, 2, 3]),
    Case::PressureWithoutStore,
    Case::Budget,
    Case::StaleOffload,
    Case::Unmounted,
    Case::SlowQueue,
    Case::SlowPeeks,
    Case::DeadLetter,
    Case::Kill(Step::Sent),
    Case::Kill(Step::Stored),
    Case::Kill(Step::Committed),
    Case::Kill(Step::Offloaded),
    Case::Unreadable,
    Case::PressureOnActiveSegment,
    Case::LostRemoteSegment,
];

const SETTINGS: &[&str] = &[
    "remote.store.url=file:///bucket",
    "remote.object.bytes=65536",
    "log.retention.check.interval.ms=700",
    "storage.min.free.bytes=1000000",
    "group.share.min.record.lock.duration.ms=1000",
];
/// Each record fills a remote segment, and ten fill a segment.
const RECORD_BYTES: usize = 100 << 10;
const RECORDS: usize = 25;
/// An offset after the first two segments.
const SEALED: Offset = Offset(20);
const GROUP: &str = "workers";
const HOUR: Duration = Duration::from_secs(3_600);

/// A cluster with a tiered topic, whose local retention is as long as its retention at first.
struct Scenario<'a> {
    harness: &'a mut Harness,
    topic_partition: TopicPartition,
    id: TopicId,
}

pub(super) async fn run(harness: &mut Harness, case: Case) -> Result<()> {
    let is_cluster = matches!(
        case,
        Case::Pressure(_)
            | Case::PressureWithoutStore
            | Case::PressureOnActiveSegment
            | Case::StaleOffload
    );
    let roles: &[_] = if is_cluster { &[Both; 3] } else { &[Both] };
    let mut settings = SETTINGS.to_vec();
    if matches!(case, Case::PressureOnActiveSegment | Case::LostRemoteSegment) {
        settings.push("remote.gc.interval.ms=30000");
    }
    harness.start(case, (roles, 1), &settings).await?;
    let mut scenario = Box::pin(Scenario::open(harness)).await?;
    match case {
        Case::Pressure(victims) => Box::pin(scenario.pressure(victims)).await,
        Case::PressureWithoutStore => Box::pin(scenario.pressure_without_store()).await,
        Case::PressureOnActiveSegment => Box::pin(scenario.pressure_on_active_segment()).await,
        Case::LostRemoteSegment => Box::pin(scenario.lost_remote_segment()).await,
        Case::Budget => Box::pin(scenario.budget()).await,
        Case::StaleOffload => Box::pin(scenario.stale_offload()).await,
        Case::Unmounted => Box::pin(scenario.unmounted()).await,
        Case::Unreadable => Box::pin(scenario.unreadable()).await,
        Case::SlowQueue => Box::pin(scenario.slow_queue()).await,
        Case::SlowPeeks => Box::pin(scenario.slow_peeks()).await,
        Case::DeadLetter => Box::pin(scenario.dead_letter()).await,
        Case::Kill(step) => Box::pin(scenario.kill(step)).await,
    }?;
    scenario.harness.world.bucket.heal();
    scenario.harness.read(&scenario.topic_partition).await.map(drop)
}

impl<'a> Scenario<'a> {
    async fn open(harness: &'a mut Harness) -> Result<Self> {
        let new = NewTopic::new("logs")
            .config("remote.storage.enable", "true")
            .config("segment.bytes", "1048576");
        let topic_partition = harness.create(new, &harness.world.shape.brokers()).await?;
        let id = harness.world.metadata.image().topic("logs").context("no such topic")?.id;
        let scenario = Self { harness, topic_partition, id };
        scenario.until("the first backup", || scenario.has_objects("backups/")).await?;
        sleep(PROMPTLY).await;
        Ok(scenario)
    }

    /// Offloads come before the trash, and before the records of a topic that has opted in.
    async fn pressure(&mut self, victims: &[i32]) -> Result<()> {
        self.set("retention.min.ms", "1000").await?;
        let deleted = self.fill_trash().await?;
        self.upload().await?;
        self.apply_disk_pressure_until(victims, || self.has_offloaded()).await?;
        let has_followed =
            || self.replicas().iter().all(|replica| replica.local_start > Offset::ZERO);
        self.until("all replicas have followed", has_followed).await?;
        sleep(4 * PROMPTLY).await;
        ensure!(!self.is_purged(deleted), "the trash is purged although an offload is enough");
        let notices =
            self.harness.fleet.processes.iter().map(|process| process.broker().notices().all());
        let is_reported = notices.flatten().any(|notice| notice.text.contains("early"));
        ensure!(!is_reported, "an offload counts as a loss");
        Ok(())
    }

    async fn pressure_without_store(&mut self) -> Result<()> {
        self.harness.world.bucket.fail(StoreFault::Refuses, HOUR);
        let deleted = self.fill_trash().await?;
        self.write(RECORDS, RECORD_BYTES).await?;
        self.apply_disk_pressure_until(&[1, 2, 3], || self.is_purged(deleted)).await?;
        ensure!(!self.has_offloaded(), "local records are removed without an upload");
        Ok(())
    }

    async fn pressure_on_active_segment(&mut self) -> Result<()> {
        self.set("segment.bytes", "4194304").await?;
        let deleted = self.fill_trash().await?;
        self.upload().await?;
        self.write(1, 100).await?;
        sleep(TIMEOUT).await;
        self.apply_disk_pressure_until(&[1, 2, 3], || self.has_offloaded()).await?;
        sleep(4 * PROMPTLY).await;
        ensure!(!self.is_purged(deleted), "the trash is purged although an offload is enough");
        Ok(())
    }

    async fn lost_remote_segment(&mut self) -> Result<()> {
        self.upload().await?;
        let remote_segments = self.harness.world.bucket.objects("remote-segments/");
        let (key, content) = remote_segments.into_iter().next().context("no remote segment")?;
        self.harness.world.bucket.apply(|objects| objects.remove(&key));
        sleep(TIMEOUT).await;
        self.offload_all().await?;
        let is_repaired =
            self.harness.world.bucket.objects("remote-segments/").contains(&(key, content));
        ensure!(is_repaired, "the last copy of a remote segment's records is removed");
        Ok(())
    }

    async fn budget(&mut self) -> Result<()> {
        self.write(RECORDS, RECORD_BYTES).await?;
        self.offload_all().await?;
        self.set("retention.topic.bytes", &(RECORD_BYTES * 25 / 2).to_string()).await?;
        self.until("the budget applies", || self.remote().start > Offset::ZERO).await?;
        sleep(TIMEOUT).await;
        let start = self.remote().start;
        ensure!(start == Offset(12), "a budget of 12.5 records keeps those from {start} on");
        let values = self.harness.acknowledged.entry(self.topic_partition.clone()).or_default();
        *values = values.split_off(&start);
        Ok(())
    }

    async fn stale_offload(&mut self) -> Result<()> {
        self.upload().await?;
        let old = self.harness.partition(&self.topic_partition);
        self.harness.node(NodeId(1)).stop().await;
        self.harness.avoided = Some(NodeId(1));
        let is_replaced = || self.harness.partition(&self.topic_partition).leader > old.leader;
        self.until("another broker leads", is_replaced).await?;
        // The new leader lists its remote segments meanwhile.
        sleep(PROMPTLY).await;
        self.request_offload_twice(old.leader_epoch).await?;
        ensure!(!self.has_offloaded(), "a request of an earlier epoch offloads records");
        self.request_offload_twice(self.harness.partition(&self.topic_partition).leader_epoch)
            .await?;
        ensure!(self.has_offloaded(), "a current request offloads nothing");
        Ok(())
    }

    /// The first request only makes the leader confirm its remote segments.
    async fn request_offload_twice(&self, epoch: LeaderEpoch) -> Result<()> {
        self.request_offload(epoch).await?;
        sleep(PROMPTLY).await;
        self.request_offload(epoch).await
    }

    async fn unmounted(&mut self) -> Result<()> {
        self.upload().await?;
        self.harness.world.bucket.fail(StoreFault::Unmounted, HOUR);
        // A broker looks for its backups once a minute.
        sleep(TIMEOUT + PROMPTLY).await;
        self.set("local.retention.ms", "1").await?;
        sleep(PROMPTLY).await;
        ensure!(!self.has_offloaded(), "local records are removed although the bucket looks empty");
        // An upload would fill the file system below the mount point.
        let uploaded = self.harness.world.bucket.uploads_from(0).len();
        self.write(RECORDS, RECORD_BYTES).await?;
        sleep(TIMEOUT).await;
        let has_uploaded = !self.harness.world.bucket.uploads_from(uploaded).is_empty();
        ensure!(!has_uploaded, "a broker uploads although the bucket looks empty");
        self.harness.world.bucket.heal();
        self.offload_all().await
    }

    async fn unreadable(&mut self) -> Result<()> {
        self.upload().await?;
        self.harness.world.bucket.fail(StoreFault::RefusesReads, HOUR);
        // A broker reads a backup every ten minutes.
        sleep(HOUR / 5).await;
        self.set("local.retention.ms", "1").await?;
        sleep(PROMPTLY).await;
        ensure!(!self.has_offloaded(), "local records are removed although reads are refused");
        self.harness.crash_all(Crash::Killed);
        self.harness.start_stopped().await?;
        sleep(TIMEOUT).await;
        ensure!(!self.has_offloaded(), "a new process trusts a store that it cannot read");
        self.harness.world.bucket.heal();
        self.offload_all().await
    }

    async fn slow_queue(&mut self) -> Result<()> {
        self.write(RECORDS, RECORD_BYTES).await?;
        self.offload_all().await?;
        let mut worker = self.worker(&[("share.record.lock.duration.ms", "2000")]).await?;
        self.harness.world.bucket.fail(StoreFault::Slow, HOUR);
        let mut next = Offset::ZERO;
        while next.get() < RECORDS as i64 {
            for delivery in receive(&mut worker).await? {
                let offset = delivery.record.offset;
                let count = delivery.count;
                ensure!((offset, count) == (next, 1), "delivery {count} of {offset}, not {next}");
                worker.acknowledge(&delivery, AcknowledgeType::Accept);
                next = next.next();
            }
        }
        Ok(())
    }

    async fn slow_peeks(&mut self) -> Result<()> {
        self.write(RECORDS, RECORD_BYTES).await?;
        self.offload_all().await?;
        self.harness.world.bucket.fail(StoreFault::Slow, HOUR);
        let cluster = self.harness.world.cluster(0);
        let topic_partition = &self.topic_partition;
        let header =
            cluster.retrying(|| Peek::batch_header(&cluster, topic_partition, SEALED)).await?;
        ensure!(header.is_some_and(|it| it.base_offset == SEALED), "a batch seems to be missing");
        let peek = Peek::fetch(&cluster, topic_partition, Offset::ZERO, 1).await?;
        ensure!(peek.fetched_bytes() > 0 || !peek.throttle().is_zero(), "the log seems to end");
        Ok(())
    }

    async fn dead_letter(&mut self) -> Result<()> {
        let new = NewTopic::new("dlq.logs").config("errors.deadletterqueue.group.enable", "true");
        let dead_letters = self.harness.create(new, &[NodeId(1)]).await?;
        self.write(1, 100).await?;
        let settings = [
            ("errors.deadletterqueue.topic.name", "dlq.logs"),
            ("errors.deadletterqueue.copy.record.enable", "true"),
            ("errors.deadletterqueue.on.failure", "drop"),
        ];
        let mut worker = self.worker(&settings).await?;
        let delivery = receive(&mut worker).await?.remove(0);
        self.offload_all().await?;
        self.harness.world.bucket.fail(StoreFault::Refuses, TIMEOUT);
        worker.acknowledge(&delivery, AcknowledgeType::Reject);
        worker.poll(TIMEOUT + PROMPTLY).await?;
        // The dead letter must have the value of its record.
        let dead_letter = [(Offset::ZERO, delivery.record.value)].into();
        self.harness.acknowledged.insert(dead_letters.clone(), dead_letter);
        self.harness.read(&dead_letters).await.map(drop)
    }

    async fn kill(&mut self, step: Step) -> Result<()> {
        // These records are too few for a remote segment, until local retention waits for them.
        self.write(5, 100).await?;
        let earlier_puts = self.puts();
        self.set("local.retention.ms", "1").await?;
        let is_done = || match step {
            Step::Sent => self.puts() > earlier_puts,
            Step::Stored => self.has_objects("remote-segments/"),
            Step::Committed => self.remote().end() > Offset::ZERO,
            Step::Offloaded => self.has_offloaded(),
        };
        self.until("the step is done", is_done).await?;
        self.harness.crash_all(Crash::Killed);
        self.harness.start_stopped().await?;
        self.write(5, 100).await?;
        self.offload_all().await
    }

    async fn write(&mut self, count: usize, bytes: usize) -> Result<()> {
        Box::pin(self.harness.write(&self.topic_partition, (count, bytes), TIMEOUT)).await
    }

    /// Writes records, and waits until the store has two segments of them.
    async fn upload(&mut self) -> Result<()> {
        self.write(RECORDS, RECORD_BYTES).await?;
        self.until("the uploads are committed", || self.remote().end() >= SEALED).await
    }

    async fn offload_all(&self) -> Result<()> {
        self.set("local.retention.ms", "1").await?;
        let is_done = || self.replicas().iter().all(|replica| replica.local_start == replica.end);
        self.until("the local records are gone", is_done).await
    }

    /// Asks the leader to offload two segments, as a replica under pressure does.
    async fn request_offload(&self, epoch: LeaderEpoch) -> Result<()> {
        let leader = self.harness.partition(&self.topic_partition).leader.context("no leader")?;
        let topic_id = self.id.0;
        let leader_epoch = epoch.get();
        let start = NewStart { topic_id, partition: 0, leader_epoch, start: SEALED.get() };
        let request = FreeSpace { replica: -1, partitions: vec![start] };
        Box::pin(self.harness.admin().ask(leader, &request, "offload")).await?;
        Ok(())
    }

    /// Deletes a topic with records, and returns its id.
    async fn fill_trash(&mut self) -> Result<TopicId> {
        let brokers = self.harness.world.shape.brokers();
        let topic_partition = self
            .harness
            .create(NewTopic::new("old").config("remote.backup.enable", "false"), &brokers)
            .await?;
        Box::pin(self.harness.write(&topic_partition, (5, RECORD_BYTES), TIMEOUT)).await?;
        let id = self.harness.world.metadata.image().topic("old").context("no such topic")?.id;
        self.harness.admin().delete_topics(&[topic_partition.topic]).await?;
        Ok(id)
    }

    /// Keeps some disks under slight pressure until a condition is met.
    async fn apply_disk_pressure_until(
        &self,
        victims: &[i32],
        is_met: impl Fn() -> bool,
    ) -> Result<()> {
        let limit = Instant::now() + TIMEOUT;
        while !is_met() {
            ensure!(Instant::now() < limit, "the pressure frees nothing: {:?}", self.replicas());
            victims.iter().try_for_each(|id| apply_disk_pressure(self.harness, NodeId(*id)))?;
            sleep(Duration::from_millis(250)).await;
        }
        Ok(())
    }

    /// Configures the share group to begin with the first record, and returns a member.
    async fn worker(&self, settings: &[(&str, &str)]) -> Result<ShareConsumer> {
        let settings = [settings, &[("share.auto.offset.reset", "earliest")]].concat();
        self.configure(Resource::Group(GROUP.into()), &settings).await?;
        let cluster = self.harness.world.cluster(1);
        let topics = vec![self.topic_partition.topic.clone()];
        Ok(ShareConsumer::new(&cluster, ShareOptions::in_group(GROUP), topics))
    }

    async fn set(&self, key: &str, value: &str) -> Result<()> {
        self.configure(Resource::Topic(self.topic_partition.topic.to_string()), &[(key, value)])
            .await
    }

    async fn configure(&self, resource: Resource, settings: &[(&str, &str)]) -> Result<()> {
        let set = |&(key, value): &(&str, &str)| (key.to_owned(), ConfigChange::Set(value.into()));
        let changes = Vec::from_iter(settings.iter().map(set));
        Ok(self.harness.admin().alter_configs(&resource, &changes, false).await?)
    }

    /// Checks a condition each millisecond, so that the next step has not followed when it is met.
    async fn until(&self, what: &str, is_met: impl Fn() -> bool) -> Result<()> {
        let limit = Instant::now() + TIMEOUT;
        while !is_met() {
            ensure!(
                Instant::now() < limit,
                "timed out waiting until {what}: {:?}",
                self.replicas()
            );
            sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    }

    /// Returns the offsets of the running replicas.
    fn replicas(&self) -> Vec<Offsets> {
        let running = self.harness.fleet.processes.iter().filter(|process| process.runs());
        let found = running.filter_map(|process| {
            let topics = process.broker().registry().topics();
            let partition =
                topics.by_id(self.id)?.partition(self.topic_partition.partition)?.lock().ok()?;
            Some(partition.offsets())
        });
        found.collect()
    }

    fn has_offloaded(&self) -> bool {
        self.replicas().iter().any(|replica| replica.local_start > Offset::ZERO)
    }

    fn remote(&self) -> RemoteLog {
        let image = self.harness.world.metadata.image();
        image.remote().log((self.id, self.topic_partition.partition)).cloned().unwrap_or_default()
    }

    fn is_purged(&self, id: TopicId) -> bool {
        self.harness.world.metadata.image().trash().is_purged(id)
    }

    fn has_objects(&self, prefix: &str) -> bool {
        !self.harness.world.bucket.objects(prefix).is_empty()
    }

    fn puts(&self) -> Option<u32> {
        self.harness.world.bucket.requests().get("PUT requests").copied()
    }
}

/// Polls until there are deliveries.
async fn receive(worker: &mut ShareConsumer) -> Result<Vec<Delivery>> {
    let deliveries = worker.poll(TIMEOUT).await?;
    ensure!(!deliveries.is_empty(), "the share group gets no records");
    Ok(deliveries)
}
