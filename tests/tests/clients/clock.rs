//! The wall clock jumps by a day, forward and back, and the broker keeps working. In a cluster, a
//! wrong clock deletes nothing.

use bytes::Bytes;
use client::admin::NewTopic;
use client::offsets::CommittedOffset;
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ids::{NodeId, Offset, TimestampMs, TopicId, TopicName, TopicPartition};
use sapwood_tests::member::Member;
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::FakeClock;
use sapwood_tests::process::{Cluster, CmdOutput, Environment, Sapwood, free_port, http, wait};
use sapwood_tests::test_client::{TestClient, partition, partitions_of};
use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const DAY: i64 = 86_400;
const HOUR_MS: i64 = 3_600_000;
const PARTITIONS: i32 = 3;
/// More than a segment, so that retention would have something to delete.
const RECORDS: usize = 400;
const RECORD_BYTES: usize = 10_000;

async fn until(what: &str, is_met: impl AsyncFnMut() -> bool) {
    wait::until_async(what, LIMIT, is_met).await.expect("the condition is met in time");
}

/// A broker with its own clock, and clients that keep working while the clock jumps.
struct Fixture {
    clock: FakeClock,
    broker: Sapwood,
    client: TestClient,
    topic: TopicName,
    producer: Producer,
    /// The acknowledged records of each partition, in order.
    written: BTreeMap<TopicPartition, Vec<(i64, Bytes)>>,
    count: usize,
    member: Member,
}

impl Fixture {
    async fn begin() -> Self {
        let clock = FakeClock::new().expect("a clock");
        let broker = Sapwood::start_in(clock.environment(), |properties| {
            properties
                .set("log.retention.check.interval.ms", "100")
                .set("offsets.retention.check.interval.ms", "1000");
        })
        .expect("a broker");
        let client = TestClient::to(broker.address());
        let lines = NewTopic::new("lines").partitions(PARTITIONS);
        let topic = client.create(lines.config("segment.bytes", "1048576")).await.expect("lines");
        for (name, key, value) in [
            ("stamped", "message.timestamp.type", "LogAppendTime"),
            ("hour", "retention.ms", &HOUR_MS.to_string()),
        ] {
            let new = NewTopic::new(name).partitions(1).config(key, value);
            let new = new.config("file.delete.delay.ms", "3000");
            client.create(new).await.expect("the topic");
        }
        let producer = client.producer(ProducerOptions::default()).expect("a producer");
        let member = Member::join(&client, &topic, Member::options("readers"));
        let written = BTreeMap::new();
        Self { clock, broker, client, topic, producer, written, count: 0, member }
    }

    fn now(&self) -> i64 {
        self.clock.wall_ms().expect("the clock")
    }

    /// Sets the clock, and checks everything that must keep working.
    async fn works_at(&mut self, offset_seconds: i64) {
        self.clock.set(offset_seconds).expect("the clock is set");
        self.assert_broker_sees_clock().await;
        self.produce().await;
        let events = self.member.events().clone();
        until("the member to read all records", async || events.count() >= self.count).await;
        self.assert_retention_deletes_only_old_records().await;
        self.commits_are_kept().await;
        assert!(!self.member.has_ended(), "the member has stopped");
        assert_eq!(events.inspect(|seen| seen.revoked.clone()), []);
        assert_eq!(events.count(), self.count, "each record must be read once");
    }

    async fn assert_broker_sees_clock(&self) {
        let topic = TopicName::new("stamped").expect("a topic name");
        let delivered = self.producer.write(Record::new(topic, "now")).await.expect("written");
        let skew = delivered.timestamp.get() - self.now();
        assert!(skew.abs() < HOUR_MS, "the broker's clock did not jump: it is {skew} ms off");
    }

    async fn produce(&mut self) {
        let timestamp = TimestampMs(self.now());
        let mut deliveries = Vec::new();
        for _ in 0..RECORDS {
            let value = Bytes::from(format!("{:.<RECORD_BYTES$}", self.count));
            self.count += 1;
            let record = Record::new(self.topic.clone(), value.clone()).timestamp(timestamp);
            deliveries.push((value, self.producer.send(record).await.expect("send the record")));
        }
        self.producer.flush().await;
        for (value, delivery) in deliveries {
            let delivered = delivery.await.expect("the record is acknowledged");
            let offset = delivered.offset.expect("the response has an offset").get();
            self.written.entry(delivered.partition).or_default().push((offset, value));
        }
    }

