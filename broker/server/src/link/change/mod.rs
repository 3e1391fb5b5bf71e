//! Changes to the state of a link: switch and finish. [`engine::link`] has their rules.

pub(super) mod context;
pub(super) mod fence;
pub(super) mod groups;
pub(super) mod observe;
mod offset_transfer;
mod switch;

use std::sync::Arc;

use engine::controller::{ApiError, FinishLink, LinkVersion, check_can_switch, linked_topics};
use engine::link::{Check, Command, FailedPrecondition};
use protocol::link::{LinkAction, LinkChange, LinkCheck};
use protocol::{ErrorCode, Isolation};
use tracing::info;

use self::context::{ChangeContext, own_client, partitions_of};
use self::observe::ends;
use super::source_metadata;
use crate::link::LinkManager;

/// Runs the checks of a change, and makes the change if all of them pass.
pub(crate) async fn run(
    manager: &Arc<LinkManager>,
    change: LinkChange,
) -> Result<Vec<LinkCheck>, ApiError> {
    match change.action {
        LinkAction::Switch => {
            let context = ChangeContext::new(manager, change)?;
            check_can_switch(&context.change.link, &manager.node.image())?;
            if context.change.fence {
                let checked = Box::pin(fence::check(&context.source, &context.names())).await;
                checked.map_err(|reason| ApiError::new(ErrorCode::InvalidRequest, reason))?;
            }
            // In its own task, a failed switch removes its fence even if the operator disconnects.
            let switched = tokio::spawn(switch::run(context)).await;
            switched
                .map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
        }
        LinkAction::Finish if change.fence => {
            Err(ApiError::new(ErrorCode::InvalidRequest, "only a switch can fence the source"))
        }
        LinkAction::Finish => Box::pin(finish(manager, change)).await,
    }
}

async fn finish(
    manager: &Arc<LinkManager>,
    change: LinkChange,
) -> Result<Vec<LinkCheck>, ApiError> {
    let link = change.link.as_str();
    let image = manager.node.image();
    let mut version = LinkVersion::of(link, &image)?;
    let mut failed_preconditions = match ChangeContext::new(manager, change.clone()) {
        Ok(mut context) => {
            let failed_preconditions = Box::pin(context.compare()).await;
            version = context.version;
            failed_preconditions
        }
        // A link whose source cannot be used can still be finished with --force.
        Err(refusal) => vec![FailedPrecondition::new(Check::Clusters, refusal.message, "")],
    };
    if image.links().state(link).is_copy() {
        // The comparison has found the stopped copies already, unless the source does not respond.
        let stopped = source_metadata::stopped(link, &manager.node.image())
            .filter(|precondition| !failed_preconditions.contains(precondition));
        failed_preconditions.extend(stopped);
        failed_preconditions.extend(Box::pin(abandoned_copies(manager, link)).await);
    }
    let checks = Command::Change(LinkAction::Finish).evaluate(change.force, &failed_preconditions);
    if change.dry_run || checks.iter().any(|check| !check.passed) {
        return Ok(checks);
    }
    manager.node.controller.submit(FinishLink { link: version }).await??;
    let losses =
        Vec::from_iter(checks.iter().filter(|check| check.is_forced).map(|check| &check.text));
    info!(link, ?losses, "finished a link");
    Ok(checks)
}

/// Returns what a link loses if it ends before the switch, as far as this cluster knows it without
/// the source.
async fn abandoned_copies(manager: &LinkManager, link: &str) -> Vec<FailedPrecondition> {
    const SWITCH: &str = "Switch the link first.";
    let target = own_client(manager);
    let image = manager.node.image();
    let partitions: Vec<_> =
        linked_topics(link, &image).flat_map(|linked| partitions_of(linked.0)).collect();
    let stable = ends(&target, &partitions, Isolation::ReadCommitted).await.unwrap_or_default();
    let copied = ends(&target, &partitions, Isolation::ReadUncommitted).await.unwrap_or_default();
    let later = partitions.iter().map(|topic_partition| match copied.get(topic_partition) {
        Some(end) => format!("{topic_partition} from offset {end}"),
        None => format!("{topic_partition} from the end of its copy"),
    });
    let open = stable.iter().filter(|(topic_partition, stable)| {
        copied.get(*topic_partition).is_some_and(|end| end > *stable)
    });
    let open =
        open.map(|(topic_partition, stable)| format!("{topic_partition} at offset {stable}"));
    let found = [
        FailedPrecondition::of(
            Check::Switched,
            "later records and commits stay at the source",
            later,
            SWITCH,
        ),
        FailedPrecondition::of(
            Check::Transactions,
            "open transactions will hang here",
            open,
            SWITCH,
        ),
    ];
    found.into_iter().flatten().collect()
}
