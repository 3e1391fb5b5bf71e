//! Changes to the state of linked topics: join, leave, switch, switch back and finish.

pub(super) mod fence;
mod groups;
pub(super) mod handover;
mod join;
mod members;
mod observe;
pub(super) mod scope;
mod switch;

use std::sync::Arc;

use engine::controller::{ApiError, FinishLink};
use engine::switch::Direction;
use protocol::ErrorCode;
use protocol::link::{LinkAction, LinkChange, LinkCheck};

use self::scope::Scope;
use crate::node::Broker;

/// Runs the checks of a change, and makes the change if all of them pass.
pub(super) async fn run(
    broker: &Arc<Broker>,
    change: LinkChange,
) -> Result<Vec<LinkCheck>, ApiError> {
    if change.fence && change.action != LinkAction::Switch {
        return Err(invalid(format!("only a switch can fence the source, not {}", change.action)));
    }
    let direction = match change.action {
        LinkAction::Finish => return finish(broker, change).await.map(|()| Vec::new()),
        LinkAction::Join => return Box::pin(join::join(Scope::new(broker, change)?)).await,
        LinkAction::Leave => return Box::pin(join::leave(Scope::new(broker, change)?)).await,
        LinkAction::Switch => Direction::Forward,
        LinkAction::SwitchBack => Direction::Back,
    };
    let scope = Scope::new(broker, change)?;
    if direction == Direction::Back && scope.moves_coordinators() {
        let checks = Box::pin(join::check_switch_back(&scope)).await?;
        if checks.iter().any(|check| !check.passed) {
            return Ok(checks);
        }
    }
    // The switch has its own task, so that it ends its hold even if the operator disconnects.
    let switched = tokio::spawn(switch::run(scope, direction)).await;
    switched.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
}

async fn finish(broker: &Broker, change: LinkChange) -> Result<(), ApiError> {
    let LinkChange { link, topics, dry_run, force, .. } = change;
    if !topics.is_empty() {
        return Err(invalid("a link is finished as a whole; do not name any topics".into()));
    }
    let finish = FinishLink { link: link.into(), force, validate_only: dry_run };
    broker.controller.submit(finish).await?
}

/// Returns a check that has passed unless there is a problem.
fn check(condition: &str, problem: Option<String>) -> LinkCheck {
    LinkCheck {
        check: condition.into(),
        passed: problem.is_none(),
        text: problem.unwrap_or_default(),
    }
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
