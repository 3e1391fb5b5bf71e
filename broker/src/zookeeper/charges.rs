//! The charges for the stored nodes and sessions of each address.
//!
//! All brokers must agree on the store, so its limits cannot depend on the budget of one. Each broker charges its copy afterwards.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use server::scheduling::{Charge, Tenant};
use server::telemetry::choices::Holding;
use tokio::time::sleep;

use super::service::Service;

const INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the accounts up to date with the store.
pub(super) async fn follow(service: &Service) {
    let mut charges = BTreeMap::<IpAddr, Charge>::new();
    loop {
        sleep(INTERVAL).await;
        let stored = service.state().store.bytes_by_address();
        let mut before = std::mem::take(&mut charges);
        for (address, bytes) in stored {
            let Ok(address) = address.parse::<IpAddr>() else { continue };
            let mut charge = before.remove(&address).unwrap_or_else(|| {
                service.broker.accounts().of(&Tenant::Address(address)).charge(Holding::Sessions, 0)
            });
            charge.resize(bytes);
            charges.insert(address, charge);
        }
    }
}
