//! ListClients: returns the clients of this broker, with their activity, and those that cannot log in.

use super::prelude::*;

impl Handler for ListClients {
    const NEEDS: &str = "Describe on Cluster, to list the clients of other users; Describe on each Topic, to see its name";

    async fn handle(self, from: Sender) -> Result<Vec<ClientActivity>, ApiError> {
        let sees_all = from.may_describe(ResourceType::Cluster, CLUSTER_NAME);
        from.blocking(move |from| {
            let now = from.broker.platform.clock.instant();
            let is_visible = |other: &str| sees_all || *other == *from.client.principal;
            let may_name = |topic: &str| from.may_describe(ResourceType::Topic, topic);
            let mut clients = from.broker.access.clients.list(now, is_visible, may_name);
            let locked_out = from.broker.access.refusals.locked_out(now);
            clients.extend(locked_out.filter(|it| is_visible(&it.principal)));
            clients
        })
        .await
    }
}
