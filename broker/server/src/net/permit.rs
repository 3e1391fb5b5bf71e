//! A permit: allows one connection to be open. Permits are counted across all listeners.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::extension::Limit;

use super::admin_reserve::{AdminReserve, RESERVE_PER_IP_MAX, ReservedSlot};
use crate::scheduling::Tenant;
use crate::scheduling::limit_refusals::Usage;

/// The memory of a slot: the bytes that a connection with a small allowance can hold without a
/// reservation, including its socket in the kernel.
const SLOT_BYTES: usize = 40 << 10;

/// The slots of a connection with TLS, which can fill the buffers of its session.
pub(super) const TLS_SLOTS: usize = 3;

/// The memory that a connection with a full allowance can hold without a reservation.
const FULL_ALLOWANCE_BYTES: usize = 192 << 10;

/// The file descriptors that every broker needs, for its listeners, its journal and its runtime.
const OWN_DESCRIPTORS: usize = 32;

/// The share of a limit from which the operator is warned, in percent.
const WARNING_PERCENT: usize = 80;

/// The limits on the number of connections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionLimits {
    /// `max.connections`.
    pub(crate) total: usize,
    /// `max.connections.per.ip`, or the override for the address in question.
    pub(crate) per_ip: usize,
    /// The process's limit on open files.
    pub(crate) files: usize,
    /// The memory of the machine or container, in bytes.
    pub(crate) memory_bytes: usize,
}

impl ConnectionLimits {
    /// Returns the number of slots that fit into the memory. An operator who sets
    /// `max.connections` overrides that.
    fn slots(&self) -> usize {
        let is_set = self.total < i32::MAX as usize;
        if is_set { usize::MAX } else { self.memory_bytes / SLOT_BYTES }
    }

    /// Returns the number of connections that leaves file descriptors for the reserve, the logs
    /// and the HTTP ports.
    fn descriptors(&self) -> usize {
        (self.files - self.files / 16).saturating_sub(RESERVE_PER_IP_MAX + OWN_DESCRIPTORS)
    }

    /// Returns the number of full allowances, which take an eighth of the memory.
    fn full_allowances(&self) -> usize {
        self.memory_bytes / 8 / FULL_ALLOWANCE_BYTES
    }
}

/// The open connections.
pub(crate) struct ConnectionCounts {
    /// Returns the current limits, which can be changed while the broker runs.
    limits: Box<dyn Fn(IpAddr) -> ConnectionLimits + Send + Sync>,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    ordinary: ByAddress,
    reserve: AdminReserve,
    /// The slots of the ordinary connections.
    slots: usize,
    full_allowances: usize,
}

#[derive(Debug, Default)]
struct ByAddress {
    total: usize,
    by_ip: BTreeMap<IpAddr, usize>,
}

/// Held by a connection for as long as it is open.
pub(crate) struct ConnectionPermit {
    counts: Arc<ConnectionCounts>,
    ip: IpAddr,
    /// The slots that it takes; 0 in the reserve.
    slots: usize,
    reserved_slot: Option<Arc<ReservedSlot>>,
    has_full_allowance: bool,
}

