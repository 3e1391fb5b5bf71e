//! Changes to the state of a link: join, leave, switch, switch back and finish. [`engine::link`] has their rules.

pub(super) mod fence;
pub(super) mod groups;
pub(super) mod handover;
mod members;
pub(super) mod observe;
pub(super) mod scope;
mod switch;

use std::sync::Arc;
use std::time::Duration;

use engine::controller::{ApiError, ChangeLinkState, FinishLink, LinkVersion, linked_topics};
use engine::link::{Check, Command, Obstacle, Transition};
use engine::switch::Direction;
use protocol::link::{CoordinateSwitch, LinkAction, LinkChange, LinkCheck};
use protocol::{ErrorCode, Isolation};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::observe::ends;
use self::scope::{Scope, own_client, partitions_of};
use super::survey;
use crate::Broker;

/// The maximum time to wait until all brokers have seen a change.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(20);
const PROPAGATION_BACKOFF: Duration = Duration::from_millis(500);

/// Runs the checks of a change, and makes the change if all of them pass.
pub(crate) async fn run(
    broker: &Arc<Broker>,
    change: LinkChange,
) -> Result<Vec<LinkCheck>, ApiError> {
    if change.fence && change.action != LinkAction::Switch {
        return Err(invalid(format!("only a switch can fence the source, not {}", change.action)));
    }
    let direction = match change.action {
        LinkAction::Join | LinkAction::Leave | LinkAction::Finish => {
            return Box::pin(at_once(broker, change)).await;
        }
        LinkAction::Switch => Direction::Forward,
        LinkAction::SwitchBack => Direction::Back,
    };
    // The switch has its own task, so that it ends its hold even if the operator disconnects.
    let switched = tokio::spawn(switch::run(Scope::new(broker, change)?, direction)).await;
    switched.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
}

/// Runs a change that hands nothing over.
async fn at_once(broker: &Arc<Broker>, change: LinkChange) -> Result<Vec<LinkCheck>, ApiError> {
    let (link, image) = (change.link.as_str(), broker.image());
    let mut version = LinkVersion::of(link, &image)?;
    let transition = Transition::of(image.links().state(link), change.action).map_err(invalid)?;
    // A link whose source cannot be used can still be left or finished with --force.
    let (mut obstacles, scope) = match broker.link_source(link) {
        Ok(_) => {
            let mut scope = Scope::new(broker, change.clone())?;
            let obstacles = Box::pin(scope.compare()).await;
            version = scope.version.clone();
            (obstacles, Some(scope))
        }
        Err(refusal) => (vec![Obstacle::new(Check::Clusters, refusal.message, "")], None),
    };
    if transition.to.is_none() && transition.from.is_copy() {
        // The comparison has found the stopped copies already, unless the source does not respond.
        let stopped = survey::stopped(link, &broker.image()).filter(|it| !obstacles.contains(it));
        obstacles.extend(stopped);
        obstacles.extend(Box::pin(abandoned_copies(broker, link)).await);
    }
    let checks = Command::Change(change.action).judge(change.force, &obstacles);
    if change.dry_run || checks.iter().any(|check| !check.passed) {
        return Ok(checks);
    }
    match transition.to {
        Some(to) => broker.controller.submit(ChangeLinkState { link: version, to }).await??,
        None => broker.controller.submit(FinishLink { link: version }).await??,
    }
    let losses = Vec::from_iter(checks.iter().filter(|it| it.is_forced).map(|it| &it.text));
    info!(link, action = %change.action, ?losses, "changed the state of a link");
    if let Some(scope) = scope.filter(|_| transition.to.is_some()) {
        Box::pin(await_brokers(&scope)).await;
    }
    Ok(checks)
}

/// Returns what a link loses if it ends before the switch, as far as this cluster knows it without the source.
async fn abandoned_copies(broker: &Broker, link: &str) -> Vec<Obstacle> {
    const SWITCH: &str = "Switch the link first.";
    let (here, image) = (own_client(broker), broker.image());
    let partitions: Vec<_> =
        linked_topics(link, &image).flat_map(|it| partitions_of(it.0)).collect();
    let stable = ends(&here, &partitions, Isolation::ReadCommitted).await.unwrap_or_default();
    let copied = ends(&here, &partitions, Isolation::ReadUncommitted).await.unwrap_or_default();
    let later = partitions.iter().map(|of| match copied.get(of) {
        Some(end) => format!("{of} from offset {end}"),
        None => format!("{of} from the end of its copy"),
    });
    let open =
        stable.iter().filter(|(of, stable)| copied.get(*of).is_some_and(|end| end > *stable));
    let open = open.map(|(of, stable)| format!("{of} at offset {stable}"));
    let found = [
        Obstacle::of(
            Check::Switched,
            "later records and commits stay at the source",
            later,
            SWITCH,
        ),
        Obstacle::of(Check::Transactions, "open transactions will hang here", open, SWITCH),
    ];
    found.into_iter().flatten().collect()
}

/// Waits until every active broker has seen the change. One that has not seen a join rejects records with an error that is not retried.
async fn await_brokers(scope: &Scope) {
    let link = scope.change.link.as_str();
    let Ok(LinkVersion { topics, .. }) = LinkVersion::of(link, &scope.broker.image()) else {
        return;
    };
    let request = CoordinateSwitch::Report { topics, drains: false };
    let confirming = async {
        while scope.call_all(&request).await.is_err() {
            sleep(PROPAGATION_BACKOFF).await;
        }
    };
    if timeout(PROPAGATION_TIMEOUT, confirming).await.is_err() {
        warn!(link, "some brokers have not confirmed the new state of a link");
    }
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
