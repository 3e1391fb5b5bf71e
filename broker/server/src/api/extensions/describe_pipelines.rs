//! DescribePipelines: returns this broker's facts for the health report about pipelines.

use client::health::retain_relevant_dismissals;

use super::prelude::*;

impl Handler for DescribePipelines {
    const NEEDS: &str = "Describe on Cluster, to list the clients of other users; Describe on each Group and each Topic, to list it";

    async fn handle(self, from: RequestSender) -> Result<Pipelines, ApiError> {
        from.blocking(move |from| {
            let mut pipelines = if self.topics.is_empty() {
                from.broker.describe_pipelines()
            } else {
                from.broker.describe_writes(&self.topics)
            };
            // Another broker gets all facts, as it does with QueryConsole. Its console restricts
            // them for each user.
            let cluster = ResourceType::Cluster;
            if !from.permissions.may_see(Operation::ClusterAction, cluster, CLUSTER_NAME) {
                let may_describe = |resource, name: &str| from.may_describe(resource, name);
                pipelines.restrict(&from.client.principal, may_describe);
                retain_relevant_dismissals(&mut pipelines);
            }
            pipelines
        })
        .await
    }
}
