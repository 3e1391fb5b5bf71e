//! An observation: the logs and the clients of both clusters, as far as a switch depends on them.
//!
//! A switch proceeds only if two consecutive observations show that the source is quiescent:
//! nothing writes to it or reads from it, no transaction is open, and the copy has all of its
//! records on disk.

use protocol::ids::{Offset, ProducerId};
use protocol::link::Progress;

use super::{Check, FailedPrecondition};

/// The state of a link's topics on both sides. The source is read first, so this cluster's offsets
/// are never the older ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// Every partition of the topics, always in the same order.
    pub partitions: Vec<(Progress, SourceEnd)>,
    /// The failed precondition if the source's groups still have members.
    pub members: Option<FailedPrecondition>,
    /// The transactional ids that have an open transaction at the source.
    pub open_transactions: Vec<String>,
}

/// The end of a partition at the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceEnd {
    /// The high watermark.
    pub high_watermark: Offset,
    /// The last stable offset, which is lower while a transaction is open.
    pub last_stable: Offset,
    /// False if the leader may have records beyond the high watermark, which it may have
    /// acknowledged for `acks=1`.
    pub is_replicated: bool,
}

impl Observation {
    /// Returns the failed preconditions to a switch. `earlier` is a previous observation of the
    /// same partitions.
    pub fn failed_preconditions(&self, earlier: &Self) -> Vec<FailedPrecondition> {
        assert_eq!(self.partitions.len(), earlier.partitions.len(), "the partitions are the same");
        let found = [
            self.lag(),
            self.producers(earlier),
            self.members.clone(),
            self.transactions(),
            self.replicas(),
        ];
        found.into_iter().flatten().collect()
    }

    fn lag(&self) -> Option<FailedPrecondition> {
        let mut differing = Vec::new();
        for (target, source) in &self.partitions {
            let partition = target.partition();
            let theirs = source.high_watermark;
            // The source is decommissioned after the switch, so a record counts only once it is as
            // safe here as one that was acknowledged for `acks=all`.
            let ours = if target.end > theirs { target.end } else { target.durable };
            if ours != theirs {
                differing.push(format!("{partition} (offset {ours} here, {theirs} at the source)"));
            } else if !source.is_replicated {
                let reason = "the source has not replicated its last records";
                differing.push(format!("{partition} ({reason})"));
            }
        }
        let remedy = "Wait until the copy has caught up.";
        FailedPrecondition::of(Check::Lag, "the logs end at different offsets", differing, remedy)
    }

    fn producers(&self, earlier: &Self) -> Option<FailedPrecondition> {
        let mut written = Vec::new();
        for ((target, source), (_, before)) in self.partitions.iter().zip(&earlier.partitions) {
            let partition = target.partition();
            match target.recent_producer {
                Some(ProducerId::NONE) => {
                    written.push(format!("{partition} (a producer without an id)"));
                }
                Some(id) => written.push(format!("{partition} (producer id {id})")),
                // The copier has not fetched the new records yet.
                None if source.high_watermark != before.high_watermark => {
                    written.push(partition.to_string());
                }
                None => {}
            }
        }
        let problem = "producers have written to the source in the last few seconds";
        FailedPrecondition::of(Check::Producers, problem, written, "Stop them.")
    }

    fn transactions(&self) -> Option<FailedPrecondition> {
        let mut open = Vec::new();
        for id in &self.open_transactions {
            open.push(format!("\"{id}\""));
        }
        // Only the log shows a hanging transaction, or any transaction before Kafka 3.0.
        for (target, source) in &self.partitions {
            if source.last_stable < source.high_watermark {
                open.push(format!("{} from offset {}", target.partition(), source.last_stable));
            }
        }
        let remedy = "Wait until they end or time out.";
        FailedPrecondition::of(
            Check::Transactions,
            "transactions are open at the source",
            open,
            remedy,
        )
    }

    fn replicas(&self) -> Option<FailedPrecondition> {
        let mut unwritable = Vec::new();
        for (target, _) in &self.partitions {
            let partition = target.partition();
            if !target.has_replicas {
                let reason = "fewer in-sync replicas than min.insync.replicas";
                unwritable.push(format!("{partition} ({reason})"));
            } else if !target.has_space {
                unwritable.push(format!("{partition} (the leader's disk is full)"));
            }
        }
        let remedy = "Run `sapwood doctor` for details.";
        FailedPrecondition::of(
            Check::Replicas,
            "partitions cannot accept records",
            unwritable,
            remedy,
        )
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicName};

    use super::*;

    /// Returns two logs that end at offset 9, without clients.
    fn quiescent() -> Observation {
        let target = Progress {
            topic: TopicName::new("logs").expect("a valid name"),
            index: PartitionIndex(0),
            durable: Offset(9),
            end: Offset(9),
            recent_producer: None,
            has_replicas: true,
            has_space: true,
        };
        let source =
            SourceEnd { high_watermark: Offset(9), last_stable: Offset(9), is_replicated: true };
        Observation { partitions: vec![(target, source)], ..Observation::default() }
    }

    #[test]
    fn each_failed_precondition_prevents_the_switch_and_is_named() {
        type Change = fn(&mut Progress, &mut SourceEnd);
        let cases: [(Change, Check, &str); 8] = [
            (
                |target, _| target.durable = Offset(8),
                Check::Lag,
                "(offset 8 here, 9 at the source)",
            ),
            (|target, _| target.end = Offset(10), Check::Lag, "(offset 10 here, 9 at the source)"),
            (|_, source| source.is_replicated = false, Check::Lag, "has not replicated"),
            (|target, _| target.recent_producer = Some(ProducerId(7)), Check::Producers, "id 7"),
            (
                |target, _| target.recent_producer = Some(ProducerId::NONE),
                Check::Producers,
                "an id",
            ),
            (|_, source| source.last_stable = Offset(8), Check::Transactions, "from offset 8"),
            (|target, _| target.has_replicas = false, Check::Replicas, "min.insync.replicas"),
            (|target, _| target.has_space = false, Check::Replicas, "disk is full"),
        ];
        assert_eq!(quiescent().failed_preconditions(&quiescent()), []);
        for (change, check, text) in cases {
            let mut seen = quiescent();
            let (target, source) = &mut seen.partitions[0];
            change(target, source);
            let failed_preconditions = seen.failed_preconditions(&quiescent());
            assert_eq!(failed_preconditions.len(), 1, "{failed_preconditions:?}");
            assert_eq!(failed_preconditions[0].check, check);
            assert!(
                failed_preconditions[0].to_string().contains(text),
                "{}",
                failed_preconditions[0]
            );
        }
    }

    #[test]
    fn a_log_that_has_grown_since_the_earlier_observation_has_a_producer() {
        let mut earlier = quiescent();
        earlier.partitions[0].1.high_watermark = Offset(8);
        let checks = Vec::from_iter(
            quiescent().failed_preconditions(&earlier).iter().map(|found| found.check),
        );
        assert_eq!(checks, [Check::Producers]);
    }

    #[test]
    fn members_and_transactions_without_records_are_reported_together() {
        let members = Some(FailedPrecondition::new(Check::Members, "members", ""));
        let seen = Observation { members, open_transactions: vec!["t".into()], ..quiescent() };
        let checks =
            Vec::from_iter(seen.failed_preconditions(&quiescent()).iter().map(|found| found.check));
        assert_eq!(checks, [Check::Members, Check::Transactions]);
    }
}
