//! Stall detection. A consumer retries forever, so a command must detect that existing records
//! do not arrive.

use std::time::Duration;

use client::consumer::Consumer;
use protocol::ids::{Offset, TopicPartition};
use tokio::time::Instant;

use super::remaining::Ends;
use crate::failure::Failure;

/// The progress of a consumer in the partitions that it has not read to their ends.
pub(super) struct Stall {
    timeout: Duration,
    /// Those partitions, each with its position.
    behind: Vec<(TopicPartition, Option<Offset>)>,
    changed_at: Instant,
}

impl Stall {
    pub(super) fn after(timeout: Duration) -> Self {
        Self { timeout, behind: Vec::new(), changed_at: Instant::now() }
    }

    /// Records the positions after a poll. Describes the records that the consumer waits for, if
    /// none has arrived within the timeout.
    pub(super) fn check(&mut self, consumer: &Consumer, ends: Option<&Ends>) -> Option<String> {
        let behind = consumer
            .assignment()
            .into_iter()
            .filter(|partition| is_behind(consumer, partition, ends));
        let behind = Vec::from_iter(behind.map(|partition| {
            let position = consumer.position(&partition);
            (partition, position)
        }));
        if behind != self.behind {
            self.behind = behind;
            self.changed_at = Instant::now();
        }
        if self.changed_at.elapsed() <= self.timeout {
            return None;
        }
        // A partition with an error explains the most.
        let (partition, position) = self
            .behind
            .iter()
            .min_by_key(|(partition, _)| consumer.last_error(partition).is_none())?;
        let location = position
            .map_or_else(|| partition.to_string(), |at| format!("{partition} at offset {at}"));
        let error =
            consumer.last_error(partition).map(|error| format!("; the last error was: {error}"));
        Some(format!("no broker returns the records of {location}{}", error.unwrap_or_default()))
    }

    /// Returns the failure of a command that gives up.
    pub(super) fn failure(what: &str, reason: String) -> Failure {
        Failure::failed(what).because(reason).advise("`sapwood doctor` shows what is wrong")
    }
}

/// Without `ends`, the end is that of the last fetch. A partition whose fetches have all failed may
/// have records too.
fn is_behind(consumer: &Consumer, partition: &TopicPartition, ends: Option<&Ends>) -> bool {
    let position = consumer.position(partition).unwrap_or_default();
    match (ends, consumer.end(partition)) {
        (Some(ends), _) => ends.get(partition).is_some_and(|end| position < *end),
        (None, Some(end)) => position < end,
        (None, None) => consumer.last_error(partition).is_some(),
    }
}
