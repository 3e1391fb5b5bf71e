//! PredictTrim: returns the space that a deletion of records would free on this broker.

use super::prelude::*;

impl Handler for PredictTrim {
    const NEEDS: &str = "Delete on each Topic, to list it";

    async fn handle(mut self, from: RequestSender) -> Result<Vec<TrimEffect>, ApiError> {
        from.blocking(move |from| {
            let image = from.broker.image();
            self.partitions.retain(|partition| {
                let topic = image.topics().by_id(TopicId(partition.topic_id));
                topic.is_some_and(|topic| from.may_delete(&topic.name))
            });
            from.broker.partitions.predict_trims(&self.partitions)
        })
        .await
    }
}
