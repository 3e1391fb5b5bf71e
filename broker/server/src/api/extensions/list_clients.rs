//! ListClients: returns the clients of this broker, with their activity, and those that cannot log in.

use std::collections::BTreeMap;

use super::prelude::*;
use crate::scheduling::{Account, Accounts, Tenant};
use crate::telemetry::Choice;
use crate::telemetry::choices::Holding;

impl Handler for ListClients {
    const NEEDS: &str = "Describe on Cluster, to list the clients of other users; Describe on each Topic, to see its name";

    async fn handle(self, from: Sender) -> Result<Vec<ClientActivity>, ApiError> {
        let sees_all = from.may_describe(ResourceType::Cluster, CLUSTER_NAME);
        from.blocking(move |from| {
            let now = from.broker.platform.clock.instant();
            let is_visible = |other: &str| sees_all || *other == *from.client.principal;
            let may_name = |topic: &str| from.may_describe(ResourceType::Topic, topic);
            let mut clients = from.broker.access.clients.list(now, is_visible, may_name);
            add_holdings(&mut clients, from.broker.accounts());
            let locked_out = from.broker.access.refusals.locked_out(now);
            clients.extend(locked_out.filter(|it| is_visible(&it.principal)));
            clients
        })
        .await
    }
}

fn add_holdings(clients: &mut [ClientActivity], accounts: &Accounts) {
    let accounts = accounts.list();
    let by_tenant: BTreeMap<&Tenant, &Account> =
        accounts.iter().map(|it| (it.tenant(), it)).collect();
    for client in clients {
        let Ok(address) = client.address.parse() else { continue };
        let tenant = Tenant::of(Some(&client.principal.as_str().into()), address);
        let Some(account) = by_tenant.get(&tenant) else { continue };
        let held = Holding::ALL.iter().map(|it| (it.text().to_owned(), account.held(*it) as i64));
        client.holdings = held.filter(|(_, bytes)| *bytes > 0).collect();
    }
}
