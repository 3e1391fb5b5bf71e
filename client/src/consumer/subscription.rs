//! Subscriptions: the topics that a member wants, and the detection of changes to them.

use std::collections::BTreeMap;

use protocol::ids::TopicName;
use regex::Regex;
use tokio::time::Instant;

use super::Consumer;
use super::group::Membership;
use crate::cluster::{ClusterView, TopicSelection};
use crate::error::Error;

/// The subscription of a consumer.
#[derive(Debug)]
pub(super) enum Subscribed {
    /// No subscription: the application assigns partitions.
    Nothing,
    /// These topics.
    Topics(Vec<TopicName>, TopicCounts),
    /// All topics whose names match.
    Pattern(Regex, TopicCounts),
}

/// The existing topics of a subscription, with their partition counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TopicCounts {
    counts: BTreeMap<TopicName, usize>,
}

impl Subscribed {
    pub(super) fn topics(topics: impl IntoIterator<Item = TopicName>) -> Self {
        let mut topics: Vec<TopicName> = topics.into_iter().collect();
        topics.sort();
        topics.dedup();
        Self::Topics(topics, TopicCounts::default())
    }

    pub(super) fn pattern(pattern: Regex) -> Self {
        Self::Pattern(pattern, TopicCounts::default())
    }

    /// Returns the topics for JoinGroup.
    pub(super) fn names(&self) -> Vec<TopicName> {
        match self {
            Self::Nothing => Vec::new(),
            Self::Topics(topics, _) => topics.clone(),
            Self::Pattern(_, seen) => seen.counts.keys().cloned().collect(),
        }
    }

    /// Returns the metadata to request.
    fn wanted(&self) -> Option<TopicSelection> {
        match self {
            Self::Nothing => None,
            Self::Topics(topics, _) => Some(TopicSelection::Topics(topics.clone())),
            Self::Pattern(..) => Some(TopicSelection::All),
        }
    }

    /// Returns the topics of a view that belong to the subscription.
    fn matching(&self, view: &ClusterView) -> TopicCounts {
        let is_subscribed = |topic: &crate::cluster::Topic| match self {
            Self::Nothing => false,
            Self::Topics(topics, _) => topics.contains(&topic.name),
            // Skip internal topics, as Kafka's client does by default.
            Self::Pattern(pattern, _) => !topic.internal && pattern.is_match(&topic.name),
        };
        let known = view.topics.values().filter(|topic| is_subscribed(topic));
        TopicCounts {
            counts: known.map(|topic| (topic.name.clone(), topic.partitions.len())).collect(),
        }
    }

    /// Records the matching topics and their partition counts at the time of an assignment, so that
    /// later changes can be detected.
    pub(super) fn joined(&mut self, view: &ClusterView) {
        let now = self.matching(view);
        self.set_seen(now);
    }

    fn set_seen(&mut self, now: TopicCounts) {
        match self {
            Self::Nothing => {}
            Self::Topics(_, seen) | Self::Pattern(_, seen) => *seen = now,
        }
    }

    /// Returns whether the group has to rebalance: the set of matching topics has changed, or this
    /// member is the leader and a topic has been created, deleted or given more partitions.
    fn is_outdated(&self, now: &TopicCounts, leads: bool) -> bool {
        match self {
            Self::Nothing => false,
            Self::Topics(_, seen) => leads && seen != now,
            Self::Pattern(_, seen) => {
                let names = |seen: &TopicCounts| seen.counts.keys().cloned().collect::<Vec<_>>();
                names(seen) != names(now) || (leads && seen != now)
            }
        }
    }
}

