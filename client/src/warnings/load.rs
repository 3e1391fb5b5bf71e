//! The rule for brokers with too many partitions.

use super::Warning;

/// The number of replicas to plan for on one broker. It is the most that has been measured
/// (docs/operating/capacity.md).
pub const REPLICAS_PER_BROKER: usize = 50_000;
/// The number of replicas above which the rule warns.
const REPLICAS_MAX: usize = 2 * REPLICAS_PER_BROKER;

/// The replicas on one broker.
#[derive(Clone, Debug)]
pub struct Load {
    /// The broker, such as `broker 2`.
    pub owner: String,
    /// The number of replicas, both leaders and followers.
    pub replicas: usize,
}

impl Load {
    /// Warns if the broker has far more replicas than it should.
    pub fn warning(&self) -> Option<Warning> {
        let Self { owner, replicas } = self;
        (*replicas > REPLICAS_MAX).then(|| {
            Warning::new(
                format!("partitions of {owner}"),
                format!(
                    "{replicas} replicas are far more than the recommended {REPLICAS_PER_BROKER} per broker: restarts, failovers and syncs slow down"
                ),
                "use fewer partitions, delete unused topics, or add brokers and run `sapwood cluster balance`",
            )
        })
    }
}
