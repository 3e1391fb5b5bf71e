//! Changes to the state of linked topics.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::link::{LinkAction, LinkChange, LinkCheck};

use crate::controller::{FinishLink, Refusal};
use crate::node::Broker;

/// Runs the checks of a change, and makes the change if all of them pass.
pub(super) async fn run(
    broker: &Arc<Broker>,
    change: LinkChange,
) -> Result<Vec<LinkCheck>, Refusal> {
    let LinkChange { link, action, topics, dry_run, force, .. } = change;
    if action != LinkAction::Finish {
        let message = format!("this broker cannot {action} a link");
        return Err(Refusal::new(ErrorCode::UnsupportedVersion, message));
    }
    if !topics.is_empty() {
        let message = "a link is finished as a whole; do not name any topics";
        return Err(Refusal::new(ErrorCode::InvalidRequest, message));
    }
    let finish = FinishLink { link: link.into(), force, validate_only: dry_run };
    broker.controller.submit(finish).await??;
    Ok(Vec::new())
}
