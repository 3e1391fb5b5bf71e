//! The clients of uploaded topics. They record in the models what they are told, and start over
//! after any error.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use client::consumer::{Consumer, ConsumerOptions, Record as Consumed};
use client::offsets::{Isolation, OffsetAt};
use client::producer::{Compression, Producer, ProducerOptions, Record};
use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::ids::Offset;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep, timeout};

use super::model::{Facts, Kind, Model, RECORD_BYTES, Uncommitted};
use crate::sim::history::RecordId;
use crate::sim::world::World;

/// The share group.
pub(super) const SHARE_GROUP: &str = "sharers";

/// The time after which a producer gives up on a step.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The longest wait of a poll, and the pause after an error.
const PAUSE: Duration = Duration::from_millis(500);

/// A client of one topic.
pub(super) struct Client {
    world: World,
    id: u32,
    model: Model,
    rng: SmallRng,
    is_stopping: Arc<AtomicBool>,
}

impl Client {
    pub(super) fn new(world: World, id: u32, model: Model, is_stopping: Arc<AtomicBool>) -> Self {
        let rng = SmallRng::seed_from_u64(world.seed_of(u64::from(id) + 2_000));
        Self { world, id, model, rng, is_stopping }
    }

    /// Returns whether the client is still wanted, and its topic is not purged.
    fn continues(&self) -> bool {
        let image = self.world.metadata.image();
        let id = self.model.id;
        let exists = image.topics().by_id(id).is_some() || image.trash().get(id).is_some();
        exists && !self.is_stopping.load(Ordering::Relaxed)
    }

    /// Writes with an idempotent producer.
    pub(super) async fn write(mut self) {
        while self.continues() {
            let producer = self.producer(None);
            while self.continues() && self.send_some(&producer, None).await {
                sleep(Duration::from_millis(self.rng.random_range(1..500))).await;
            }
            sleep(PAUSE).await;
        }
    }

    /// Writes in transactions, and aborts some of them.
    pub(super) async fn transact(mut self) {
        while self.continues() {
            let producer = self.producer(Some(self.model.topic_partition.topic.to_string()));
            if succeeds(producer.init_transactions()).await {
                while self.continues() && Box::pin(self.run_transaction(&producer)).await {
                    sleep(Duration::from_millis(self.rng.random_range(1..1_000))).await;
                }
            }
            sleep(PAUSE).await;
        }
    }

    /// Returns whether the transaction has ended as intended.
    async fn run_transaction(&mut self, producer: &Producer) -> bool {
        if producer.begin_transaction().is_err() {
            return false;
        }
        let mut record_ids = Vec::new();
        for _ in 0..self.rng.random_range(1..=2) {
            if !self.send_some(producer, Some(&mut record_ids)).await {
                return false;
            }
            // A transaction must outlast segments and remote segments.
            sleep(Duration::from_millis(self.rng.random_range(0..1_500))).await;
        }
        if self.rng.random_ratio(1, 3) {
            return succeeds(producer.abort_transaction()).await;
        }
        self.model
            .facts()
            .uncommitted
            .extend(record_ids.iter().map(|record_id| (*record_id, Uncommitted::Unconfirmed)));
        let is_committed = succeeds(producer.commit_transaction()).await;
        if is_committed {
            self.model.facts().uncommitted.retain(|record_id, _| !record_ids.contains(record_id));
        }
        is_committed
    }

    fn producer(&self, transactional_id: Option<String>) -> Producer {
        let options = ProducerOptions {
            transactional_id,
            transaction_timeout: 2 * TIMEOUT,
            delivery_timeout: TIMEOUT,
            compression: Compression::None,
            create_topics: false,
            ..ProducerOptions::default()
        };
        Producer::new(self.world.cluster(self.id), options).expect("the options are valid")
    }

    /// Sends a batch, and adds its record ids to those of its transaction. Returns whether it was
    /// acknowledged.
    async fn send_some(
        &mut self,
        producer: &Producer,
        transaction: Option<&mut Vec<RecordId>>,
    ) -> bool {
        // The check of `retention.bytes` allows for only one record in flight.
        let count = if self.model.kind == Kind::Capped { 1 } else { self.rng.random_range(1..=3) };
        let record_ids =
            Vec::from_iter((0..count).map(|_| self.model.facts().next_record_id(self.id)));
        if let Some(transaction) = transaction {
            transaction.extend(&record_ids);
            let withheld =
                record_ids.iter().map(|record_id| (*record_id, Uncommitted::NotRequested));
            self.model.facts().uncommitted.extend(withheld);
        }
        let sends =
            Vec::from_iter(record_ids.iter().map(|record_id| self.send(producer, *record_id)));
        join_all(sends).await.into_iter().all(|is_acknowledged| is_acknowledged)
    }

    async fn send(&self, producer: &Producer, record_id: RecordId) -> bool {
        let record =
            Record::new(self.model.topic_partition.topic.clone(), record_id.to_value(RECORD_BYTES));
        let sent = Instant::now();
        let written = timeout(TIMEOUT, producer.write(record)).await;
        let Some(offset) = written.ok().and_then(|it| it.ok()?.offset) else { return false };
        let checked = self.model.facts().acknowledge(offset, record_id, sent);
        self.report(checked);
        true
    }

