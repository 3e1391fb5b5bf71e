//! Finding the initial position in each partition.

use protocol::ErrorCode;
use protocol::ids::TopicPartition;

use super::Consumer;
use super::commit::committed;
use super::positions::Position;
use crate::error::Error;
use crate::offsets::{self, Committed};

impl Consumer {
    /// Sets the initial position of each new partition to the group's committed offset. If there is
    /// none, applies the reset policy.
    pub(super) async fn init_positions(&mut self) -> Result<(), Error> {
        let initializing = self.positions.initializing();
        if initializing.is_empty() {
            return Ok(());
        }
        let committed = if self.options.group.is_some() {
            self.fetch_committed(&initializing).await?
        } else {
            Committed::new()
        };
        for partition in &initializing {
            let position = match committed.get(partition) {
                Some(committed) => {
                    Position::At { offset: committed.offset, epoch: committed.leader_epoch }
                }
                None => Position::Resetting(
                    self.options.reset.ok_or_else(|| no_start_position(partition))?,
                ),
            };
            self.positions.set_position(partition, position);
        }
        Ok(())
    }

    /// Fetches the group's committed offsets for these partitions.
    async fn fetch_committed(&mut self, partitions: &[TopicPartition]) -> Result<Committed, Error> {
        let cluster = self.cluster.clone();
        let group = self.group()?;
        let isolation = self.options.isolation;
        let fetch = |(_, batch): (_, Vec<_>)| async move {
            committed(&cluster, &group, &batch, isolation).await
        };
        let key = (self.identity.clone(), partitions.to_vec());
        self.pending.commits.resolve(key, fetch).await
    }

    /// Asks the leaders for the offsets of pending resets.
    pub(super) async fn resolve_resets(&mut self) -> Result<(), Error> {
        let wanted = self.positions.resetting();
        if wanted.is_empty() {
            return Ok(());
        }
        let cluster = self.cluster.clone();
        let isolation = self.options.isolation;
        let fetch = |wanted| async move { offsets::list(&cluster, &wanted, isolation).await };
        let listed = self.pending.resets.resolve(wanted, fetch).await?;
        for (partition, result) in listed {
            let listed = match result {
                Ok(listed) => listed,
                Err(error) if error.is_retriable() => {
                    self.wants_metadata = true;
                    continue;
                }
                Err(error) => return Err(error),
            };
            let position = match listed.offset {
                Some(offset) => Position::At { offset, epoch: listed.leader_epoch },
                // No record has this timestamp or a later one, so continue with the next new
                // record.
                None => Position::Resetting(offsets::OffsetAt::End),
            };
            self.positions.set_position(&partition, position);
        }
        Ok(())
    }
}

fn no_start_position(partition: &TopicPartition) -> Error {
    let operation = format!("find the start position for {partition}");
    let message = "no offset is committed, and auto.offset.reset is none";
    Error::refused(operation, ErrorCode::OffsetOutOfRange, Some(message))
}
