//! Idle partitions: periodic tasks skip them, and still act when their time comes.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use client::admin::{ConfigChange, NewTopic, Resource};
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, free_port, wait};
use sapwood_tests::test_client::{TestClient, partition};
use tokio::time::sleep;

const LIMIT: Duration = Duration::from_secs(90);
const IDLE_PARTITIONS: i32 = 200;

/// A broker whose retention and cleaner run ten times a second.
struct Fixture {
    client: TestClient,
    http: SocketAddr,
    broker: Sapwood,
}

impl Fixture {
    fn start() -> Self {
        let http: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
        let broker = Sapwood::start_with(|properties| {
            properties
                .set("http.listener", &http.to_string())
                .set("log.retention.check.interval.ms", "100")
                .set("log.cleaner.backoff.ms", "100");
        })
        .expect("a broker");
        Self { client: TestClient::to(broker.address()), http, broker }
    }

    /// Creates a topic, and writes a record with this age to each partition.
    async fn written(&self, topic: NewTopic, partitions: i32, age_ms: i64) -> TopicName {
        let name = self.client.create(topic.partitions(partitions)).await.expect("the topic");
        self.write(&name, partitions, age_ms).await;
        name
    }

    async fn write(&self, topic: &TopicName, partitions: i32, age_ms: i64) {
        let record = |index| {
            Record::new(topic.clone(), Bytes::from_static(b"value"))
                .key("key".to_owned())
                .partition(PartitionIndex(index))
                .timestamp(TimestampMs(wait::wall_ms() - age_ms))
        };
        self.client.write((0..partitions).map(record)).await.expect("the records are written");
    }

    async fn await_empty(&self, topic: &TopicName) {
        let started = wait::now();
        loop {
            let (start, end) =
                self.client.offset_bounds(&partition(topic, 0)).await.expect("the offset bounds");
            if start == end {
                return;
            }
            assert!(started.elapsed() < LIMIT, "the log is still {start}..{end}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    fn partition_checks(&self) -> f64 {
        let samples = Samples::of(self.http).expect("the metrics");
        samples.get("sapwood_maintenance_partition_checks_total").expect("the number of checks")
    }

    /// Waits until the periodic tasks have checked the partitions, and then left them alone for a
    /// second.
    async fn await_quiet(&self) {
        let started = wait::now();
        loop {
            let before = self.partition_checks();
            sleep(Duration::from_secs(1)).await;
            if before > 0.0 && self.partition_checks() <= before {
                return;
            }
            assert!(started.elapsed() < LIMIT, "idle partitions are still checked");
        }
    }
}

#[tokio::test]
async fn a_busy_topic_causes_no_checks_of_idle_ones() {
    let fixture = Fixture::start();
    let all_topics = vec![("topic".to_owned(), Some("team.*".to_owned()))];
    let quota = [("storage_bytes".to_owned(), Some(1e12))];
    fixture.client.admin().alter_quotas(&all_topics, &quota).await.expect("the quota");
    let idle = NewTopic::new("team.idle")
        .config("cleanup.policy", "compact,delete")
        .config("min.compaction.lag.ms", "3600000")
        .config("retention.min.ms", "3600000");
    fixture.written(idle, IDLE_PARTITIONS, 0).await;
    let busy = NewTopic::new("team.busy").config("retention.bytes", "0");
    let busy = fixture.written(busy, 1, 0).await;

    // The checks that follow the writes must end. Each attempt includes a pass of retention.
    let started = wait::now();
    loop {
        let before = fixture.partition_checks();
        fixture.write(&busy, 1, 0).await;
        fixture.await_empty(&busy).await;
        sleep(Duration::from_secs(1)).await;
        let partition_checks = fixture.partition_checks() - before;
        assert!(partition_checks > 0.0, "the busy partition counts");
        if partition_checks < f64::from(IDLE_PARTITIONS) {
            break;
        }
        assert!(started.elapsed() < LIMIT, "one record has caused {partition_checks} checks");
    }
}

#[tokio::test]
async fn an_idle_log_rolls_and_expires_when_its_time_comes() {
    let fixture = Fixture::start();
    let rolled = NewTopic::new("rolled").config("segment.ms", "3000");
    fixture.written(rolled, 1, 0).await;
    let expired = NewTopic::new("expired").config("retention.ms", "3000");
    fixture.await_empty(&fixture.written(expired, 1, 0).await).await;
    let next = fixture.broker.properties().log_dir().join("rolled-0/00000000000000000001.log");
    wait::until("a new segment", LIMIT, || next.exists().then_some(())).expect("the log rolls");
}

#[tokio::test]
async fn new_settings_of_a_topic_or_of_the_cluster_reach_idle_logs() {
    let fixture = Fixture::start();
    let own = fixture.written(NewTopic::new("own"), 1, 3_600_000).await;
    let inheriting = fixture.written(NewTopic::new("inheriting"), 1, 3_600_000).await;
    for (resource, key, topic) in [
        (Resource::Topic("own".to_owned()), "retention.ms", own),
        (Resource::Broker(None), "log.retention.ms", inheriting),
    ] {
        fixture.await_quiet().await;
        let change = [(key.to_owned(), ConfigChange::Set("60000".to_owned()))];
        fixture.client.admin().alter_configs(&resource, &change, false).await.expect("the change");
        fixture.await_empty(&topic).await;
    }
}

#[tokio::test]
async fn a_longer_retention_of_the_cluster_causes_no_checks_of_idle_logs() {
    let fixture = Fixture::start();
    fixture.written(NewTopic::new("idle"), IDLE_PARTITIONS, 0).await;

    // The checks that follow the writes must end. Each attempt lengthens the retention.
    let started = wait::now();
    for days in 8..=i64::from(u16::MAX) {
        let before = fixture.partition_checks();
        let longer = ConfigChange::Set((days * 86_400_000).to_string());
        let cluster = Resource::Broker(None);
        let change = [("log.retention.ms".to_owned(), longer)];
        fixture.client.admin().alter_configs(&cluster, &change, false).await.expect("the change");
        sleep(Duration::from_secs(1)).await;
        let partition_checks = fixture.partition_checks() - before;
        if partition_checks < f64::from(IDLE_PARTITIONS) {
            break;
        }
        assert!(
            started.elapsed() < LIMIT,
            "a longer retention has caused {partition_checks} checks"
        );
    }
}

#[tokio::test]
async fn a_new_topic_causes_no_checks_of_the_others_of_its_storage_quota() {
    let fixture = Fixture::start();
    let all_topics = vec![("topic".to_owned(), Some("team.*".to_owned()))];
    let quota = [("storage_bytes".to_owned(), Some(1e12))];
    fixture.client.admin().alter_quotas(&all_topics, &quota).await.expect("the quota");
    fixture.written(NewTopic::new("team.idle"), IDLE_PARTITIONS, 0).await;

    // The checks that follow the writes must end. Each attempt includes a pass over the quotas.
    let started = wait::now();
    for number in 0..u16::MAX {
        let before = fixture.partition_checks();
        fixture.written(NewTopic::new(format!("team.new{number}")), 1, 0).await;
        sleep(Duration::from_secs(1)).await;
        let partition_checks = fixture.partition_checks() - before;
        if partition_checks < f64::from(IDLE_PARTITIONS) {
            break;
        }
        assert!(started.elapsed() < LIMIT, "a new topic has caused {partition_checks} checks");
    }
}
