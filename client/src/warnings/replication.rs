//! The rules for replication: in a cluster, a topic should keep its records and accept writes when
//! one broker fails.

use super::Warning;
use crate::wording::shortened;

/// A topic.
#[derive(Clone, Debug)]
pub struct Topic {
    /// The name.
    pub name: String,
    /// The settings. The replication factor is the lowest of its partitions.
    pub replication: Replication,
}

/// The replication settings of a topic, or the defaults for new topics.
#[derive(Clone, Copy, Debug)]
pub struct Replication {
    /// The replication factor.
    pub factor: usize,
    /// The value of `min.insync.replicas`, if it is known.
    pub min_in_sync: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Risk {
    SingleReplica,
    EveryReplicaRequired,
    OneReplicaRequired,
}

impl Replication {
    fn risk(self) -> Option<Risk> {
        match (self.factor, self.min_in_sync) {
            (1, _) => Some(Risk::SingleReplica),
            (factor, Some(required)) if required >= factor => Some(Risk::EveryReplicaRequired),
            // With two replicas, 1 is the only value that tolerates a failure.
            (3.., Some(1)) => Some(Risk::OneReplicaRequired),
            _ => None,
        }
    }
}

impl Risk {
    const ALL: [Self; 3] =
        [Self::SingleReplica, Self::EveryReplicaRequired, Self::OneReplicaRequired];

    fn detail(self) -> &'static str {
        match self {
            Self::SingleReplica => {
                "topics with a single replica are lost if that replica's disk fails"
            }
            Self::EveryReplicaRequired => {
                "topics whose min.insync.replicas requires every replica refuse acks=all while one broker is down"
            }
            Self::OneReplicaRequired => {
                "topics with min.insync.replicas=1 may acknowledge acks=all writes that only one broker has"
            }
        }
    }
}

/// Returns one warning for each risk, with the topics that it affects.
pub(super) fn of_topics(topics: &[Topic]) -> impl Iterator<Item = Warning> {
    Risk::ALL.into_iter().filter_map(|risk| {
        let affected = topics.iter().filter(|topic| topic.replication.risk() == Some(risk));
        let mut names: Vec<String> = affected.map(|topic| topic.name.clone()).collect();
        // Users recognize their own topics more easily than internal ones.
        names.sort_by_key(|name| name.starts_with("__"));
        let names = shortened(names).join(", ");
        let advice = match risk {
            Risk::SingleReplica => {
                "add replicas with `sapwood topic alter TOPIC --replicas N`, and set default.replication.factor"
            }
            Risk::EveryReplicaRequired => "lower min.insync.replicas, or add replicas",
            Risk::OneReplicaRequired => "run `sapwood topic alter TOPIC -c min.insync.replicas=2`, and set that key on all brokers for new topics",
        };
        let detail = format!("{}: {names}", risk.detail());
        (!names.is_empty()).then(|| Warning::new("replication", detail, advice))
    })
}

/// Warns if topics that are created with the defaults would be at risk.
pub(super) fn of_defaults(defaults: Replication) -> Option<Warning> {
    let risk = defaults.risk()?;
    let mut subject = format!("default.replication.factor={}", defaults.factor);
    if let Some(required) = defaults.min_in_sync
        && risk != Risk::SingleReplica
    {
        subject += &format!(" with min.insync.replicas={required}");
    }
    let advice = "with three or more brokers, set default.replication.factor=3 and min.insync.replicas=2; with two, use 2 and 1";
    Some(Warning::new(subject, risk.detail(), advice))
}
