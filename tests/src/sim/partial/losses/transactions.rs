//! A topic is deleted and undeleted while transactions write to it and to a reference topic.
//! Each transaction has one outcome in both.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::{FeatureChange, NewTopic, UpgradeType};
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::{Isolation, OffsetAt};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ids::{PartitionIndex, TopicPartition};
use rand::RngExt;
use tokio::time::{Instant, sleep, timeout};

use super::model::delete;
use super::{any_node, halt};
use crate::sim::partial::harness::{Harness, TIMEOUT};
use crate::sim::topics::topic;

const REFERENCE_TOPIC: &str = "witness";

/// The beginning of the values of the [`IdempotentWriter`].
const IDEMPOTENT_PREFIX: &str = "idempotent-";

/// A transactional application.
struct Application {
    id: String,
    producer: Producer,
    /// The number of its transactions so far.
    count: u32,
    is_open: bool,
    /// The values that the topic under test has acknowledged.
    written: BTreeSet<String>,
}

impl Application {
    async fn start(harness: &Harness, id: String) -> Result<Self> {
        let options = ProducerOptions {
            transactional_id: Some(id.clone()),
            delivery_timeout: Duration::from_secs(20),
            create_topics: false,
            ..ProducerOptions::default()
        };
        let producer = harness.producer(options)?;
        producer.init_transactions().await.context("init")?;
        Ok(Self { id, producer, count: 0, is_open: false, written: BTreeSet::new() })
    }

    /// Begins a transaction with one value in the reference topic, and in `name` if there is one.
    /// Returns the value if both have accepted it.
    async fn begin(&mut self, name: Option<&str>) -> Option<String> {
        self.count += 1;
        self.is_open = self.producer.begin_transaction().is_ok();
        let value = format!("{}-{}", self.id, self.count);
        for name in name.into_iter().chain([REFERENCE_TOPIC]) {
            let record = Record::new(topic(name), value.clone());
            timeout(TIMEOUT, self.producer.write(record)).await.ok()?.ok()?;
        }
        Some(value)
    }

    /// Ends the open transaction, if there is one. The reference topic will show its outcome.
    async fn end(&mut self, commits: bool) {
        if std::mem::take(&mut self.is_open)
            && !(commits && self.producer.commit_transaction().await.is_ok())
        {
            drop(self.producer.abort_transaction().await);
        }
    }

    /// Runs a transaction that writes to the topic under test, and leaves it open.
    async fn write(&mut self, name: &str) {
        match self.begin(Some(name)).await {
            Some(value) => drop(self.written.insert(value)),
            None => self.end(false).await,
        }
    }
}

/// A producer without transactions. No marker ends its batches, so they can still be taken for the
/// originals of those that it sends to the topic's new name, whose sequence numbers begin at 0.
struct IdempotentWriter {
    producer: Producer,
    /// The number of its records so far.
    count: u32,
    /// The values that were acknowledged.
    written: BTreeSet<String>,
}

impl IdempotentWriter {
    fn new(harness: &Harness) -> Result<Self> {
        let options = ProducerOptions { create_topics: false, ..ProducerOptions::default() };
        Ok(Self { producer: harness.producer(options)?, count: 0, written: BTreeSet::new() })
    }

    async fn write(&mut self, name: &str) {
        self.count += 1;
        let value = format!("{IDEMPOTENT_PREFIX}{}", self.count);
        let record = Record::new(topic(name), value.clone());
        if let Ok(Ok(_)) = timeout(TIMEOUT, self.producer.write(record)).await {
            self.written.insert(value);
        }
    }
}