    /// Waits until retention has deleted an old record. The topic with the default retention time
    /// of a week must lose nothing.
    async fn assert_retention_deletes_only_old_records(&self) {
        let hour = partition(&TopicName::new("hour").expect("a topic name"), 0);
        let old = TimestampMs(self.now() - 2 * HOUR_MS);
        let record = Record::new(hour.topic.clone(), "old").timestamp(old);
        self.producer.write(record).await.expect("written");
        until("old records to be deleted", async || {
            let (start, end) = self.client.offset_bounds(&hour).await.expect("the offset bounds");
            start == end
        })
        .await;
        for topic_partition in partitions_of(&self.topic, PARTITIONS) {
            let (start, _) =
                self.client.offset_bounds(&topic_partition).await.expect("the offset bounds");
            assert_eq!(start, 0, "{topic_partition} has lost new records");
        }
    }

    /// If retention deletes a segment and the clock is then set back, its files must be removed
    /// without waiting for the clock to catch up.
    fn old_files_are_removed(&self) {
        let dir = self.broker.properties().log_dir().join("hour-0");
        let gone = wait::until("old files to be removed", LIMIT, || {
            let files = fs::read_dir(&dir).expect("the partition's folder").flatten();
            let is_old = |file: &fs::DirEntry| file.path().extension() == Some("deleted".as_ref());
            (!files.into_iter().any(|file| is_old(&file))).then_some(())
        });
        gone.expect("the old files are deleted");
    }

    async fn commits_are_kept(&self) {
        let admin = self.client.admin();
        until("all offsets to be committed", async || {
            let committed = admin.committed_offsets("readers").await.expect("the group's offsets");
            let count: i64 = committed.values().flatten().map(|at| at.offset.get()).sum();
            usize::try_from(count) == Ok(self.count)
        })
        .await;
    }

    /// A member dies silently while the clock is set back by another day. The other member must
    /// still get its partitions.
    async fn assert_dead_member_is_evicted(&self) {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let other = TestClient::to(self.broker.address());
        let ours = self.member.events();
        let entered = runtime.enter();
        let silent = Member::join(&other, &self.topic, Member::options("readers"));
        drop(entered);
        let all = PARTITIONS as usize;
        until("shares for both", async || {
            silent.events().assignment_size() > 0 && ours.assignment_size() < all
        })
        .await;
        self.clock.set(-2 * DAY).expect("the clock is set");
        runtime.shutdown_background();
        until("the remaining member to get all partitions", async || ours.assignment_size() == all)
            .await;
    }

