//! A permit: allows one connection to be open. Permits are counted across all listeners.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::telemetry::choices::RefuseReason;

/// The limits on the number of connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionLimits {
    /// `max.connections`.
    pub(crate) total: usize,
    /// `max.connections.per.ip`, or the override for the address in question.
    pub(crate) per_ip: usize,
    /// The number of file descriptors available for connections, excluding those reserved for the logs.
    pub(crate) descriptors: usize,
    /// The number of connections that the memory allows: see [`slots_in_memory`].
    pub(crate) memory: usize,
}

/// The memory that a connection can hold without a charge: its allowances, its small buffer, and the buffers of TLS.
const CONNECTION_BYTES: usize = 192 << 10;

/// Returns the number of connections that fit into this much memory. An operator who sets `max.connections` overrides that.
pub(crate) fn slots_in_memory(memory_bytes: usize, max_connections: usize) -> usize {
    let is_set = max_connections < i32::MAX as usize;
    if is_set { usize::MAX } else { memory_bytes / CONNECTION_BYTES }
}

/// The open connections.
pub(crate) struct ConnectionCounts {
    /// Returns the current limits, which can be changed while the broker runs.
    limits: Box<dyn Fn(IpAddr) -> ConnectionLimits + Send + Sync>,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_ip: BTreeMap<IpAddr, usize>,
}

impl ConnectionCounts {
    pub(crate) fn new(
        limits: impl Fn(IpAddr) -> ConnectionLimits + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self { limits: Box::new(limits), counts: Mutex::default() })
    }

    /// Admits a connection from `ip`, or returns the limit that it would exceed.
    pub(super) fn enter(self: &Arc<Self>, ip: IpAddr) -> Result<ConnectionPermit, RefuseReason> {
        self.enter_within((self.limits)(ip), ip)
    }

    /// Like [`Self::enter`], but with an eighth more slots, which the clients of other listeners cannot take.
    pub(super) fn enter_inter_broker(
        self: &Arc<Self>,
        ip: IpAddr,
    ) -> Result<ConnectionPermit, RefuseReason> {
        let limits = (self.limits)(ip);
        let [total, memory] =
            [limits.total, limits.memory].map(|it| it.saturating_add(it.div_ceil(8)));
        self.enter_within(ConnectionLimits { total, memory, ..limits }, ip)
    }

    fn enter_within(
        self: &Arc<Self>,
        limits: ConnectionLimits,
        ip: IpAddr,
    ) -> Result<ConnectionPermit, RefuseReason> {
        let mut counts = self.counts.lock();
        if counts.total >= limits.total.min(limits.memory) {
            return Err(RefuseReason::Total);
        }
        // The last slots are for the addresses that have few.
        let is_large = |held: &usize| *held >= limits.memory - counts.total;
        if is_scarce(counts.total, limits.memory) && counts.by_ip.get(&ip).is_some_and(is_large) {
            return Err(RefuseReason::Address);
        }
        let from_ip = counts.by_ip.entry(ip).or_default();
        if *from_ip >= limits.per_ip {
            return Err(RefuseReason::Address);
        }
        *from_ip += 1;
        counts.total += 1;
        Ok(ConnectionPermit { counts: Arc::clone(self), ip })
    }
}

/// Held by a connection for as long as it is open.
pub(crate) struct ConnectionPermit {
    counts: Arc<ConnectionCounts>,
    ip: IpAddr,
}

impl ConnectionPermit {
    /// Returns whether connection slots are scarce, in total or for the same address.
    pub(super) fn is_contended(&self) -> bool {
        let limits = (self.counts.limits)(self.ip);
        let counts = self.counts.counts.lock();
        let from_ip = counts.by_ip.get(&self.ip).copied().unwrap_or_default();
        is_scarce(counts.total, limits.total.min(limits.descriptors).min(limits.memory))
            || is_scarce(from_ip, limits.per_ip)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.counts.lock();
        counts.total -= 1;
        if let Some(from_ip) = counts.by_ip.get_mut(&self.ip) {
            *from_ip -= 1;
            if *from_ip == 0 {
                counts.by_ip.remove(&self.ip);
            }
        }
    }
}

/// Returns whether less than an eighth of `limit` is left.
fn is_scarce(used: usize, limit: usize) -> bool {
    used > limit - limit / 8 || used >= limit
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const HOME: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn counts(total: usize, per_ip: usize) -> Arc<ConnectionCounts> {
        ConnectionCounts::new(move |_| ConnectionLimits {
            total,
            per_ip,
            descriptors: 1000,
            memory: 80,
        })
    }

    #[test]
    fn memory_limits_the_connections_and_one_address_cannot_take_the_last() {
        let counts = counts(usize::MAX, usize::MAX);
        let first = Vec::from_iter(std::iter::from_fn(|| counts.enter(HOME).ok()));
        assert_eq!(first.len(), 71);
        let others = (0..20).filter_map(|it| counts.enter(Ipv4Addr::new(10, 0, 0, it).into()).ok());
        let others: Vec<_> = others.collect();
        assert_eq!(others.len(), 9);
        assert!(others[0].is_contended());
    }

    #[test]
    fn two_gigabytes_have_slots_for_eight_thousand_connections() {
        assert!(!is_scarce(8_000, slots_in_memory(1_900_000_000, i32::MAX as usize)));
        assert_eq!(slots_in_memory(1 << 20, 50_000), usize::MAX);
    }

    #[test]
    fn a_dropped_permit_frees_its_slot() {
        let counts = counts(2, 1);
        let first = counts.enter(HOME).ok();
        assert_eq!(counts.enter(HOME).err(), Some(RefuseReason::Address));
        let other = counts.enter(Ipv4Addr::new(10, 0, 0, 1).into()).ok();
        let third = Ipv4Addr::new(10, 0, 0, 2).into();
        assert_eq!(counts.enter(third).err(), Some(RefuseReason::Total));
        drop((first, other));
        assert!(counts.enter(HOME).is_ok());
    }

    #[test]
    fn slots_run_out_when_less_than_an_eighth_is_left() {
        let counts = counts(16, usize::MAX);
        let permits: Vec<_> = (0..14).map(|_| counts.enter(HOME).expect("a free slot")).collect();
        assert!(!permits[0].is_contended());
        let _one_more = counts.enter(HOME).expect("a free slot");
        assert!(permits[0].is_contended());
    }
}
