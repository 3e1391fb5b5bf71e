//! UndeleteTopic: brings a topic back from the trash.

use engine::controller::RestoreTopic;

use super::prelude::*;

impl Handler for UndeleteTopic {
    const NEEDS: &str = "Alter on Cluster";

    async fn handle(self, from: RequestSender) -> Result<(), ApiError> {
        let id = TopicId(self.id);
        let mut allowed =
            from.permissions.require(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME);
        // The audit log names the topic too.
        if let Some(trashed) = from.broker.image().trash().get(id) {
            let name = &trashed.topic.name;
            let recorded = from.permissions.record(
                Operation::Alter,
                ResourceType::Topic,
                name,
                allowed.is_ok(),
            );
            allowed = allowed.and(recorded);
        }
        allowed.map_err(|denial| ApiError::new(denial.code(), denial.to_string()))?;
        let restore = RestoreTopic { id, name: self.name.clone(), at: from.broker.wall_time() };
        from.broker.node.controller.submit(restore).await??;
        tracing::info!(topic = self.name, %id, principal = %from.client.principal, "undeleted a topic");
        Ok(())
    }
}
