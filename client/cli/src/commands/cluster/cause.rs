//! The cause of an outage. One dead broker fails several checks, and an operator needs to see the broker first.

use client::cluster::Partition;
use protocol::ids::NodeId;

use super::survey::Survey;
use crate::output::shortened;

/// A broker that is starting or behind a broken network looks like one that is down.
const IF_RUNNING: &str = "if it is running, check its log and the network";
const IF_LOST: &str = "if the disks are lost for good, see `sapwood server recover-quorum --help`";

/// The fault that explains the failed checks.
#[derive(Debug)]
pub(crate) struct Cause {
    pub(crate) detail: String,
    pub(crate) advice: String,
}

impl Cause {
    /// Returns the cause, if there is one.
    pub(crate) fn of(survey: &Survey) -> Option<Self> {
        Self::certificate(survey)
            .or_else(|| Self::outage(survey))
            .or_else(|| Self::lost_replicas(survey))
    }

    /// Finds a broker that is running, but fails the TLS handshake.
    fn certificate(survey: &Survey) -> Option<Self> {
        let (id, why) = survey.unreachable.iter().find(|(_, why)| why.is_about_certificate)?;
        let detail = format!("broker {id} is running, but TLS fails ({})", why.detail);
        Some(Self { detail, advice: why.advice.clone()? })
    }

    /// Finds partitions that wait for an unclean election: all their replicas are online, but none is eligible to lead.
    fn lost_replicas(survey: &Survey) -> Option<Self> {
        let is_lost = |one: &Partition| {
            one.leader.is_none() && one.in_sync.is_empty() && one.offline.is_empty()
        };
        let topics =
            survey.view.topics.values().filter(|topic| topic.partitions.iter().any(is_lost));
        let names = shortened(topics.map(|topic| topic.name.to_string()).collect());
        let first = names.first()?;
        Some(Self {
            detail: format!(
                "partitions of {} have no replica that is known to have every acknowledged record",
                names.join(", ")
            ),
            advice: format!(
                "if the lost disk cannot be brought back, accept the loss with `sapwood topic elect --unclean {first}`"
            ),
        })
    }

    /// Finds brokers that are unavailable, or the lack of an active controller.
    fn outage(survey: &Survey) -> Option<Self> {
        let unavailable = survey.unavailable();
        let named = unavailable.iter().map(|(id, address)| format!("{id} at {address}"));
        let named = shortened(named.collect()).join(", ");
        let brokers = match unavailable.len() {
            1 => format!("broker {named} is"),
            count => format!("{count} of {} brokers ({named}) are", survey.broker_count),
        };
        let ids: Vec<NodeId> = unavailable.into_keys().collect();
        let is_fenced = |id: &NodeId| survey.fenced.iter().flatten().any(|one| one.id == *id);
        let (detail, advice) = match (ids.is_empty(), survey.lacks_controller()) {
            (true, false) => return None,
            (true, true) => {
                ("there is no active controller".to_owned(), restore_quorum(survey, &ids))
            }
            (false, true) => (
                format!("{brokers} down and there is no active controller"),
                restore_quorum(survey, &ids),
            ),
            (false, false) if ids.iter().all(is_fenced) => (
                format!("{brokers} down"),
                format!("start broker {}; {IF_RUNNING}", joined(&ids, " and ")),
            ),
            (false, false) => (
                format!("{brokers} down or unreachable from this machine"),
                format!("start broker {}, or check advertised.listeners", joined(&ids, " and ")),
            ),
        };
        Some(Self { detail, advice })
    }
}

/// Names the nodes that would restore the majority of the voters.
fn restore_quorum(survey: &Survey, down: &[NodeId]) -> String {
    let voters = &survey.voters;
    let missing: Vec<NodeId> = down.iter().copied().filter(|id| voters.contains(id)).collect();
    match (voters.len() / 2 + 1).saturating_sub(voters.len() - missing.len()) {
        _ if missing.is_empty() => {
            "check that a majority of the controllers is running and can reach each other"
                .to_owned()
        }
        0 | 1 => format!("start broker {}; {IF_RUNNING}; {IF_LOST}", joined(&missing, " or ")),
        needed => {
            format!("start at least {needed} of the brokers {}; {IF_LOST}", joined(&missing, ", "))
        }
    }
}

fn joined(ids: &[NodeId], separator: &str) -> String {
    ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(separator)
}
