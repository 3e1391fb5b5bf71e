//! The task that copies the source's metadata, and reports the differences that remain. It acts on
//! one broker only.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::NOT_ENFORCED;
use protocol::link::LinkState;
use tokio::time::timeout;

use super::LinkManager;
use super::security::SecurityCopier;
use super::source_metadata::SourceMetadata;
use super::sources::LinkSource;
use super::topics::{TopicCopier, running_copies};
use super::{compare, stop_topic};

/// The pause between two syncs.
const INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a sync in which the topics could not be copied at all.
const RETRY: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(super) async fn run(manager: Arc<LinkManager>, source: Arc<LinkSource>) {
    let mut topics = TopicCopier::default();
    let mut security = SecurityCopier::default();
    loop {
        let first = manager.node.image().brokers().active().map(|one| one.id).min();
        let copied = if first == Some(manager.node.id) {
            Box::pin(sync_once(&manager, &source, &mut topics, &mut security)).await
        } else {
            topics = TopicCopier::default();
            security = SecurityCopier::default();
            Ok(Vec::new())
        };
        let pause = if copied.is_ok() && first.is_some() { INTERVAL } else { RETRY };
        source.set_problems("settings", copied.unwrap_or_else(|problem| vec![problem]));
        drop(timeout(pause, source.wants_settings.notified()).await);
    }
}

/// Copies everything once, until the switch. Returns the problems that remain, or the reason why
/// the source could not be read.
async fn sync_once(
    manager: &LinkManager,
    source: &LinkSource,
    topics: &mut TopicCopier,
    security: &mut SecurityCopier,
) -> Result<Vec<String>, String> {
    let link = source.spec.name.as_str();
    let mut problems = Vec::new();
    let state = || manager.node.image().links().state(link);
    let before = manager.node.image();
    let metadata = SourceMetadata::read(manager, source).await?;
    // The link may have switched while the source was read.
    let is_current =
        before.links().topics_of(link).eq(manager.node.image().links().topics_of(link));
    if !state().is_copy() || !is_current {
        *topics = TopicCopier::default();
        *security = SecurityCopier::default();
    } else if metadata.security.authorizer.why_unenforced(&manager.node.config()).is_some() {
        for (id, _) in running_copies(manager, source) {
            stop_topic(manager, source, id, NOT_ENFORCED).await;
        }
    } else {
        // ACLs come first, so that a new topic is protected from the start.
        problems = Box::pin(security.copy(manager, source, &metadata.security)).await?;
        problems.extend(Box::pin(topics.copy(manager, source, &metadata)).await?);
    }
    let mut failed_preconditions = metadata.failed_preconditions(manager, source);
    if state() == LinkState::Switched {
        let late = Box::pin(compare::logs::late_records(manager, source, &metadata.view)).await;
        failed_preconditions
            .extend(late.map_err(|error| format!("cannot compare the logs: {error}"))?);
    }
    problems.extend(
        failed_preconditions
            .iter()
            .filter_map(|failed_precondition| failed_precondition.as_problem(state())),
    );
    Ok(problems)
}