impl ConnectionCounts {
    pub(crate) fn new(
        limits: impl Fn(IpAddr) -> ConnectionLimits + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self { limits: Box::new(limits), counts: Mutex::default() })
    }

    /// Admits a connection that takes this many slots, or returns the limit that it would exceed.
    /// The inter-broker listener has an eighth more, which the clients of other listeners cannot
    /// take.
    pub(super) fn enter(
        self: &Arc<Self>,
        ip: IpAddr,
        slots: usize,
        is_inter_broker: bool,
    ) -> Result<ConnectionPermit, Usage> {
        assert!(slots > 0, "only the reserve takes no slots");
        let limits = (self.limits)(ip);
        let raised = |max: usize| {
            if is_inter_broker { max.saturating_add(max.div_ceil(8)) } else { max }
        };
        let slots_max = raised(limits.slots());
        let mut counts = self.counts.lock();
        let from_ip = counts.ordinary.of(ip);
        // The last slots are for the addresses that have few.
        let lacks_slots = counts.slots + slots > slots_max
            || (is_scarce(counts.slots, slots_max) && from_ip * slots >= slots_max - counts.slots);
        if lacks_slots || counts.ordinary.total >= raised(limits.total) {
            let mut usage = counts.of_total(&limits, ip);
            usage.max = usage.max.min(usage.used);
            return Err(usage);
        }
        // One address cannot take the last descriptors either.
        let kept = if from_ip > limits.descriptors() / 2 { limits.descriptors() / 64 } else { 0 };
        if counts.ordinary.total + kept >= limits.descriptors() && !is_inter_broker {
            return Err(counts.of_descriptors(&limits, ip));
        }
        if from_ip >= limits.per_ip {
            return Err(counts.of_address(&limits, ip));
        }
        let has_full_allowance = counts.full_allowances < limits.full_allowances();
        counts.ordinary.add(ip);
        counts.slots += slots;
        counts.full_allowances += usize::from(has_full_allowance);
        let counts = Arc::clone(self);
        Ok(ConnectionPermit { counts, ip, slots, reserved_slot: None, has_full_allowance })
    }

    /// Admits a connection to the reserve.
    pub(super) fn enter_reserve(self: &Arc<Self>, ip: IpAddr) -> ConnectionPermit {
        let reserved_slot = Some(self.counts.lock().reserve.add(ip));
        let counts = Arc::clone(self);
        ConnectionPermit { counts, ip, slots: 0, reserved_slot, has_full_allowance: false }
    }

    /// Returns the limits that are nearly reached, each with the address that has the most
    /// connections.
    pub(crate) fn near_limit(&self) -> Vec<Usage> {
        let counts = self.counts.lock();
        let largest = counts.ordinary.by_ip.iter().max_by_key(|(_, count)| **count);
        let Some((&ip, _)) = largest else { return Vec::new() };
        let limits = (self.limits)(ip);
        let mut near = vec![
            counts.of_total(&limits, ip),
            counts.of_descriptors(&limits, ip),
            counts.of_address(&limits, ip),
        ];
        near.retain(|usage| usage.reaches(WARNING_PERCENT));
        near
    }
}

impl fmt::Debug for ConnectionCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionCounts").finish_non_exhaustive()
    }
}

impl Counts {
    fn of_total(&self, limits: &ConnectionLimits, ip: IpAddr) -> Usage {
        let used = self.ordinary.total;
        // Further connections are assumed to take as many slots as the present ones.
        let in_memory = limits.slots().saturating_mul(used.max(1)) / self.slots.max(1);
        let max = limits.total.min(in_memory);
        Usage { limit: Limit::Connections, tenant: Tenant::Address(ip), used, max, setting: max }
    }

    fn of_descriptors(&self, limits: &ConnectionLimits, ip: IpAddr) -> Usage {
        Usage {
            limit: Limit::FileDescriptors,
            tenant: Tenant::Address(ip),
            used: self.ordinary.total,
            max: limits.descriptors(),
            setting: limits.files,
        }
    }

    fn of_address(&self, limits: &ConnectionLimits, ip: IpAddr) -> Usage {
        Usage {
            limit: Limit::ConnectionsPerIp,
            tenant: Tenant::Address(ip),
            used: self.ordinary.of(ip),
            max: limits.per_ip,
            setting: limits.per_ip,
        }
    }
}

impl ByAddress {
    fn of(&self, ip: IpAddr) -> usize {
        self.by_ip.get(&ip).copied().unwrap_or(0)
    }

    fn add(&mut self, ip: IpAddr) {
        self.total += 1;
        *self.by_ip.entry(ip).or_default() += 1;
    }

    fn remove(&mut self, ip: IpAddr) {
        self.total -= 1;
        let from_ip = self.by_ip.get_mut(&ip).expect("its permit has counted the address");
        *from_ip -= 1;
        if *from_ip == 0 {
            self.by_ip.remove(&ip);
        }
    }
}

