//! The task that copies the source's metadata, and reports the differences that remain. It acts on
//! one broker only.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::NOT_ENFORCED;
use protocol::link::LinkState;
use tokio::time::timeout;

use super::LinkManager;
use super::security::SecurityCopier;
use super::sources::LinkSource;
use super::survey::SourceMetadata;
use super::topics::{TopicCopier, running_copies};
use super::{compare, stop_topic};

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a round in which the topics could not be copied at all.
const RETRY: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(super) async fn run(manager: Arc<LinkManager>, source: Arc<LinkSource>) {
    let mut topics = TopicCopier::default();
    let mut security = SecurityCopier::default();
    loop {
        let first = manager.node.image().brokers().active().map(|one| one.id).min();
        let copied = if first == Some(manager.node.id) {
            Box::pin(round(&manager, &source, &mut topics, &mut security)).await
        } else {
            (topics, security) = Default::default();
            Ok(Vec::new())
        };
        let pause = if copied.is_ok() && first.is_some() { INTERVAL } else { RETRY };
        source.set_problems("settings", copied.unwrap_or_else(|problem| vec![problem]));
        drop(timeout(pause, source.wants_settings.notified()).await);
    }
}

/// Copies everything once, until the switch. Returns the problems that remain, or the reason why
/// the source could not be read.
async fn round(
    manager: &LinkManager,
    source: &LinkSource,
    topics: &mut TopicCopier,
    security: &mut SecurityCopier,
) -> Result<Vec<String>, String> {
    let link = source.spec.name.as_str();
    let mut problems = Vec::new();
    let state = || manager.node.image().links().state(link);
    let before = manager.node.image();
    let survey = SourceMetadata::take(manager, source).await?;
    // The link may have switched while the source was read.
    let is_current =
        before.links().topics_of(link).eq(manager.node.image().links().topics_of(link));
    if !state().is_copy() || !is_current {
        (*topics, *security) = Default::default();
    } else if survey.security.authorizer.why_unenforced(&manager.node.config()).is_some() {
        for (id, _) in running_copies(manager, source) {
            stop_topic(manager, source, id, NOT_ENFORCED).await;
        }
    } else {
        // ACLs come first, so that a new topic is protected from the start.
        problems = Box::pin(security.copy(manager, source, &survey.security)).await?;
        problems.extend(Box::pin(topics.copy(manager, source, &survey)).await?);
    }
    let mut failed_preconditions = survey.failed_preconditions(manager, source);
    if state() == LinkState::Switched {
        let late = Box::pin(compare::logs::late_records(manager, source, &survey.view)).await;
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
