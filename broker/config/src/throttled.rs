//! The throttled replicas of a topic.

use std::collections::BTreeSet;

use protocol::ids::{NodeId, PartitionIndex};

use super::value::{Kind, Value, members};

/// The value of `leader.replication.throttled.replicas` and
/// `follower.replication.throttled.replicas`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThrottledReplicas {
    /// All replicas: `*`.
    All,
    /// These replicas, as `partition:broker`.
    Listed(BTreeSet<(PartitionIndex, NodeId)>),
}

impl ThrottledReplicas {
    /// Returns whether the replica on this broker is throttled.
    pub fn has(&self, partition: PartitionIndex, broker: NodeId) -> bool {
        match self {
            Self::All => true,
            Self::Listed(listed) => listed.contains(&(partition, broker)),
        }
    }
}

impl Value for ThrottledReplicas {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        if text.trim() == "*" {
            return Ok(Self::All);
        }
        let pair = |member: &str| {
            let pair = member.split_once(':').and_then(|(partition, broker)| {
                let partition = PartitionIndex(partition.trim().parse().ok()?);
                Some((partition, NodeId(broker.trim().parse().ok()?)))
            });
            pair.ok_or_else(|| format!("{member:?} is not partition:broker"))
        };
        members(text).map(pair).collect::<Result<_, _>>().map(Self::Listed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_some_or_no_replicas_are_throttled() {
        let has = |text, partition, broker| {
            let listed = ThrottledReplicas::parse(text).expect("a valid list");
            listed.has(PartitionIndex(partition), NodeId(broker))
        };
        assert!(has("*", 3, 4) && has("0:1, 3:4", 3, 4));
        assert!(!has("0:1,3:4", 3, 1) && !has("", 0, 1));
        assert!(ThrottledReplicas::parse("0:1:2").is_err());
    }
}
