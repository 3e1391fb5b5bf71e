//! ListClients: returns the clients of this broker, with their activity, and those that cannot log
//! in.

use std::collections::{BTreeMap, BTreeSet};

use super::prelude::*;
use crate::scheduling::{ANONYMOUS, MemoryPool, MemoryPools, Tenant};
use crate::telemetry::Choice;
use crate::telemetry::choices::MemoryCategory;

/// The memory usage, in bytes, from which a tenant is listed even without a known client.
const LISTED_BYTES_MIN: usize = 1 << 20;

impl Handler for ListClients {
    const NEEDS: &str = "Describe on Cluster, to list the clients of other users; Describe on each Topic, to see its name";

    async fn handle(self, from: RequestSender) -> Result<Vec<ClientActivity>, ApiError> {
        let sees_all = from.may_describe(ResourceType::Cluster, CLUSTER_NAME);
        from.blocking(move |from| {
            let now = from.broker.node.platform.clock.instant();
            let is_visible = |other: &str| sees_all || *other == *from.client.principal;
            let may_name = |topic: &str| from.may_describe(ResourceType::Topic, topic);
            let mut clients = from.broker.access.clients.list(now, is_visible, may_name);
            let holders = add_memory_usage(&mut clients, from.broker.memory_pools());
            clients.extend(holders.into_iter().filter(|holder| is_visible(&holder.principal)));
            let failed_logins = from.broker.access.refusals.failed_logins(now);
            clients.extend(failed_logins.filter(|login| is_visible(&login.principal)));
            clients
        })
        .await
    }
}

/// Adds the memory usage of their tenants to the clients. Returns a row for each other tenant that
/// holds much, such as one whose first request has not arrived completely.
fn add_memory_usage(
    clients: &mut [ClientActivity],
    memory_pools: &MemoryPools,
) -> Vec<ClientActivity> {
    let memory_pools = memory_pools.list();
    let by_tenant: BTreeMap<&Tenant, &MemoryPool> =
        memory_pools.iter().map(|pool| (pool.tenant(), pool)).collect();
    let mut listed = BTreeSet::new();
    for client in clients {
        let Ok(address) = client.address.parse() else { continue };
        let tenant = Tenant::of(Some(&client.principal.as_str().into()), address);
        let Some(memory_pool) = by_tenant.get(&tenant) else { continue };
        client.memory_usage = memory_usage(memory_pool);
        listed.insert(tenant);
    }
    let others = memory_pools.iter().filter(|pool| !listed.contains(pool.tenant()));
    others.filter(|pool| pool.total() >= LISTED_BYTES_MIN).map(holder).collect()
}

fn holder(memory_pool: &MemoryPool) -> ClientActivity {
    let (principal, address) = match memory_pool.tenant() {
        Tenant::Principal(principal) => (principal.to_string(), String::new()),
        Tenant::Address(address) => (ANONYMOUS.to_owned(), address.to_string()),
    };
    ClientActivity {
        principal,
        address,
        memory_usage: memory_usage(memory_pool),
        ..ClientActivity::default()
    }
}

fn memory_usage(memory_pool: &MemoryPool) -> Vec<(String, i64)> {
    let held = MemoryCategory::ALL
        .iter()
        .map(|category| (category.text().to_owned(), memory_pool.held(*category) as i64));
    held.filter(|(_, bytes)| *bytes > 0).collect()
}