impl ConnectionPermit {
    /// Returns its slot in the reserve, if the connection exceeds a limit.
    pub(super) fn reserved_slot(&self) -> Option<&Arc<ReservedSlot>> {
        self.reserved_slot.as_ref()
    }

    /// Returns whether the connection may hold more than a few kilobytes without a reservation.
    pub(super) fn has_full_allowance(&self) -> bool {
        self.has_full_allowance
    }

    /// Returns whether connection slots are scarce, in total or for the same address.
    pub(super) fn is_contended(&self) -> bool {
        let limits = (self.counts.limits)(self.ip);
        let counts = self.counts.counts.lock();
        // The logs may need half of the file descriptors.
        self.reserved_slot.is_some()
            || is_scarce(counts.ordinary.total, limits.total.min(limits.files / 2))
            || is_scarce(counts.slots, limits.slots())
            || is_scarce(counts.ordinary.of(self.ip), limits.per_ip)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.counts.lock();
        if let Some(reserved_slot) = &self.reserved_slot {
            counts.reserve.remove(reserved_slot);
        } else {
            counts.ordinary.remove(self.ip);
            counts.slots -= self.slots;
            counts.full_allowances -= usize::from(self.has_full_allowance);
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

    const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn counts(total: usize, per_ip: usize) -> Arc<ConnectionCounts> {
        let memory_bytes = 80 * SLOT_BYTES;
        ConnectionCounts::new(move |_| ConnectionLimits {
            total,
            per_ip,
            files: 2000,
            memory_bytes,
        })
    }

    fn enter(counts: &Arc<ConnectionCounts>, ip: IpAddr) -> Result<ConnectionPermit, Limit> {
        counts.enter(ip, 1, false).map_err(|usage| usage.limit)
    }

    fn remote(number: u8) -> IpAddr {
        Ipv4Addr::new(10, 0, 0, number).into()
    }

    #[test]
    fn memory_limits_the_connections_and_one_address_cannot_take_the_last() {
        let counts = counts(usize::MAX, usize::MAX);
        let first = Vec::from_iter(std::iter::from_fn(|| enter(&counts, LOCALHOST).ok()));
        assert_eq!(first.len(), 71);
        assert_eq!(first.iter().filter(|permit| permit.has_full_allowance()).count(), 2);
        let others = Vec::from_iter((0..20).filter_map(|host| enter(&counts, remote(host)).ok()));
        assert_eq!(others.len(), 9);
        assert!(others[0].is_contended());
    }

    #[test]
    fn half_a_gigabyte_has_slots_for_ten_thousand_connections() {
        let total = i32::MAX as usize;
        let limits =
            ConnectionLimits { total, per_ip: total, files: 11_000, memory_bytes: 512_000_000 };
        assert!(!is_scarce(10_000, limits.slots()) && limits.descriptors() > 10_200);
        assert_eq!(ConnectionLimits { total: 50_000, ..limits }.slots(), usize::MAX);
    }

    #[test]
    fn a_dropped_permit_frees_its_slot() {
        let counts = counts(2, 1);
        let first = enter(&counts, LOCALHOST).ok();
        assert_eq!(enter(&counts, LOCALHOST).err(), Some(Limit::ConnectionsPerIp));
        let other = enter(&counts, remote(1)).ok();
        assert_eq!(enter(&counts, remote(2)).err(), Some(Limit::Connections));
        drop((first, other));
        assert!(enter(&counts, LOCALHOST).is_ok());
    }

    #[test]
    fn slots_run_out_when_less_than_an_eighth_is_left() {
        let counts = counts(16, usize::MAX);
        let permits: Vec<_> =
            (0..14).map(|_| enter(&counts, LOCALHOST).expect("a free slot")).collect();
        assert!(!permits[0].is_contended());
        let _one_more = enter(&counts, LOCALHOST).expect("a free slot");
        assert!(permits[0].is_contended());
    }
}