pub(super) async fn run(harness: &mut Harness) -> Result<()> {
    let brokers = harness.world.shape.brokers();
    if harness.rng.random() {
        harness.log_event("all transactions of a producer share an epoch");
        let level = FeatureChange { name: "transaction.version".into(), level: 1 };
        harness.admin().update_features(&[level], UpgradeType::SafeDowngrade, false).await?;
        sleep(Duration::from_secs(1)).await;
    }
    let mut name = "out".to_owned();
    for name in [&*name, REFERENCE_TOPIC] {
        harness.create(NewTopic::new(name), &brokers).await?;
    }
    let mut applications = Vec::new();
    for number in 0..3 {
        applications.push(Application::start(harness, format!("app{number}")).await?);
    }
    let mut idempotent = IdempotentWriter::new(harness)?;
    for iteration in 0..harness.rng.random_range(1..=2) {
        idempotent.write(&name).await;
        for application in applications.iter_mut().filter(|application| !application.is_open) {
            application.write(&name).await;
        }
        name = Box::pin(pass_through_trash(harness, &mut applications, name, iteration)).await?;
        idempotent.write(&name).await;
        for application in &mut applications {
            if harness.rng.random_ratio(3, 4) {
                application.end(harness.rng.random()).await;
                application.write(&name).await;
                application.end(harness.rng.random_ratio(3, 4)).await;
            }
        }
    }
    for application in &mut applications {
        application.end(harness.rng.random()).await;
    }
    let written =
        BTreeSet::from_iter(applications.into_iter().flat_map(|application| application.written));
    let mut found = read(harness, &name).await?;
    let lost = &idempotent.written - &found;
    ensure!(lost.is_empty(), "{name} has acknowledged {lost:?}, but lacks them");
    found.retain(|value| !value.starts_with(IDEMPOTENT_PREFIX));
    let in_reference = read(harness, REFERENCE_TOPIC).await?;
    let committed = &in_reference & &written;
    ensure!(found == committed, "{name} shows {found:?}, but {committed:?} have committed");
    Ok(())
}

/// Deletes the topic, lets some transactions end and others begin, and undeletes it. Returns its
/// new name.
async fn pass_through_trash(
    harness: &mut Harness,
    applications: &mut [Application],
    name: String,
    iteration: u32,
) -> Result<String> {
    let id = delete(harness, &name).await?;
    let is_recreated = harness.rng.random_ratio(1, 3);
    if is_recreated {
        harness.create(NewTopic::new(&name), &harness.world.shape.brokers()).await?;
    }
    for application in applications {
        for _ in 0..harness.rng.random_range(0..3) {
            // Only the first transaction has records in the deleted topic.
            if !application.is_open {
                application.begin(is_recreated.then_some(&*name)).await;
            }
            application.end(harness.rng.random()).await;
        }
    }
    inject_fault(harness).await?;
    let is_renamed = is_recreated || harness.rng.random_ratio(1, 4);
    let name = if is_renamed { format!("old{iteration}") } else { name };
    harness.log_event(format!("the topic is undeleted as {name}"));
    harness.admin().undelete_topic(id, &name).await?;
    inject_fault(harness).await?;
    Ok(name)
}

/// Restarts a node now and then.
async fn inject_fault(harness: &mut Harness) -> Result<()> {
    sleep(Duration::from_millis(harness.rng.random_range(0..300))).await;
    if harness.rng.random_ratio(1, 4) {
        let victim = any_node(harness);
        halt(harness, victim).await;
        harness.start_stopped().await?;
        sleep(Duration::from_secs(2)).await;
    }
    Ok(())
}

/// Returns the committed values of a topic. No transaction may stay open in it.
async fn read(harness: &mut Harness, name: &str) -> Result<BTreeSet<String>> {
    let topic_partition = TopicPartition { topic: topic(name), partition: PartitionIndex(0) };
    harness.write(&topic_partition, (1, 1), TIMEOUT).await?;
    let last = harness.acknowledged[&topic_partition].keys().next_back().copied();
    let reset = Some(OffsetAt::Start);
    let isolation = Isolation::ReadCommitted;
    let options = ConsumerOptions { reset, isolation, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(harness.world.cluster_without(None), options);
    consumer.assign([topic_partition]);
    let limit = Instant::now() + 2 * TIMEOUT;
    let mut values = BTreeSet::new();
    loop {
        ensure!(Instant::now() < limit, "a transaction stays open in {name}");
        for record in consumer.poll(Duration::from_secs(1)).await? {
            if Some(record.offset) == last {
                return Ok(values);
            }
            values.extend(record.value.map(|value| String::from_utf8_lossy(&value).into_owned()));
        }
    }
}
