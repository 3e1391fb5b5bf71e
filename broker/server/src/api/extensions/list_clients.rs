//! ListClients: returns the clients of this broker, with their activity.

use super::prelude::*;

impl Handler for ListClients {
    const NEEDS: &str = "Describe on Cluster, to list the clients of other users; Describe on each Topic, to see its name";

    async fn handle(self, from: Sender) -> Result<Vec<ClientActivity>, ApiError> {
        let sees_all = from.may_describe(ResourceType::Cluster, CLUSTER_NAME);
        from.blocking(move |from| {
            from.broker.access.clients.list(
                from.broker.platform.clock.instant(),
                |other| sees_all || *other == *from.client.principal,
                |topic: &str| from.may_describe(ResourceType::Topic, topic),
            )
        })
        .await
    }
}
