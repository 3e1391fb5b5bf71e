//! The cause of an outage. One dead broker fails several checks, and an operator needs to see the broker first.

use protocol::ids::NodeId;

use super::survey::Survey;
use crate::output::shortened;

/// The brokers or controllers that explain the failed checks.
#[derive(Debug)]
pub(crate) struct Cause {
    pub(crate) detail: String,
    pub(crate) advice: String,
}

impl Cause {
    /// Returns the cause, if a broker is unavailable or no controller is active.
    pub(crate) fn of(survey: &Survey) -> Option<Self> {
        let unavailable = survey.unavailable();
        let named = unavailable.iter().map(|(id, address)| format!("{id} at {address}"));
        let named = shortened(named.collect()).join(", ");
        let brokers = match unavailable.len() {
            1 => format!("broker {named} is"),
            count => format!("{count} of {} brokers ({named}) are", survey.broker_count()),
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
            (false, false) if ids.iter().all(is_fenced) => {
                (format!("{brokers} down"), format!("start broker {}", joined(&ids, " and ")))
            }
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
        0 | 1 => format!("start broker {}", joined(&missing, " or ")),
        needed => format!("start at least {needed} of the brokers {}", joined(&missing, ", ")),
    }
}

fn joined(ids: &[NodeId], separator: &str) -> String {
    ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(separator)
}