    /// Checks that each partition has exactly the acknowledged records, at their offsets.
    async fn nothing_is_missing(&self) {
        let read = self.client.read_all(&self.topic, PARTITIONS).await.expect("the topic is read");
        for (partition, records) in read {
            let value = |record: &client::consumer::Record| record.value.clone();
            let found: Vec<(i64, Option<Bytes>)> =
                records.iter().map(|record| (record.offset.get(), value(record))).collect();
            let written = self.written.get(&partition).cloned().unwrap_or_default();
            let written: Vec<(i64, Option<Bytes>)> =
                written.into_iter().map(|(offset, value)| (offset, Some(value))).collect();
            let dense = found.iter().zip(0..).all(|((offset, _), expected)| *offset == expected);
            assert!(dense, "{partition} has gaps");
            assert!(
                found == written,
                "{partition} does not have the acknowledged records in order"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_keep_working_when_the_wall_clock_jumps_by_a_day() {
    let mut fixture = Fixture::begin().await;
    fixture.works_at(0).await;
    fixture.works_at(DAY).await;
    fixture.works_at(0).await;
    fixture.works_at(-DAY).await;
    fixture.assert_dead_member_is_evicted().await;
    fixture.old_files_are_removed();
    fixture.nothing_is_missing().await;
    fixture.broker.kill();
    fixture.broker.restart().expect("the broker restarts with an earlier clock");
    fixture.nothing_is_missing().await;
    fixture.commits_are_kept().await;
}

/// Before, the hour for the topic's owner counted from the wrong time, and had passed at the next
/// start.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_undelete_with_a_clock_that_is_behind_still_spares_old_records() {
    let clock = FakeClock::new().expect("a clock");
    clock.set(-DAY).expect("the clock is set");
    let mut broker = Sapwood::start_in(clock.environment(), |properties| {
        properties.set("log.retention.check.interval.ms", "100");
    })
    .expect("a broker");
    let client = TestClient::to(broker.address());
    let spared = client.create(NewTopic::new("spared").partitions(1)).await.expect("the topic");
    let admin = client.admin();
    admin.delete_topics(std::slice::from_ref(&spared)).await.expect("it is deleted");
    let id = admin.deleted_topics().await.expect("the trash")[0].id;
    admin.undelete_topic(TopicId(id), "spared").await.expect("it returns");
    let expired = Record::new(spared.clone(), "old").timestamp(TimestampMs(1));
    client.write([expired]).await.expect("a record");
    broker.stop().expect("a clean shutdown");
    clock.set(0).expect("the clock is set");
    broker.restart().expect("the broker restarts");

    // The trash is checked every two seconds.
    tokio::time::sleep(Duration::from_secs(8)).await;
    let old = client.create(NewTopic::new("old").partitions(1)).await.expect("the topic");
    client
        .write([Record::new(old.clone(), "old").timestamp(TimestampMs(1))])
        .await
        .expect("a record");
    until("retention", async || {
        client.offset_bounds(&partition(&old, 0)).await.is_ok_and(|it| it == (1, 1))
    })
    .await;
    assert_eq!(
        client.offset_bounds(&partition(&spared, 0)).await.expect("the offset bounds"),
        (0, 1)
    );
}

/// An open transaction blocks `read_committed` consumers. A clock jump does not time it out, so it
/// is reported as overdue.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overdue_transaction_is_reported() {
    let clock = FakeClock::new().expect("a clock");
    let console: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let broker = Sapwood::start_in(clock.environment(), |properties| {
        properties.set("http.listener", &console.to_string());
    })
    .expect("a broker");
    let client = TestClient::to(broker.address());
    let ledger = client.create(NewTopic::new("ledger").partitions(1)).await.expect("the topic");
    let open = client.leave_open("bank", Record::new(ledger, "a coin")).await.expect("the record");
    let late = || {
        let samples = Samples::of(console).expect("the page of metrics");
        let ready = http::get(console, "/readyz?verbose").expect("an answer").body;
        let count = samples.get("sapwood_late_transaction_partitions");
        (count, ready.contains("hanging transaction in ledger-0"))
    };
    assert_eq!(late(), (Some(0.0), false));
    clock.set(DAY).expect("the clock is set");
    until("the overdue transaction to be reported", async || late() == (Some(1.0), true)).await;
    drop(open);
}

/// Three brokers, of which the second has its own clock.
struct ThreeBrokers {
    clock: FakeClock,
    cluster: Cluster,
    console: SocketAddr,
    client: TestClient,
    topic: TopicName,
}

impl ThreeBrokers {
    const GROUPS: usize = 12;
    /// Enough for two segments in each partition.
    const RECORDS_EACH: i64 = 150;

    async fn begin() -> Self {
        let clock = FakeClock::new().expect("a clock");
        let console: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
        let environment = |id| if id == 2 { clock.environment() } else { Environment::new() };
        let cluster = Cluster::start_in(3, environment, |id, properties| {
            properties
                .set("log.retention.check.interval.ms", "100")
                .set("offsets.retention.check.interval.ms", "500");
            if id == 2 {
                properties.set("http.listener", &console.to_string());
            }
        });
        let cluster = cluster.expect("three brokers");
        let client = TestClient::to(cluster.brokers[0].address());
        let lines = NewTopic::new("lines").partitions(PARTITIONS);
        let topic = client.create(lines.config("segment.bytes", "1048576")).await.expect("lines");
        Self { clock, cluster, console, client, topic }
    }

    fn partitions(&self) -> impl Iterator<Item = TopicPartition> + use<> {
        partitions_of(&self.topic, PARTITIONS)
    }

    async fn write_and_commit(&self) {
        let value = Bytes::from(vec![b'x'; RECORD_BYTES]);
        let records = self.partitions().flat_map(|topic_partition| {
            let record = Record::new(topic_partition.topic, value.clone())
                .partition(topic_partition.partition);
            (0..Self::RECORDS_EACH).map(move |_| record.clone())
        });
        self.client.write(records).await.expect("the records are acknowledged");
        let at = CommittedOffset::at(Offset(7));
        let offsets =
            self.partitions().map(|topic_partition| (topic_partition, at.clone())).collect();
        let admin = self.client.admin();
        for group in 0..Self::GROUPS {
            let group = format!("group-{group}");
            admin.commit_offsets(&group, &offsets).await.expect("the offsets are committed");
        }
    }

    async fn everything_is_there(&self) {
        for partition in self.partitions() {
            until("a leader", async || self.client.offset_bounds(&partition).await.is_ok()).await;
            let extent = self.client.offset_bounds(&partition).await.expect("the offset bounds");
            assert_eq!(extent, (0, Self::RECORDS_EACH), "{partition}");
        }
        for group in 0..Self::GROUPS {
            let committed = self.client.admin().committed_offsets(&format!("group-{group}")).await;
            let count = committed.expect("the group's offsets").values().flatten().count();
            assert_eq!(count, PARTITIONS as usize, "offsets of group {group}");
        }
    }

    async fn await_clock_wrong_metric(&self, is_wrong: bool) {
        let expected = f64::from(u8::from(is_wrong));
        let has_value = async || {
            let samples = Samples::of(self.console).ok();
            samples.and_then(|samples| samples.get("sapwood_clock_wrong")) == Some(expected)
        };
        until(&format!("sapwood_clock_wrong to be {expected}"), has_value).await;
    }

    /// Waits long enough for retention and the coordinators' periodic cleanup to delete everything
    /// that they consider too old.
    async fn await_periodic_cleanup(&self) {
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

/// Previously, one wrong clock made retention delete half of a 15-minute-old topic on all three
/// replicas. After the clock was corrected, a clean restart deleted more. The only sign was a log
/// line at INFO level.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_wrong_clock_among_three_deletes_nothing_and_is_reported() {
    let mut three = ThreeBrokers::begin().await;
    three.write_and_commit().await;
    three.clock.set(8 * DAY).expect("the clock is set");
    three.await_clock_wrong_metric(true).await;
    three.await_periodic_cleanup().await;
    three.everything_is_there().await;
    let doctor =
        CmdOutput::by_sapwood(&["doctor", "-b", &three.cluster.bootstrap()]).expect("output");
    assert!(doctor.out.contains("clock of broker 2"), "{}", doctor.out);
    let wrong = &mut three.cluster.brokers[1];
    until("the wrong clock to be logged", async || {
        wrong.child().output().contains("the clock of this node differs")
    })
    .await;

    three.cluster.brokers[1].stop().expect("a clean shutdown");
    three.cluster.brokers[1].restart().expect("the broker restarts with a wrong clock");
    three.await_clock_wrong_metric(true).await;
    three.await_periodic_cleanup().await;
    three.everything_is_there().await;

    three.clock.set(0).expect("the clock is set");
    three.await_clock_wrong_metric(false).await;
    three.cluster.brokers[1].stop().expect("a clean shutdown");
    three.cluster.brokers[1].restart().expect("the broker restarts with the right clock");
    three.await_periodic_cleanup().await;
    three.everything_is_there().await;

    // Old records expire again, whichever broker is the leader.
    let hour = NewTopic::new("hour").partitions(PARTITIONS);
    let hour = hour.config("retention.ms", HOUR_MS.to_string());
    let hour = three.client.create(hour).await.expect("hour");
    let old = TimestampMs(wait::wall_ms() - 2 * HOUR_MS);
    let record = |topic_partition: TopicPartition| {
        Record::new(topic_partition.topic, "old").partition(topic_partition.partition)
    };
    let records = partitions_of(&hour, PARTITIONS)
        .map(|topic_partition| record(topic_partition).timestamp(old));
    three.client.write(records).await.expect("the records are acknowledged");
    for topic_partition in partitions_of(&hour, PARTITIONS) {
        until("old records to expire", async || {
            three.client.offset_bounds(&topic_partition).await.is_ok_and(|extent| extent == (1, 1))
        })
        .await;
    }
}

/// Before, the follower recorded its wrong time for the segment, and deleted all its records on all
/// three brokers once it led.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_whose_clock_was_behind_deletes_nothing_when_it_leads() {
    let mut three = ThreeBrokers::begin().await;
    let assignment = vec![[1, 2, 3].map(NodeId).to_vec()];
    let new = NewTopic { assignment, ..NewTopic::new("week") }.config("min.insync.replicas", "1");
    let topic_partition = partition(&three.client.create(new).await.expect("the topic"), 0);
    three.cluster.brokers[2].stop().expect("a clean shutdown");
    three.clock.set(-8 * DAY).expect("the clock is set");
    three.await_clock_wrong_metric(true).await;
    // The stopped broker's last reading must drop out of the comparisons.
    tokio::time::sleep(Duration::from_secs(15)).await;
    three
        .client
        .write([Record::new(topic_partition.topic.clone(), "fresh")])
        .await
        .expect("a record");
    three.clock.set(0).expect("the clock is set");
    three.cluster.brokers[2].restart().expect("the broker restarts");
    three.cluster.brokers[0].stop().expect("a clean shutdown");
    three.cluster.brokers[0].restart().expect("the broker restarts");

    // Broker 2 leads both topics, so the second one shows that it has applied retention.
    let new = NewTopic { assignment: vec![vec![NodeId(2)]], ..NewTopic::new("old") };
    let old = partition(&three.client.create(new).await.expect("the topic"), 0);
    let record = Record::new(old.topic.clone(), "old").timestamp(TimestampMs(1));
    three.client.write([record]).await.expect("a record");
    until("retention", async || {
        three.client.offset_bounds(&old).await.is_ok_and(|it| it == (1, 1))
    })
    .await;
    three.await_periodic_cleanup().await;
    assert_eq!(
        three.client.offset_bounds(&topic_partition).await.expect("the offset bounds"),
        (0, 1)
    );
}
