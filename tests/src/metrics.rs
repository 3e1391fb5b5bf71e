//! Parses `/metrics` pages, and starts a broker that has something to report there.

use crate::member::Member;
use crate::process::{Sapwood, free_port, http, wait};
use crate::test_client::TestClient;
use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use client::admin::NewTopic;
use client::producer::{Producer, Record};
use protocol::StrBytes;
use protocol::ids::TopicName;
use protocol::messages::ListOffsetsRequest;
use std::collections::BTreeMap;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
/// The smallest segment size that a topic may have.
const SEGMENT_BYTES: usize = 1 << 20;
/// The size of a record.
pub const RECORD_BYTES: usize = 10_000;
const UNREAD: usize = 8 * SEGMENT_BYTES / RECORD_BYTES;
/// The number of records that the group reads.
pub const READ: usize = 20;
/// The connection limit: more than the test needs, but low enough to reach on purpose.
const CONNECTIONS_MAX: usize = 24;

/// A metric that appears only while the lag of a group falls.
pub const WHILE_CATCHING_UP: &str = "sapwood_group_catch_up_seconds";

/// A metric that appears only after a disk has lost records.
pub const AFTER_A_LOSS: &str = "sapwood_partition_lost_records";

/// The prefix of the metrics that appear only while a link exists.
pub const OF_LINKS: &str = "sapwood_link_";
/// The prefix of the metrics that need a share group with members.
pub const OF_QUEUES: &str = "sapwood_share_";

/// The setting with which a page has all metrics.
pub const ALL_METRICS: (&str, &str) = ("metrics.recording.level", "DEBUG");

/// The samples of a page, by name and labels.
#[derive(Debug, Clone, Default)]
pub struct Samples(BTreeMap<String, f64>);

impl Samples {
    /// Fetches and parses the page of a broker.
    pub fn of(http: SocketAddr) -> Result<Self> {
        let response = http::get(http, "/metrics")?;
        ensure!(response.status == 200, "{response:?}");
        Self::parse(&response.body)
    }

    /// Parses a page.
    pub fn parse(page: &str) -> Result<Self> {
        let samples = page.lines().filter(|line| !line.starts_with('#'));
        let sample = |line: &str| -> Result<(String, f64)> {
            let (name, value) = line.rsplit_once(' ').with_context(|| line.to_owned())?;
            Ok((name.to_owned(), value.parse().with_context(|| line.to_owned())?))
        };
        samples.map(sample).collect::<Result<_>>().map(Self)
    }

    /// A sample by its name and labels, written as on the page: `name{label="value"}`.
    pub fn get(&self, sample: &str) -> Option<f64> {
        self.0.get(sample).copied()
    }

    /// All samples of a metric, including the parts of a histogram (such as `_count`).
    pub fn of_metric(&self, name: &str) -> impl Iterator<Item = (&str, f64)> {
        let is_of = move |sample: &&String| {
            let rest = sample.strip_prefix(name);
            rest.is_some_and(|rest| {
                ["", "_bucket", "_sum", "_count"].iter().any(|end| {
                    rest.strip_prefix(end)
                        .is_some_and(|rest| rest.is_empty() || rest.starts_with('{'))
                })
            })
        };
        self.0.keys().filter(is_of).map(|sample| (sample.as_str(), self.0[sample]))
    }
}

/// A broker with an HTTP port. Every event that a metric reports has occurred on this broker.
#[derive(Debug)]
pub struct MetricsFixture {
    /// The broker.
    pub broker: Sapwood,
    /// Its HTTP port.
    pub http: SocketAddr,
    /// The client that caused the events.
    pub client: TestClient,
    /// A topic of two partitions that the group `readers` has read, and whose oldest segments have
    /// been deleted.
    pub topic: TopicName,
    /// A producer with an open transaction.
    pub undecided: Producer,
}

impl MetricsFixture {
    /// Starts the broker, and causes every event once.
    pub async fn begin(settings: &[(&str, &str)]) -> Result<Self> {
        let http: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
        let broker = Sapwood::start_with(|properties| {
            properties
                .set("http.listener", &http.to_string())
                .set("max.connections.per.ip", &CONNECTIONS_MAX.to_string())
                .set("log.retention.check.interval.ms", "100");
            for (key, value) in settings {
                properties.set(key, value);
            }
        })?;
        let client = TestClient::to(broker.address());
        let topic = NewTopic::new("observed").partitions(2);
        let topic = topic.config("segment.bytes", SEGMENT_BYTES.to_string());
        let topic =
            client.create(topic.config("retention.bytes", SEGMENT_BYTES.to_string())).await?;
        let transactional_topic = client.create(NewTopic::new("ledger").partitions(1)).await?;
        let undecided =
            client.leave_open("undecided", Record::new(transactional_topic, "a value")).await?;
        crate::process::run_sapwood(
            &broker.address().to_string(),
            "quota set --topic observed --storage 1TiB",
        )?;
        let fixture = Self { broker, http, client, topic, undecided };
        fixture.write_and_read().await?;
        fixture.request_unknown_partition().await?;
        fixture.exceed_connection_limit()?;
        // The broker deletes segments and measures topics periodically.
        fixture.await_sample("sapwood_segments_deleted_total").await?;
        fixture.await_sample("sapwood_quota_used").await?;
        Ok(fixture)
    }

    async fn write_and_read(&self) -> Result<()> {
        let value = Bytes::from(vec![b'x'; RECORD_BYTES]);
        let record = |_| Record::new(self.topic.clone(), value.clone());
        self.client.write((0..READ).map(record)).await?;
        let member = Member::join(&self.client, &self.topic, Member::options("readers"));
        let events = member.events().clone();
        let all_read = async || events.count() >= READ || member.has_ended();
        wait::until_async("the records to be read", LIMIT, all_read).await?;
        member.close().await?;
        // Records that are never read, and that retention soon deletes.
        self.client.write((0..UNREAD).map(record)).await?;
        Ok(())
    }

    /// Asks for a partition that does not exist, so that there is an error to count.
    async fn request_unknown_partition(&self) -> Result<()> {
        use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
        let connection = self.client.cluster().any().await?;
        let missing = ListOffsetsPartition::default().with_partition_index(99).with_timestamp(-1);
        let topic = ListOffsetsTopic::default()
            .with_name(StrBytes::from_string(self.topic.to_string()).into())
            .with_partitions(vec![missing]);
        connection.call(&ListOffsetsRequest::default().with_topics(vec![topic])).await?;
        Ok(())
    }

    /// Opens connections until one is refused.
    fn exceed_connection_limit(&self) -> Result<()> {
        let mut open = Vec::new();
        for _ in 0..=CONNECTIONS_MAX {
            let stream = TcpStream::connect(self.broker.address())?;
            stream.set_read_timeout(Some(LIMIT))?;
            open.push(stream);
        }
        let mut last = open.pop().context("no connection was opened")?;
        ensure!(matches!(last.read(&mut [0]), Ok(0) | Err(_)), "connections are not limited");
        Ok(())
    }

    /// Waits until a metric is above zero.
    async fn await_sample(&self, metric: &str) -> Result<()> {
        let is_counted = async || {
            let samples = Samples::of(self.http).unwrap_or_default();
            samples.of_metric(metric).any(|(_, value)| value > 0.0)
        };
        Ok(wait::until_async(metric, LIMIT, is_counted).await?)
    }
}
