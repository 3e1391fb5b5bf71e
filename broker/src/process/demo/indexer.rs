//! The indexer: a group that pretends to need a few seconds for each batch of events.

use std::time::Duration;

use client::error::Error;

use super::context::DemoContext;

pub(super) const GROUP: &str = "demo-indexer";

/// The time between reading a batch and committing it. The lag stays at two to four times this.
const INDEXING_TIME: Duration = Duration::from_secs(4);

/// Reads the logs until the demo stops.
pub(super) async fn run(context: &DemoContext) -> Result<(), Error> {
    let mut consumer = context.reader(GROUP)?;
    loop {
        let batch = consumer.poll(Duration::from_secs(1)).await?;
        let indexing_time = if batch.is_empty() { Duration::ZERO } else { INDEXING_TIME };
        if !context.pause(indexing_time).await {
            return consumer.close().await;
        }
        // A rebalance refuses the commit. The next one makes up for it.
        if let Err(error) = consumer.commit().await {
            tracing::debug!(%error, "the demo's indexer cannot commit");
        }
    }
}
