//! A reader: reads every record of some partitions, from the start.

use std::collections::BTreeSet;
use std::time::Duration;

use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::{Isolation, OffsetAt};
use protocol::ids::TopicPartition;

use crate::sim::check::Position;
use crate::sim::history::{Event, RecordId};
use crate::sim::world::World;

/// The state of a reader.
#[derive(Debug)]
pub(in crate::sim) struct Reader {
    world: World,
    id: u32,
    consumer: Consumer,
    seen: BTreeSet<(TopicPartition, Position)>,
}

impl Reader {
    /// Creates a reader at the start of these partitions.
    pub(in crate::sim) fn new(
        world: &World,
        id: u32,
        partitions: impl IntoIterator<Item = TopicPartition>,
        isolation: Isolation,
    ) -> Self {
        let options = ConsumerOptions {
            isolation,
            reset: Some(OffsetAt::Start),
            auto_commit: None,
            view_age_max: Duration::from_secs(30),
            // A slow reader still has records of the previous leader in its buffer when it switches
            // to the next one.
            poll_records_max: if world.seed.is_multiple_of(3) { 2 } else { 500 },
            ..ConsumerOptions::default()
        };
        let mut consumer = Consumer::new(world.cluster(id), options);
        consumer.assign(partitions);
        Self { world: world.clone(), id, consumer, seen: BTreeSet::new() }
    }

    /// Reads for this long.
    pub(in crate::sim) async fn read_for(&mut self, time: Duration) {
        let until = tokio::time::Instant::now() + time;
        while tokio::time::Instant::now() < until {
            self.poll().await;
            // Wait for more records: many small responses would make the run slow.
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    /// Reads until it has seen the records in `last`. Returns false if that takes longer than
    /// `max_wait`. Checking the consumer's position would not be enough, because the log may have
    /// lost the records before that position.
    pub(in crate::sim) async fn read_to(
        &mut self,
        last: &[(TopicPartition, Position)],
        max_wait: Duration,
    ) -> bool {
        let until = tokio::time::Instant::now() + max_wait;
        while !last.iter().all(|record| self.seen.contains(record)) {
            if tokio::time::Instant::now() >= until {
                return false;
            }
            self.poll().await;
        }
        true
    }

    async fn poll(&mut self) {
        let polled = self.consumer.poll(Duration::from_millis(500)).await;
        let records = polled.unwrap_or_else(|error| {
            // The consumer handles retriable errors itself. This one is fatal, but the reader
            // continues anyway.
            self.world.record_violation(format!("reader {} failed: {error}", self.id));
            Vec::new()
        });
        for record in records {
            self.seen.insert((record.partition.clone(), Position::of(&record)));
            self.world.log_event(Event::Read {
                reader: self.id,
                partition: record.partition,
                offset: record.offset,
                record_id: record.value.as_deref().and_then(RecordId::of),
            });
        }
    }
}
