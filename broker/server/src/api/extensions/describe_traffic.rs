//! DescribeTraffic: returns the last hour of this broker's traffic, which its console keeps.

use super::prelude::*;

impl Handler for DescribeTraffic {
    const ITEMS_MAX: usize = Self::TOPICS_MAX;
    const ON_CONTROLLERS: bool = false;
    const NEEDS: &str = "Describe on Cluster; Describe on each Topic, to list it";

    /// The history includes the traffic of other users.
    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME)
    }

    async fn handle(mut self, from: RequestSender) -> Result<Vec<TrafficHistory>, ApiError> {
        let Some(console) = &from.handlers.console else { return Ok(Vec::new()) };
        self.topics.sort();
        self.topics.dedup();
        self.topics.retain(|topic| from.may_describe(ResourceType::Topic, topic));
        Ok(console.traffic(&self.topics))
    }
}
