//! The rules for replication: in a cluster, a topic should keep its records and accept writes when
//! one broker fails.

use protocol::ids::TopicName;
use protocol::replication::{SAFE_REPLICAS, default_replication_factor};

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
    TwoReplicas,
    EveryReplicaRequired,
    OneReplicaRequired,
}

impl Topic {
    /// Returns the topic's worst risk in a cluster of this many brokers.
    fn risk(&self, brokers: usize) -> Option<Risk> {
        // A cluster that has grown one broker at a time is left with such topics.
        if self.replication.factor == 2 && brokers >= SAFE_REPLICAS {
            return Some(Risk::TwoReplicas);
        }
        self.replication.risk()
    }

    /// Returns the key that sets the number of replicas, if the controller adds them by itself.
    fn factor_key(&self) -> Option<&'static str> {
        match self.name.as_str() {
            TopicName::CONSUMER_OFFSETS => Some("offsets.topic.replication.factor"),
            TopicName::TRANSACTION_STATE => Some("transaction.state.log.replication.factor"),
            TopicName::SHARE_GROUP_STATE => {
                Some("share.coordinator.state.topic.replication.factor")
            }
            _ => None,
        }
    }
}

impl Replication {
    fn risk(self) -> Option<Risk> {
        match (self.factor, self.min_in_sync) {
            (1, _) => Some(Risk::SingleReplica),
            (factor, Some(required)) if required >= factor => Some(Risk::EveryReplicaRequired),
            // With two replicas, 1 is the only value that tolerates a failure.
            (SAFE_REPLICAS.., Some(1)) => Some(Risk::OneReplicaRequired),
            _ => None,
        }
    }
}

impl Risk {
    const ALL: [Self; 4] = [
        Self::SingleReplica,
        Self::TwoReplicas,
        Self::EveryReplicaRequired,
        Self::OneReplicaRequired,
    ];

    fn detail(self) -> &'static str {
        match self {
            Self::SingleReplica => {
                "topics with a single replica are lost if that replica's disk fails"
            }
            Self::TwoReplicas => {
                "topics with two replicas are left with a single copy while one broker is down"
            }
            Self::EveryReplicaRequired => {
                "topics whose min.insync.replicas requires every replica refuse writes while one broker is down"
            }
            Self::OneReplicaRequired => {
                "topics with min.insync.replicas=1 may acknowledge writes that only one broker has"
            }
        }
    }

    fn needs_replicas(self) -> bool {
        matches!(self, Self::SingleReplica | Self::TwoReplicas)
    }

    /// Returns the warning about these topics, if there are any.
    fn warning(self, topics: &[&Topic], advice: String) -> Option<Warning> {
        if topics.is_empty() {
            return None;
        }
        let mut names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        // Users recognize their own topics more easily than internal ones.
        names.sort_by_key(|name| name.starts_with("__"));
        let detail = format!("{}: {}", self.detail(), shortened(names).join(", "));
        Some(Warning::new("replication", detail, advice))
    }
}

/// Returns the warnings for each risk, with the topics that it affects.
pub(super) fn of_topics(topics: &[Topic], brokers: usize) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for risk in Risk::ALL {
        let affected = topics.iter().filter(|topic| topic.risk(brokers) == Some(risk));
        if !risk.needs_replicas() {
            let advice = "run `sapwood topic alter TOPIC --unset min.insync.replicas`, and remove that key from the brokers' settings";
            warnings.extend(risk.warning(&Vec::from_iter(affected), advice.into()));
            continue;
        }
        let (internal, others): (Vec<&Topic>, Vec<&Topic>) =
            affected.partition(|topic| topic.factor_key().is_some());
        let factor = default_replication_factor(brokers);
        let advice = format!(
            "add replicas to all of them with `sapwood topic alter --regex '.*' --min-replicas {factor}`"
        );
        warnings.extend(risk.warning(&others, advice));
        let keys = Vec::from_iter(internal.iter().filter_map(|topic| topic.factor_key()));
        let advice = format!(
            "the controller adds replicas to internal topics while all brokers run; if it does not, remove {} from its configuration",
            keys.join(" and ")
        );
        warnings.extend(risk.warning(&internal, advice));
    }
    warnings
}

/// Warns if topics that are created with the defaults would be at risk.
pub(super) fn of_defaults(defaults: Replication) -> Option<Warning> {
    let risk = defaults.risk()?;
    let mut subject = format!("default.replication.factor={}", defaults.factor);
    if risk.needs_replicas() {
        let advice = "remove default.replication.factor: new topics then get a replica on each broker, up to three";
        return Some(Warning::new(subject, risk.detail(), advice));
    }
    if let Some(required) = defaults.min_in_sync {
        subject += &format!(" with min.insync.replicas={required}");
    }
    let advice = "remove min.insync.replicas: it is then 2 for topics with three or more replicas, and 1 for the others";
    Some(Warning::new(subject, risk.detail(), advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(brokers: usize, topics: &[(&str, usize)]) -> Vec<String> {
        let topic = |(name, factor): &(&str, usize)| Topic {
            name: (*name).to_owned(),
            replication: Replication { factor: *factor, min_in_sync: None },
        };
        let warnings = of_topics(&Vec::from_iter(topics.iter().map(topic)), brokers);
        warnings.into_iter().map(|warning| warning.advice).collect()
    }

    #[test]
    fn the_advised_number_of_replicas_fits_the_cluster() {
        for (brokers, factor, advised) in [(2, 1, 2), (3, 1, 3), (3, 2, 3), (5, 1, 3)] {
            let advice = advice(brokers, &[("logs", factor)]);
            assert_eq!(advice.len(), 1);
            assert!(advice[0].ends_with(&format!("--min-replicas {advised}`")), "{advice:?}");
        }
        assert!(advice(2, &[("logs", 2)]).is_empty());
        assert!(advice(5, &[("logs", 3)]).is_empty());
    }

    /// The command skips internal topics, so it would never end their warning.
    #[test]
    fn an_internal_topic_is_left_to_the_controller() {
        let advice = advice(3, &[("__consumer_offsets", 1), ("logs", 1)]);
        assert!(advice[0].contains("--min-replicas 3"), "{advice:?}");
        assert!(advice[1].contains("remove offsets.topic.replication.factor from"), "{advice:?}");
    }
}
