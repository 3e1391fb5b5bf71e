//! A group member: one of our consumers, which reads and commits in its own task and records its
//! history.

use crate::test_client::TestClient;
use anyhow::Result;
use client::consumer::{Consumer, ConsumerOptions, RebalanceListener, Record};
use client::offsets::OffsetAt;
use protocol::ids::{TopicName, TopicPartition};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// A consumer's history, readable from outside its task.
#[derive(Clone, Debug, Default)]
pub struct EventLog(Arc<Mutex<Entries>>);

/// The entries of an event log.
#[derive(Debug, Default)]
pub struct Entries {
    /// All records returned by polls.
    pub read: Vec<Record>,
    /// The current assignment.
    pub assigned: BTreeSet<TopicPartition>,
    /// The number of assignments received.
    pub assignment_count: usize,
    /// All partitions that were ever revoked.
    pub revoked: Vec<TopicPartition>,
}

impl EventLog {
    /// Calls `inspect` with the entries.
    pub fn inspect<T>(&self, inspect: impl FnOnce(&Entries) -> T) -> T {
        self.write(|entries| inspect(entries))
    }

    /// Adds the records returned by a poll.
    pub fn add_records(&self, records: Vec<Record>) {
        self.write(|entries| entries.read.extend(records));
    }

    /// The number of partitions that are assigned now.
    pub fn assignment_size(&self) -> usize {
        self.inspect(|entries| entries.assigned.len())
    }

    /// The number of records read.
    pub fn count(&self) -> usize {
        self.inspect(|entries| entries.read.len())
    }

    fn write<T>(&self, write: impl FnOnce(&mut Entries) -> T) -> T {
        write(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl RebalanceListener for EventLog {
    fn assigned(&mut self, partitions: &[TopicPartition]) {
        self.write(|entries| {
            entries.assigned.extend(partitions.iter().cloned());
            entries.assignment_count += 1;
        });
    }

    fn revoked(&mut self, partitions: &[TopicPartition]) {
        self.write(|entries| {
            entries.assigned.retain(|partition| !partitions.contains(partition));
            entries.revoked.extend(partitions.iter().cloned());
        });
    }
}

/// A member of a group.
#[derive(Debug)]
pub struct Member {
    events: EventLog,
    stop: oneshot::Sender<()>,
    task: JoinHandle<Result<(), client::Error>>,
}

impl Member {
    /// Returns the options of a member that reads from the start, with a short session timeout and
    /// heartbeat interval.
    pub fn options(group: &str) -> ConsumerOptions {
        ConsumerOptions {
            session_timeout: Duration::from_secs(6),
            heartbeat_interval: Duration::from_millis(200),
            auto_commit: Some(Duration::from_millis(100)),
            reset: Some(OffsetAt::Start),
            ..ConsumerOptions::in_group(group)
        }
    }

    /// Joins the group in `options`, and reads the topic until the member is closed. Must be called
    /// within a Tokio runtime.
    pub fn join(client: &TestClient, topic: &TopicName, options: ConsumerOptions) -> Self {
        let events = EventLog::default();
        let mut consumer = Consumer::new(client.cluster(), options);
        consumer.listen(events.clone());
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(run(consumer, topic.clone(), events.clone(), stopped));
        Self { events, stop, task }
    }

    /// The member's event log.
    pub fn events(&self) -> &EventLog {
        &self.events
    }

    /// Returns whether the task has ended. That only happens after an error.
    pub fn has_ended(&self) -> bool {
        self.task.is_finished()
    }

    /// Closes the consumer, and returns any error of its task.
    pub async fn close(self) -> Result<()> {
        // If the task has ended already, awaiting it returns the reason.
        let _ = self.stop.send(());
        Ok(self.task.await??)
    }
}

async fn run(
    mut consumer: Consumer,
    topic: TopicName,
    events: EventLog,
    mut stopped: oneshot::Receiver<()>,
) -> Result<(), client::Error> {
    consumer.subscribe([topic])?;
    while stopped.try_recv() == Err(oneshot::error::TryRecvError::Empty) {
        events.add_records(consumer.poll(Duration::from_millis(100)).await?);
    }
    consumer.close().await
}
