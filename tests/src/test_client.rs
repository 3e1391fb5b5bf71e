//! Our own client, connected to the broker of a test, with the few operations that most tests need.

use anyhow::{Context, Result, ensure};
use client::admin::{Admin, NewTopic, OffsetBounds};
use client::consumer::{Consumer, ConsumerOptions, Record};
use client::offsets::{Isolation, OffsetAt};
use client::producer::{self, Delivered, Producer, ProducerOptions};
use client::{Address, Cluster, ClusterOptions};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::process::wait;

/// The time limit for any request to a broker on the loopback interface.
const LIMIT: Duration = Duration::from_secs(60);

/// Records by partition, each in the order of the log.
pub type Read = BTreeMap<TopicPartition, Vec<Record>>;

/// Connections to one broker.
#[derive(Clone, Debug)]
pub struct TestClient {
    cluster: Cluster,
}

impl TestClient {
    /// Creates a client. It connects when it sends a request, so the broker may be down at times.
    pub fn to(address: SocketAddr) -> Self {
        let address = Address::new(address.ip().to_string(), address.port());
        Self { cluster: Cluster::lazily(ClusterOptions::new(vec![address])) }
    }

    /// The underlying cluster client, for operations that this type lacks.
    pub fn cluster(&self) -> Cluster {
        self.cluster.clone()
    }

    /// An admin client.
    pub fn admin(&self) -> Admin {
        Admin::new(self.cluster())
    }

    /// Creates a topic.
    pub async fn create(&self, topic: NewTopic) -> Result<TopicName> {
        let name = TopicName::new(&topic.name).context("invalid topic name")?;
        for (name, created) in self.admin().create_topics(&[topic], false).await? {
            created.with_context(|| format!("create {name}"))?;
        }
        Ok(name)
    }

    /// A producer with these options.
    pub fn producer(&self, options: ProducerOptions) -> Result<Producer> {
        Ok(Producer::new(self.cluster(), options)?)
    }

    /// Writes a record in a transaction with this id. The transaction stays open while the returned
    /// producer lives, for at most a minute.
    pub async fn leave_open(&self, id: &str, record: producer::Record) -> Result<Producer> {
        let transactional_id = Some(id.to_owned());
        let producer =
            self.producer(ProducerOptions { transactional_id, ..ProducerOptions::default() })?;
        producer.init_transactions().await?;
        producer.begin_transaction()?;
        producer.write(record).await?;
        Ok(producer)
    }

    /// Writes the records, and waits until each is acknowledged.
    pub async fn write(
        &self,
        records: impl IntoIterator<Item = producer::Record>,
    ) -> Result<Vec<Delivered>> {
        let producer = self.producer(ProducerOptions::default())?;
        let mut deliveries = Vec::new();
        for record in records {
            deliveries.push(producer.send(record).await?);
        }
        producer.flush().await;
        let mut delivered = Vec::with_capacity(deliveries.len());
        for delivery in deliveries {
            delivered.push(delivery.await?);
        }
        Ok(delivered)
    }

    /// The start offset and end offset of a partition.
    pub async fn offset_bounds(&self, topic_partition: &TopicPartition) -> Result<(i64, i64)> {
        let bounds = self.admin().offset_bounds([topic_partition]).await?;
        match bounds.get(topic_partition) {
            Some(OffsetBounds { start: Some(start), end: Some(end) }) => {
                Ok((start.get(), end.get()))
            }
            other => anyhow::bail!("no offsets of {topic_partition} were returned: {other:?}"),
        }
    }

    /// Reads the first `partitions` partitions of a topic, from their start to their current end.
    pub async fn read_all(&self, topic: &TopicName, partitions: i32) -> Result<Read> {
        self.read_as(topic, partitions, Isolation::ReadUncommitted).await
    }

    /// Like [`TestClient::read_all`], with this isolation level. Reading committed records waits
    /// for open transactions.
    pub async fn read_as(
        &self,
        topic: &TopicName,
        partitions: i32,
        isolation: Isolation,
    ) -> Result<Read> {
        let all: Vec<TopicPartition> = partitions_of(topic, partitions).collect();
        let mut ends = BTreeMap::new();
        for topic_partition in &all {
            ends.insert(topic_partition.clone(), self.offset_bounds(topic_partition).await?.1);
        }
        let reset = Some(OffsetAt::Start);
        let options = ConsumerOptions { reset, isolation, ..ConsumerOptions::default() };
        let mut consumer = Consumer::new(self.cluster(), options);
        consumer.assign(all.iter().cloned());
        let mut read: Read =
            all.into_iter().map(|topic_partition| (topic_partition, Vec::new())).collect();
        let started = wait::now();
        let is_done = |consumer: &Consumer| {
            let reached = |(topic_partition, end): (&TopicPartition, &i64)| {
                consumer.position(topic_partition).is_some_and(|at| at.get() >= *end)
            };
            ends.iter().all(reached)
        };
        while !is_done(&consumer) {
            ensure!(started.elapsed() < LIMIT, "{topic} was not read to its end: {consumer:?}");
            for record in consumer.poll(Duration::from_millis(200)).await? {
                read.entry(record.partition.clone()).or_default().push(record);
            }
        }
        Ok(read)
    }
}

/// The first partitions of a topic.
pub fn partitions_of(
    topic: &TopicName,
    count: i32,
) -> impl Iterator<Item = TopicPartition> + use<> {
    let topic = topic.clone();
    (0..count).map(move |index| partition(&topic, index))
}

/// One partition of a topic.
pub fn partition(topic: &TopicName, index: i32) -> TopicPartition {
    TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) }
}
