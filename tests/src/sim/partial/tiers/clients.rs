//! The clients of uploaded topics. They note in the ledgers what they are told, and start over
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

use super::ledger::{Book, Kind, Ledger, RECORD_BYTES, Uncommitted};
use crate::sim::history::Mark;
use crate::sim::world::World;

/// The share group.
pub(super) const SHARERS: &str = "sharers";

/// The time after which a producer gives up on a step.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The longest wait of a poll, and the pause after an error.
const PAUSE: Duration = Duration::from_millis(500);

/// A client of one topic.
pub(super) struct Client {
    world: World,
    id: u32,
    ledger: Ledger,
    rng: SmallRng,
    is_dismissed: Arc<AtomicBool>,
}

impl Client {
    pub(super) fn new(
        world: World,
        id: u32,
        ledger: Ledger,
        is_dismissed: Arc<AtomicBool>,
    ) -> Self {
        let rng = SmallRng::seed_from_u64(world.seed_of(u64::from(id) + 2_000));
        Self { world, id, ledger, rng, is_dismissed }
    }

    /// Returns whether the client is still wanted, and its topic is not purged.
    fn continues(&self) -> bool {
        let image = self.world.metadata.image();
        let id = self.ledger.id;
        let exists = image.topics().by_id(id).is_some() || image.trash().get(id).is_some();
        exists && !self.is_dismissed.load(Ordering::Relaxed)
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
            let producer = self.producer(Some(self.ledger.of.topic.to_string()));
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
        let mut marks = Vec::new();
        for _ in 0..self.rng.random_range(1..=2) {
            if !self.send_some(producer, Some(&mut marks)).await {
                return false;
            }
            // A transaction must outlast segments and remote segments.
            sleep(Duration::from_millis(self.rng.random_range(0..1_500))).await;
        }
        if self.rng.random_ratio(1, 3) {
            return succeeds(producer.abort_transaction()).await;
        }
        self.ledger
            .book()
            .uncommitted
            .extend(marks.iter().map(|mark| (*mark, Uncommitted::Unverified)));
        let is_committed = succeeds(producer.commit_transaction()).await;
        if is_committed {
            self.ledger.book().uncommitted.retain(|mark, _| !marks.contains(mark));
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

    /// Sends a batch, and adds its marks to those of its transaction. Returns whether it was
    /// acknowledged.
    async fn send_some(
        &mut self,
        producer: &Producer,
        transaction: Option<&mut Vec<Mark>>,
    ) -> bool {
        // The check of `retention.bytes` allows for only one record in flight.
        let count = if self.ledger.kind == Kind::Capped { 1 } else { self.rng.random_range(1..=3) };
        let marks = Vec::from_iter((0..count).map(|_| self.ledger.book().next_mark(self.id)));
        if let Some(transaction) = transaction {
            transaction.extend(&marks);
            let withheld = marks.iter().map(|mark| (*mark, Uncommitted::Withheld));
            self.ledger.book().uncommitted.extend(withheld);
        }
        let sends = Vec::from_iter(marks.iter().map(|mark| self.send(producer, *mark)));
        join_all(sends).await.into_iter().all(|is_acknowledged| is_acknowledged)
    }

    async fn send(&self, producer: &Producer, mark: Mark) -> bool {
        let record = Record::new(self.ledger.of.topic.clone(), mark.to_value(RECORD_BYTES));
        let sent = Instant::now();
        let written = timeout(TIMEOUT, producer.write(record)).await;
        let Some(offset) = written.ok().and_then(|it| it.ok()?.offset) else { return false };
        let noted = self.ledger.book().acknowledge(offset, mark, sent);
        self.report(noted);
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

    /// Reads from the beginning until it has seen every record that it is owed.
    pub(super) async fn read_all(mut self, is_committed_only: bool) {
        let is_owed = move |book: &Book, next| book.owed(next, is_committed_only).next().is_some();
        while self.continues() && !self.read(is_committed_only, is_owed).await {
            sleep(PAUSE).await;
        }
    }

    /// Reads from the beginning while it `wants` the next offset. Returns false if something else
    /// has ended the pass.
    async fn read(
        &mut self,
        is_committed_only: bool,
        wants: impl Fn(&Book, Offset) -> bool,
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
        let of = self.ledger.of.clone();
        let upheavals = self.ledger.book().upheavals;
        let mut consumer = Consumer::new(self.world.cluster(self.id), options);
        consumer.assign([of.clone()]);
        consumer.seek_to(&of, OffsetAt::Start);
        let mut next = Offset::ZERO;
        loop {
            if !wants(&self.ledger.book(), next) {
                return true;
            }
            let polled = consumer.poll(PAUSE).await;
            if !self.continues() || self.ledger.book().upheavals != upheavals {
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
                    let position = consumer.position(&of).filter(|_| is_out_of_range);
                    let denied = position.map(|offset| (offset, "gets OFFSET_OUT_OF_RANGE"));
                    self.ledger.book().denied.extend(denied);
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
        let mark = record.value.as_deref().and_then(Mark::of);
        let mut book = self.ledger.book();
        book.compare(offset, mark)?;
        let state = mark.and_then(|mark| book.uncommitted.get(&mark).copied());
        let is_hidden = is_committed_only && state == Some(Uncommitted::Withheld);
        ensure!(!is_hidden, "read_committed returns {mark:?} at {offset}, which has not committed");
        let skipped = book.owed(next, is_committed_only).take_while(|(at, _)| *at < offset).last();
        book.denied.extend(skipped.map(|(at, _)| (at, "skips a record")));
        Ok(())
    }

    /// Accepts records in the share group. It joins late, when the first ones are only in the
    /// store.
    pub(super) async fn share(mut self) {
        sleep(Duration::from_millis(self.rng.random_range(0..8_000))).await;
        let cluster = self.world.cluster(self.id);
        let topics = vec![self.ledger.of.topic.clone()];
        let mut consumer = ShareConsumer::new(&cluster, ShareOptions::in_group(SHARERS), topics);
        while self.continues() {
            for delivery in consumer.poll(PAUSE).await.unwrap_or_default() {
                let mark = delivery.record.value.as_deref().and_then(Mark::of);
                self.ledger.book().shared.extend(mark);
                consumer.acknowledge(&delivery, AcknowledgeType::Accept);
            }
            sleep(PAUSE).await;
        }
        drop(timeout(TIMEOUT, consumer.close()).await);
    }

    fn report(&self, checked: Result<()>) {
        if let Err(error) = checked {
            self.world.broken(format!("client {} of {}: {error:#}", self.id, self.ledger.of));
        }
    }
}

async fn succeeds<T, E>(step: impl Future<Output = Result<T, E>>) -> bool {
    timeout(TIMEOUT, step).await.is_ok_and(|result| result.is_ok())
}
