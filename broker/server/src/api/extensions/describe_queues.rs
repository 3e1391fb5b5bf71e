//! DescribeQueues: returns the unfinished records of a share group, in the topics that the user may
//! describe.

use super::prelude::*;

impl Handler for DescribeQueues {
    needs!(Describe on Group(group));

    async fn handle(self, from: RequestSender) -> Result<Vec<Queue>, ApiError> {
        let queues =
            from.broker.queues().describe(Some(&self.group)).into_iter().map(|(_, queue)| queue);
        Ok(queues.filter(|queue| from.may_describe(ResourceType::Topic, &queue.topic)).collect())
    }
}
