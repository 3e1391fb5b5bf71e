//! `kafka-topics --alter` and `--delete`.

use super::options::PARTITIONS;
use super::{create, partition, select};
use crate::kafka_scripts::lazy_admin::LazyAdmin;
use crate::kafka_scripts::{JavaException, Output, Parsed};

/// Adds partitions to topics.
pub(super) async fn alter(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let assignment = partition::assignment(parsed)?;
    create::configs(parsed)?;
    let count = parsed.number(PARTITIONS)?.unwrap_or(0);
    let topics = select::topics(parsed, client, output).await?;
    select::ensure_found(parsed, &topics)?;
    let view = client.admin.cluster().view();
    for topic in &topics {
        let current_count = view.topics.get(topic).map_or(0, |topic| topic.partitions.len());
        let new = assignment.get(current_count.min(assignment.len())..).unwrap_or_default();
        let new = (!assignment.is_empty()).then_some(new);
        client.admin.create_partitions_at(topic, count, new).await?;
    }
    Ok(())
}

/// Deletes topics.
pub(super) async fn delete(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let topics = select::topics(parsed, client, output).await?;
    select::ensure_found(parsed, &topics)?;
    if topics.is_empty() {
        return Ok(());
    }
    let each = client.admin.delete_topics(&topics).await?;
    each.into_iter().try_for_each(|(_, done)| done).map_err(JavaException::from)
}