impl Consumer {
    pub(super) fn start_subscription(&mut self, subscribed: Subscribed) -> Result<(), Error> {
        if self.options.group.is_none() {
            return Err(Error::Invalid("subscribing requires a group.id".into()));
        }
        if self.options.assignors.is_empty() {
            return Err(Error::Invalid("subscribing requires an assignor".into()));
        }
        if matches!(self.subscribed, Subscribed::Nothing) {
            self.positions = super::Positions::default();
        }
        self.subscribed = subscribed;
        // Makes the next poll refresh the metadata and join.
        self.view_until = Instant::now();
        if self.membership.is_some() {
            self.join();
        }
        Ok(())
    }

    /// Refreshes the metadata when it is due, and joins or rejoins the group if necessary.
    pub(super) async fn refresh_metadata(&mut self) -> Result<(), Error> {
        let now = Instant::now();
        let joins = self.membership.is_none() && !matches!(self.subscribed, Subscribed::Nothing);
        if !joins && !self.wants_metadata && now < self.view_until {
            return Ok(());
        }
        let wanted = self.subscribed.wanted().unwrap_or_else(|| self.assigned_topics());
        let cluster = self.cluster.clone();
        let fetch = |wanted| async move { cluster.refresh_or_switch_broker(wanted).await };
        let view = match self.pending.view.resolve(wanted, fetch).await {
            Ok(view) => view,
            Err(error) if error.is_retriable() && !joins => {
                tracing::debug!(%error, "cannot refresh the metadata; using the cached metadata");
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        self.wants_metadata = false;
        self.view_until = now + self.options.view_age_max;
        let seen = self.subscribed.matching(&view);
        if joins {
            self.subscribed.set_seen(seen);
            let group = self.options.group.clone().unwrap_or_default();
            let start = Membership::start;
            self.membership = Some(start(self.cluster.clone(), &group, self.options.clone()));
            self.join();
        } else if self.identity.is_some() && self.subscribed.is_outdated(&seen, self.leads) {
            self.subscribed.set_seen(seen);
            self.is_outdated = true;
        }
        Ok(())
    }

    /// The topics of the manually assigned partitions.
    fn assigned_topics(&self) -> TopicSelection {
        let partitions = self.positions.partitions().into_iter();
        let mut topics: Vec<TopicName> = partitions.map(|partition| partition.topic).collect();
        topics.dedup();
        TopicSelection::Topics(topics)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::ids::{LeaderEpoch, PartitionIndex, TopicId};

    use super::*;
    use crate::cluster::{Partition, Topic};

    fn view(topics: &[(&str, i32)]) -> ClusterView {
        let topic = |(name, count): &(&str, i32)| {
            let name = TopicName::new(name).expect("a valid name");
            let partition = |index| Partition {
                index: PartitionIndex(index),
                leader: None,
                leader_epoch: LeaderEpoch::NONE,
                replicas: Vec::new(),
                in_sync: Vec::new(),
                offline: Vec::new(),
            };
            let partitions = (0..*count).map(partition).collect();
            let internal = name.is_internal();
            (name.clone(), Arc::new(Topic { name, id: TopicId::ZERO, internal, partitions }))
        };
        ClusterView { topics: topics.iter().map(topic).collect(), ..ClusterView::default() }
    }

    #[test]
    fn a_pattern_matches_new_topics_but_not_internal_ones() {
        let mut subscribed = Subscribed::pattern(Regex::new("^logs|offsets").expect("legal"));
        subscribed.joined(&view(&[("logs-a", 1), ("other", 1), ("__consumer_offsets", 50)]));
        assert_eq!(subscribed.names().len(), 1);
        let grown = subscribed.matching(&view(&[("logs-a", 1), ("logs-b", 1)]));
        assert!(subscribed.is_outdated(&grown, false));
    }

    #[test]
    fn only_the_leader_reacts_to_new_partitions() {
        let mut subscribed = Subscribed::topics([TopicName::new("t").expect("legal")]);
        subscribed.joined(&view(&[("t", 1)]));
        let grown = subscribed.matching(&view(&[("t", 2)]));
        assert!(subscribed.is_outdated(&grown, true));
        assert!(!subscribed.is_outdated(&grown, false));
    }
}
