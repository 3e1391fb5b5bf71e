//! ListDeletedTopics: returns the topics in the trash that the user may purge.

use super::prelude::*;

impl Handler for ListDeletedTopics {
    const NEEDS: &str = "Delete on each Topic, or Alter or Delete on Cluster, to list it";

    async fn handle(self, from: RequestSender) -> Result<Vec<DeletedTopic>, ApiError> {
        let mut topics = from.broker.partitions.deleted_topics();
        if !from.may_manage_trash() {
            topics.retain(|topic| from.may_delete(&topic.name));
        }
        Ok(topics)
    }
}
