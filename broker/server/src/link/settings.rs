//! The task that copies the source's metadata, and reports the differences that remain. It acts on
//! one broker only.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::NOT_ENFORCED;
use protocol::link::LinkState;
use tokio::time::timeout;

use super::security::SecurityCopier;
use super::sources::LinkSource;
use super::survey::SourceMetadata;
use super::topics::{TopicCopier, running_copies};
use super::{compare, stop_topic};
use crate::Broker;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a round in which the topics could not be copied at all.
const RETRY: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(super) async fn run(broker: Arc<Broker>, source: Arc<LinkSource>) {
    let mut topics = TopicCopier::default();
    let mut security = SecurityCopier::default();
    loop {
        let first = broker.image().brokers().active().map(|one| one.id).min();
        let copied = if first == Some(broker.node.id) {
            Box::pin(round(&broker, &source, &mut topics, &mut security)).await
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
    broker: &Broker,
    source: &LinkSource,
    topics: &mut TopicCopier,
    security: &mut SecurityCopier,
) -> Result<Vec<String>, String> {
    let link = source.spec.name.as_str();
    let mut problems = Vec::new();
    let state = || broker.image().links().state(link);
    let before = broker.image();
    let survey = SourceMetadata::take(broker, source).await?;
    // The link may have switched while the source was read.
    let is_current = before.links().topics_of(link).eq(broker.image().links().topics_of(link));
    if !state().is_copy() || !is_current {
        (*topics, *security) = Default::default();
    } else if survey.security.authorizer.why_unenforced(&broker.config()).is_some() {
        for (id, _) in running_copies(broker, source) {
            stop_topic(broker, source, id, NOT_ENFORCED).await;
        }
    } else {
        // ACLs come first, so that a new topic is protected from the start.
        problems = Box::pin(security.copy(broker, source, &survey.security)).await?;
        problems.extend(Box::pin(topics.copy(broker, source, &survey)).await?);
    }
    let mut failed_preconditions = survey.failed_preconditions(broker, source);
    if state() == LinkState::Switched {
        let late = Box::pin(compare::logs::late_records(broker, source, &survey.view)).await;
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
