//! Rebalances: revoking partitions and taking over new ones.
//!
//! An eager member revokes all partitions before it rejoins. A cooperative one rejoins with its
//! partitions, revokes those that are missing from the new assignment, and then rejoins once more
//! so that others can get them (KIP-429).

use std::collections::BTreeSet;

use protocol::ids::TopicPartition;

use super::Consumer;
use super::group::{Command, Event, Identity};
use crate::error::Error;

/// A listener for changes of the assignment. It is called within [`Consumer::poll`].
pub trait RebalanceListener: Send {
    /// Called after partitions have been assigned.
    fn assigned(&mut self, partitions: &[TopicPartition]) {
        let _ = partitions;
    }

    /// Called after partitions have been revoked, before any other member gets them. Records that
    /// polls returned count as processed, and are committed if automatic commits are enabled.
    fn revoked(&mut self, partitions: &[TopicPartition]) {
        let _ = partitions;
    }

    /// Called after partitions have been lost. Other members may already be reading them.
    fn lost(&mut self, partitions: &[TopicPartition]) {
        self.revoked(partitions);
    }
}

/// A listener that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoopListener;

impl RebalanceListener for NoopListener {}

impl Consumer {
    pub(super) async fn handle_event(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Assigned { identity, partitions, leads } => {
                self.apply_assignment(identity, &partitions, leads).await;
                Ok(())
            }
            Event::Rebalancing => {
                self.commit_before_rebalance().await;
                if !self.options.is_cooperative() {
                    let all = self.positions.partitions();
                    self.unassign(&all);
                    self.listener.revoked(&all);
                }
                self.join();
                Ok(())
            }
            Event::Lost(error) => {
                tracing::warn!(%error, "the member was removed from the group; rejoining");
                self.lose_partitions();
                self.join();
                Ok(())
            }
            Event::Failed(error) => {
                self.lose_partitions();
                // The next poll tries again.
                self.membership = None;
                Err(error)
            }
        }
    }

    /// Handles an event while the consumer is closing: it updates the identity but neither rejoins
    /// nor takes over partitions. The consumer can still commit offsets for partitions that it must
    /// revoke, since no other member gets them until it rejoins.
    pub(super) fn handle_while_closing(&mut self, event: Event) {
        match event {
            Event::Assigned { identity, .. } => self.identity = Some(identity),
            Event::Rebalancing => {}
            Event::Lost(_) | Event::Failed(_) => self.lose_partitions(),
        }
    }

    async fn apply_assignment(
        &mut self,
        identity: Identity,
        partitions: &[TopicPartition],
        leads: bool,
    ) {
        let old: BTreeSet<TopicPartition> = self.positions.partitions().into_iter().collect();
        let new: BTreeSet<TopicPartition> = partitions.iter().cloned().collect();
        let revoked: Vec<TopicPartition> = old.difference(&new).cloned().collect();
        let added: Vec<TopicPartition> = new.difference(&old).cloned().collect();
        self.identity = Some(identity);
        self.leads = leads;
        if !revoked.is_empty() {
            self.commit_before_rebalance().await;
            self.unassign(&revoked);
            self.listener.revoked(&revoked);
        }
        for partition in added.iter().cloned() {
            self.positions.add(partition);
        }
        tracing::debug!(?added, ?revoked, "received a new assignment");
        self.listener.assigned(&added);
        self.subscribed.joined(&self.cluster.view());
        if !revoked.is_empty() && self.options.is_cooperative() {
            self.join();
        }
    }

    fn unassign(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions.iter() {
            self.positions.remove(partition);
        }
    }

    fn lose_partitions(&mut self) {
        self.identity = None;
        let all = self.positions.partitions();
        self.unassign(&all);
        if !all.is_empty() {
            self.listener.lost(&all);
        }
    }

    /// Joins or rejoins the group with the current subscription and partitions.
    pub(super) fn join(&mut self) {
        let Some(membership) = &self.membership else { return };
        let topics = self.subscribed.names();
        let owned = self.positions.partitions();
        // If the task has ended, it has sent an event with the reason.
        let _ = membership.commands.send(Command::Join { topics, owned });
    }
}
