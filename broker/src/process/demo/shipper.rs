//! A shipper, which writes the events of one host once a second.

use std::collections::BTreeMap;
use std::time::Duration;

use client::admin::Admin;
use client::error::Error;
use client::offsets::{Isolation, OffsetAt};
use client::producer::{Compression, Producer, ProducerOptions, Record};
use futures::future::try_join_all;
use jiff::Timestamp;
use protocol::ids::{PartitionIndex, TimestampMs, TopicPartition};

use super::LOGS;
use super::context::{DemoContext, topic};
use super::events::{HOSTS, Host};

/// The length of the history that a shipper writes at its start, or after a laptop has slept.
const HISTORY_SECONDS: i64 = 3_600;

/// Ships the events of the host with this index until the demo stops.
pub(super) async fn run(context: &DemoContext, index: usize) -> Result<(), Error> {
    let mut shipper = Shipper::resume(context, index).await?;
    while context.pause(Duration::from_secs(1)).await {
        shipper.catch_up().await?;
    }
    Ok(())
}

/// The shipper of one host.
pub(super) struct Shipper {
    host: &'static Host,
    partition: TopicPartition,
    producer: Producer,
    /// The first second, since 1970, whose events have not been written.
    next: i64,
}

impl Shipper {
    /// Creates the shipper of the host with this index. It continues after the newest event in the
    /// host's partition.
    pub(super) async fn resume(context: &DemoContext, index: usize) -> Result<Self, Error> {
        let host = &HOSTS[index];
        let cluster = context.client(&format!("demo-shipper-{}", host.name));
        let partition =
            TopicPartition { topic: topic(LOGS), partition: PartitionIndex(index as i32) };
        // The topic may be so new that a broker does not know it yet.
        cluster.require_or_create(&partition.topic).await?;
        let newest = BTreeMap::from([(partition.clone(), OffsetAt::MaxTimestamp)]);
        let admin = Admin::new(cluster.clone());
        let mut listed = admin.list_offsets(&newest, Isolation::ReadUncommitted).await?;
        let newest = listed.remove(&partition).transpose()?.and_then(|found| found.timestamp);
        let next = newest.map_or(0, |time| time.get() / 1_000 + 1);
        let options = ProducerOptions { compression: Compression::Lz4, ..Default::default() };
        Ok(Self { host, partition, producer: Producer::new(cluster, options)?, next })
    }

    /// Writes the events of all seconds that have ended.
    pub(super) async fn catch_up(&mut self) -> Result<(), Error> {
        let now = Timestamp::now().as_second();
        // The upper limit keeps the events coming after the clock was set back.
        let seconds = self.next.clamp(now - HISTORY_SECONDS, now)..now;
        let mut deliveries = Vec::new();
        for second in seconds {
            for (time, json) in self.host.events(second) {
                deliveries.push(self.producer.send(self.record(time, json)).await?);
            }
        }
        self.next = now;
        try_join_all(deliveries).await.map(drop)
    }

    fn record(&self, time: Timestamp, json: String) -> Record {
        Record::new(self.partition.topic.clone(), json)
            .key(self.host.name)
            .partition(self.partition.partition)
            .timestamp(TimestampMs(time.as_millisecond()))
    }
}
