//! The rules for outages, the health of partitions, the lag of groups and the [`HealthReport`]
//! about pipelines, which the commands, the web console and the metrics share.
//!
//! The rules are pure: a caller collects the facts from a [`Cluster`](crate::Cluster) or from a
//! broker's own metadata. Brokers measure the lag as a time, and
//! [`Backlog::trend`](protocol::extension::Backlog::trend) classifies it.

mod dismissal;
mod display;
mod dropouts;
mod groups;
mod lag;
mod limits;
mod outage;
mod pipelines;
mod problem;
mod queues;
mod refusals;
mod replicas;
mod report;
mod silence;
#[cfg(test)]
mod tests;
mod timing;

pub use self::dismissal::{DISMISSALS_KEY, retain_relevant_dismissals};
pub use self::lag::{lag, unread};
pub use self::outage::{
    BrokenLink, NodeFacts, Outage, UnavailableBroker, Voter, broker_name,
    no_broker_reaches_controller, quorum_advice,
};
pub use self::pipelines::{DismissalPlan, PipelineFacts};
pub use self::problem::{Problem, ProblemKind};
pub use self::replicas::{Condition, Replicas};
pub use self::report::{Finding, HealthReport, Severity};
pub use self::silence::SILENCE_REPORTED_MS_MAX;
pub use self::timing::is_steady;
