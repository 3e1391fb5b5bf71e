//! The reservations for the stored nodes and sessions of each address.
//!
//! All brokers must agree on the store, so its limits cannot depend on the budget of one. Each
//! broker reserves the memory for its copy afterwards.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use server::scheduling::{Reservation, Tenant};
use server::telemetry::choices::MemoryCategory;
use tokio::time::sleep;

use super::service::Service;

const INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the memory pools up to date with the store.
pub(super) async fn follow(service: &Service) {
    let mut reservations = BTreeMap::<IpAddr, Reservation>::new();
    loop {
        sleep(INTERVAL).await;
        let stored = service.state().store.bytes_by_address();
        let mut before = std::mem::take(&mut reservations);
        for (address, bytes) in stored {
            let Ok(address) = address.parse::<IpAddr>() else { continue };
            let mut reservation = before.remove(&address).unwrap_or_else(|| {
                service
                    .broker
                    .memory_pools()
                    .of(&Tenant::Address(address))
                    .reserve(MemoryCategory::Sessions, 0)
            });
            reservation.resize(bytes);
            reservations.insert(address, reservation);
        }
    }
}
