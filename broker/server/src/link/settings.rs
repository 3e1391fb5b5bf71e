//! The task that copies the source's metadata. It acts on one broker only. Two may overlap for a moment, which does no harm.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::security::SecurityCopier;
use super::topics::TopicCopier;
use crate::node::Broker;
use crate::node::links::LinkSource;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(10);

/// The pause after a round in which the topics could not be copied at all.
const RETRY: Duration = Duration::from_secs(2);

/// Runs until it is aborted.
pub(super) async fn run(broker: Arc<Broker>, source: Arc<LinkSource>) {
    let (mut topics, mut security) = (TopicCopier::default(), SecurityCopier::default());
    loop {
        let first = broker.image().brokers().active().map(|one| one.id).min();
        let copied = if first == Some(broker.node_id) {
            Box::pin(round(&broker, &source, &mut topics, &mut security)).await
        } else {
            (topics, security) = Default::default();
            Ok(Vec::new())
        };
        let pause = if copied.is_ok() && first.is_some() { INTERVAL } else { RETRY };
        source.set_problems("settings", copied.unwrap_or_else(|problem| vec![problem]));
        sleep(pause).await;
    }
}

/// Copies everything once. Returns the problems with single items, or the reason why nothing could be copied.
async fn round(
    broker: &Broker,
    source: &LinkSource,
    topics: &mut TopicCopier,
    security: &mut SecurityCopier,
) -> Result<Vec<String>, String> {
    let view = source.cluster.refresh(client::cluster::TopicSelection::All).await;
    let view = view.map_err(|error| format!("cannot read the source's metadata: {error}"))?;
    broker.check_source(source, &view)?;
    // ACLs come first, so that a new topic is protected from the start.
    let mut problems = Box::pin(security.copy(broker, source)).await;
    problems.extend(Box::pin(topics.copy(broker, source, &view)).await?);
    Ok(problems)
}
