//! UndeleteTopic: brings a topic back from the trash.

use engine::controller::RestoreTopic;

use super::prelude::*;

impl Handler for UndeleteTopic {
    needs!(Alter on Cluster);

    async fn handle(self, from: Sender) -> Result<(), ApiError> {
        let id = TopicId(self.id);
        let restore = RestoreTopic { id, name: self.name.clone(), at: from.broker.date() };
        from.broker.controller.submit(restore).await??;
        tracing::info!(topic = self.name, %id, principal = %from.client.principal, "undeleted a topic");
        Ok(())
    }
}
