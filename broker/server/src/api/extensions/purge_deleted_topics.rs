//! PurgeDeletedTopics: erases all of the topics that are in the trash, or none if the user lacks
//! the permission for one.

use std::collections::BTreeSet;

use engine::controller::PurgeTopics;
use uuid::Uuid;

use super::prelude::*;

impl Handler for PurgeDeletedTopics {
    const NEEDS: &str = "Delete on each Topic, or Alter or Delete on Cluster";

    async fn handle(self, from: RequestSender) -> Result<Vec<Uuid>, ApiError> {
        let image = from.broker.image();
        let may_manage_trash = from.may_manage_trash();
        let mut topics = Vec::new();
        for id in BTreeSet::from_iter(self.ids).into_iter().map(TopicId) {
            let Some(trashed) = image.trash().get(id) else { continue };
            let name = &trashed.topic.name;
            let allowed = if may_manage_trash {
                from.permissions.record(Operation::Delete, ResourceType::Topic, name, true)
            } else {
                from.permissions.require(Operation::Delete, ResourceType::Topic, name)
            };
            allowed.map_err(|denial| ApiError::new(denial.code(), denial.to_string()))?;
            topics.push((id, trashed.deleted_at));
        }
        if topics.is_empty() {
            return Ok(Vec::new());
        }
        let purged = from.broker.node.controller.submit(PurgeTopics { topics }).await?;
        for topic in &purged {
            tracing::info!(topic = %topic.name, id = %topic.id, principal = %from.client.principal, "purged a deleted topic");
        }
        Ok(purged.iter().map(|topic| topic.id.0).collect())
    }
}
