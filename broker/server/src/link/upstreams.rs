//! The connections that a broker has opened to the sources of links on behalf of its clients.
//!
//! Each one is charged to its client's tenant. Without room for another, an old one is closed. Its client does not notice, because its
//! next request opens a new one. The same happens when the source has no room.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use client::Address;
use client::connection::Connection;
use parking_lot::Mutex;

use crate::scheduling::{Account, Charge, Tenant};
use crate::telemetry::choices::Holding;

/// The memory of a connection, with its buffers and tasks.
const CONNECTION_BYTES: usize = 64 << 10;
/// The number of connections of all tenants together. The budget does not cover their file descriptors, here and at the source.
const CONNECTIONS_MAX: usize = 4_096;

/// The connections of all clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upstreams(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    entries: BTreeMap<u64, Entry>,
    /// Numbers the leases and their uses.
    clock: u64,
}

#[derive(Debug)]
struct Entry {
    /// `None` while it connects. A request in progress has a clone.
    connection: Option<Arc<Connection>>,
    used_at: u64,
    charge: Charge,
}

/// A client's claim to one connection, which closes when this is dropped.
#[derive(Debug)]
pub(crate) struct Lease {
    upstreams: Upstreams,
    id: u64,
}

impl Upstreams {
    /// Makes room for a connection. Returns `None` if the tenant would have to give one up, and all of its own are in use.
    pub(crate) fn lease(&self, account: &Account) -> Option<Lease> {
        let mut table = self.0.lock();
        if table.entries.len() >= CONNECTIONS_MAX
            || !account.can_spare(Holding::Sessions, CONNECTION_BYTES)
        {
            table.make_room(account)?;
        }
        table.clock += 1;
        let id = table.clock;
        let charge = account.charge(Holding::Sessions, CONNECTION_BYTES);
        table.entries.insert(id, Entry { connection: None, used_at: id, charge });
        Some(Lease { upstreams: self.clone(), id })
    }

    /// Drops a quarter of the open connections to a broker that accepts no more: idle ones first, and those of the largest holders before
    /// others. A request in progress still gets its response. Returns how many were open.
    pub(crate) fn shed(&self, address: &Address) -> usize {
        let mut table = self.0.lock();
        let mut open: Vec<_> =
            table.entries.iter().filter(|(_, it)| it.is_open_to(address)).collect();
        let counts = count_by_tenant(open.iter().map(|(_, entry)| *entry));
        open.sort_by_cached_key(|(_, entry)| {
            (!entry.is_idle(), Reverse(counts.get(entry.tenant()).copied()), entry.used_at)
        });
        let ids: Vec<u64> = open.iter().map(|(id, _)| **id).collect();
        for id in ids.iter().take(ids.len().div_ceil(4)) {
            table.entries.remove(id);
        }
        ids.len()
    }
}

impl Table {
    /// Drops the least recently used connection of the largest holder, or of this tenant if it cannot keep more. A request that uses
    /// the connection still gets its response. Every tenant may have one connection.
    fn make_room(&mut self, account: &Account) -> Option<()> {
        let counts = count_by_tenant(self.entries.values());
        let own = counts.get(account.tenant()).copied().unwrap_or(0);
        if own == 0 && self.entries.len() < CONNECTIONS_MAX {
            return Some(());
        }
        let may_grow = own == 0 || account.can_spare(Holding::Sessions, CONNECTION_BYTES);
        let largest = counts.into_iter().max_by_key(|(_, count)| *count);
        let other = largest.filter(|(_, count)| may_grow && *count > own).map(|(tenant, _)| tenant);
        let may_drop = |entry: &Entry| match other {
            Some(other) => entry.tenant() == other,
            None => entry.tenant() == account.tenant() && entry.is_idle(),
        };
        let candidates = self.entries.iter().filter(|(_, entry)| may_drop(entry));
        let id = *candidates.min_by_key(|(_, entry)| (!entry.is_idle(), entry.used_at))?.0;
        self.entries.remove(&id).map(drop)
    }
}

fn count_by_tenant<'a>(entries: impl Iterator<Item = &'a Entry>) -> BTreeMap<&'a Tenant, usize> {
    let mut counts = BTreeMap::<&Tenant, usize>::new();
    for entry in entries {
        *counts.entry(entry.tenant()).or_default() += 1;
    }
    counts
}

impl Entry {
    fn tenant(&self) -> &Tenant {
        self.charge.account().tenant()
    }

    fn is_open_to(&self, address: &Address) -> bool {
        self.connection.as_ref().is_some_and(|it| it.address() == address && it.ended().is_none())
    }

    fn is_idle(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| Arc::strong_count(connection) == 1)
    }
}

impl Lease {
    /// Stores the connection that was opened for it.
    pub(crate) fn fill(&self, connection: &Arc<Connection>) {
        if let Some(entry) = self.upstreams.0.lock().entries.get_mut(&self.id) {
            entry.connection = Some(Arc::clone(connection));
        }
    }

    /// Returns the connection, unless it is spent or has made room for another.
    pub(crate) fn connection(&self) -> Option<Arc<Connection>> {
        let Table { entries, clock } = &mut *self.upstreams.0.lock();
        let entry = entries.get_mut(&self.id)?;
        *clock += 1;
        entry.used_at = *clock;
        entry.connection.clone().filter(|connection| !connection.is_spent())
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.upstreams.0.lock().entries.remove(&self.id);
    }
}
