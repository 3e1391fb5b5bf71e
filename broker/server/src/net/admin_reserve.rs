//! The reserve of connections for the operator, who must get in while clients are refused.
//!
//! Only its first request identifies a client. So a connection beyond a limit is accepted
//! provisionally. It stays only if it names Sapwood's client, and neither writes nor reads records.
//! Anyone can claim that name, so a full reserve closes an older connection for each new one.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use protocol::denial::SOFTWARE_NAME;
use protocol::messages::ApiVersionsRequest;
use protocol::{ApiKey, codec, header};
use tokio::sync::Notify;

/// The time within which such a connection must send its first request, and log in.
pub(super) const IDENTIFICATION_TIMEOUT: Duration = Duration::from_secs(2);

/// The size of the largest ApiVersions request that is decoded to find the client's software.
const HANDSHAKE_BYTES_MAX: usize = 1 << 10;

/// The size of the reserve, and the part of it for one address.
const RESERVE_MAX: usize = 256;
pub(super) const RESERVE_PER_IP_MAX: usize = 64;

/// The connections of the reserve, the oldest first.
#[derive(Debug, Default)]
pub(super) struct AdminReserve(Vec<Arc<ReservedSlot>>);

/// The slot of one connection in the reserve.
#[derive(Debug)]
pub(super) struct ReservedSlot {
    ip: IpAddr,
    is_identified: AtomicBool,
    eviction: Notify,
}

impl AdminReserve {
    /// Adds a connection. If the reserve is full, the address that has the most loses one.
    pub(super) fn add(&mut self, ip: IpAddr) -> Arc<ReservedSlot> {
        let mut counts = BTreeMap::from([(ip, 0)]);
        for reserved_slot in &self.0 {
            *counts.entry(reserved_slot.ip).or_default() += 1;
        }
        if counts[&ip] >= RESERVE_PER_IP_MAX {
            self.evict_one_of(ip);
        } else if self.0.len() >= RESERVE_MAX {
            let largest = counts.iter().max_by_key(|(_, count)| **count);
            self.evict_one_of(*largest.expect("the map has the new address").0);
        }
        let reserved_slot = Arc::new(ReservedSlot {
            ip,
            is_identified: AtomicBool::new(false),
            eviction: Notify::new(),
        });
        self.0.push(Arc::clone(&reserved_slot));
        reserved_slot
    }

    /// Removes a connection that has ended.
    pub(super) fn remove(&mut self, reserved_slot: &Arc<ReservedSlot>) {
        self.0.retain(|other| !Arc::ptr_eq(other, reserved_slot));
    }

    /// Evicts the oldest unidentified connection, so that a flood of silent ones spares the
    /// operator's. Without such a connection, it evicts the oldest.
    fn evict_one_of(&mut self, ip: IpAddr) {
        let of_address = self.0.iter().enumerate().filter(|(_, slot)| slot.ip == ip);
        let oldest = of_address.min_by_key(|(index, slot)| (slot.is_identified(), *index));
        let index = oldest.expect("the address has a connection").0;
        self.0.remove(index).eviction.notify_one();
    }
}

impl ReservedSlot {
    /// Returns whether the connection may send this request. Its first one identifies it.
    pub(super) fn serves(&self, request: &Bytes) -> bool {
        let mut frame = request.clone();
        let Ok(head) = header::decode_request_head(&mut frame) else { return false };
        if self.is_identified() {
            return !matches!(
                head.key(),
                Some(ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch)
            );
        }
        if head.supported_key() != Some(ApiKey::ApiVersions) || frame.len() > HANDSHAKE_BYTES_MAX {
            return false;
        }
        let handshake = codec::check::<ApiVersionsRequest>(head.version, &mut frame)
            .and_then(|body| body.decode());
        let is_ours =
            handshake.is_ok_and(|request| request.client_software_name.as_str() == SOFTWARE_NAME);
        self.is_identified.store(is_ours, Ordering::Relaxed);
        is_ours
    }

    /// Waits until a newer connection has evicted it.
    pub(super) async fn evicted(&self) {
        self.eviction.notified().await;
    }

    fn is_identified(&self) -> bool {
        self.is_identified.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_from_any_address_does_not_evict_an_identified_connection() {
        let mut reserve = AdminReserve::default();
        let operator = reserve.add([10, 0, 0, 1].into());
        operator.is_identified.store(true, Ordering::Relaxed);
        for _ in 0..100 {
            for host in 1..20 {
                reserve.add([10, 0, 0, host].into());
            }
        }
        assert_eq!(reserve.0.len(), RESERVE_MAX);
        assert!(Arc::ptr_eq(&reserve.0[0], &operator));
    }
}