    /// Reads from the beginning again and again, at both isolation levels.
    pub(super) async fn reread(mut self) {
        while self.continues() {
            sleep(Duration::from_millis(self.rng.random_range(0..3_000))).await;
            let until = Instant::now() + Duration::from_millis(self.rng.random_range(500..8_000));
            let is_committed_only = self.rng.random();
            self.read(is_committed_only, |_, _| Instant::now() < until).await;
        }
    }

    /// Reads from the beginning until it has seen every record that it must get.
    pub(super) async fn read_all(mut self, is_committed_only: bool) {
        let is_expected = move |facts: &Facts, next| {
            facts.expected_records(next, is_committed_only).next().is_some()
        };
        while self.continues() && !self.read(is_committed_only, is_expected).await {
            sleep(PAUSE).await;
        }
    }

    /// Reads from the beginning while it `wants` the next offset. Returns false if something else
    /// has ended the pass.
    async fn read(
        &mut self,
        is_committed_only: bool,
        wants: impl Fn(&Facts, Offset) -> bool,
    ) -> bool {
        let options = ConsumerOptions {
            isolation: if is_committed_only {
                Isolation::ReadCommitted
            } else {
                Isolation::ReadUncommitted
            },
            reset: None,
            auto_commit: None,
            partition_bytes_max: self.rng.random_range(1..50_usize) * RECORD_BYTES,
            ..ConsumerOptions::default()
        };
        let topic_partition = self.model.topic_partition.clone();
        let possible_losses = self.model.facts().possible_losses;
        let mut consumer = Consumer::new(self.world.cluster(self.id), options);
        consumer.assign([topic_partition.clone()]);
        consumer.seek_to(&topic_partition, OffsetAt::Start);
        let mut next = Offset::ZERO;
        loop {
            if !wants(&self.model.facts(), next) {
                return true;
            }
            let polled = consumer.poll(PAUSE).await;
            if !self.continues() || self.model.facts().possible_losses != possible_losses {
                return false;
            }
            match polled {
                Ok(records) => {
                    for record in &records {
                        self.report(self.check_read(record, next, is_committed_only));
                        next = record.offset.next();
                    }
                }
                Err(error) => {
                    let is_out_of_range = error.code() == Some(ErrorCode::OffsetOutOfRange);
                    let position = consumer.position(&topic_partition).filter(|_| is_out_of_range);
                    let missed = position.map(|offset| (offset, "gets OFFSET_OUT_OF_RANGE"));
                    self.model.facts().missed.extend(missed);
                    return false;
                }
            }
            // Many small responses would make the run slow.
            sleep(PAUSE / 5).await;
        }
    }

    /// Checks a record that a reader has got when it expected the offset `next`.
    fn check_read(&self, record: &Consumed, next: Offset, is_committed_only: bool) -> Result<()> {
        let offset = record.offset;
        let record_id = record.value.as_deref().and_then(RecordId::of);
        let mut facts = self.model.facts();
        facts.compare(offset, record_id)?;
        let state = record_id.and_then(|record_id| facts.uncommitted.get(&record_id).copied());
        let is_hidden = is_committed_only && state == Some(Uncommitted::NotRequested);
        ensure!(
            !is_hidden,
            "read_committed returns {record_id:?} at {offset}, which has not committed"
        );
        let skipped = facts
            .expected_records(next, is_committed_only)
            .take_while(|(at, _)| *at < offset)
            .last();
        facts.missed.extend(skipped.map(|(at, _)| (at, "skips a record")));
        Ok(())
    }

    /// Accepts records in the share group. It joins late, when the first ones are only in the
    /// store.
    pub(super) async fn consume_in_share_group(mut self) {
        sleep(Duration::from_millis(self.rng.random_range(0..8_000))).await;
        let cluster = self.world.cluster(self.id);
        let topics = vec![self.model.topic_partition.topic.clone()];
        let mut consumer =
            ShareConsumer::new(&cluster, ShareOptions::in_group(SHARE_GROUP), topics);
        while self.continues() {
            for delivery in consumer.poll(PAUSE).await.unwrap_or_default() {
                let record_id = delivery.record.value.as_deref().and_then(RecordId::of);
                self.model.facts().shared.extend(record_id);
                consumer.acknowledge(&delivery, AcknowledgeType::Accept);
            }
            sleep(PAUSE).await;
        }
        drop(timeout(TIMEOUT, consumer.close()).await);
    }

    fn report(&self, checked: Result<()>) {
        if let Err(error) = checked {
            self.world.record_violation(format!(
                "client {} of {}: {error:#}",
                self.id, self.model.topic_partition
            ));
        }
    }
}

async fn succeeds<T, E>(step: impl Future<Output = Result<T, E>>) -> bool {
    timeout(TIMEOUT, step).await.is_ok_and(|result| result.is_ok())
}
