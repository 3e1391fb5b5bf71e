//! The rules for the health of partitions and the lag of groups, which the commands and the web console share.
//!
//! The rules are pure: a caller collects the facts from a [`Cluster`](crate::Cluster) or from a broker's own metadata. Brokers measure
//! the lag as a time, and [`Backlog::pace`](protocol::extension::Backlog::pace) judges it.

mod lag;
mod replicas;
mod verdict;

pub use self::lag::{lag, unread};
pub use self::replicas::{Condition, Replicas};
pub use self::verdict::{Finding, Severity, Verdict};
