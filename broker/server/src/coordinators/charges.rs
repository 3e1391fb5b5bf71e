//! The charges for groups and transactional ids. The tenant that has last made one of them grow pays for all of it.
//!
//! The coordinators know nothing of this, so their state is never evicted, and always loads. Only a request that would add to it is
//! refused. The charges are soft state: after a coordinator has moved, nobody pays for a group until it grows again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::coordinator::PartitionMachine;
use engine::group::GroupId;
use engine::txn::TransactionalId;
use parking_lot::Mutex;
use protocol::ErrorCode;
use tokio::time::sleep;
use tracing::warn;

use super::coordinator_map::{CoordinatorMap, RunningCoordinator};
use crate::Broker;
use crate::scheduling::{Account, Accounts, Charge, Tenant};
use crate::telemetry::choices::Holding;

/// The error for a request that finds no room. All clients retry it, with a backoff.
pub(super) const NO_ROOM: ErrorCode = ErrorCode::CoordinatorLoadInProgress;
const HOLDING: Holding = Holding::Coordinators;
/// The interval at which the charges follow the state that has expired or was deleted.
const SETTLE_INTERVAL: Duration = Duration::from_secs(10);
/// The number of ids that are measured before other tasks get a turn.
const IDS_PER_TURN: usize = 100;

/// The charges for the coordinators of one kind.
#[derive(Debug, Default)]
pub(super) struct Charges {
    by_id: Mutex<BTreeMap<Arc<str>, Charge>>,
    /// The tenant that was refused last, until the log reports it.
    refused: Mutex<Option<Tenant>>,
}

impl Charges {
    /// Charges the growth that a request for `id` may cause. Returns `false` if the request must be refused.
    pub(super) fn admit<M: PartitionMachine + 'static>(
        &self,
        (coordinator, id): (&RunningCoordinator<M>, &str),
        (accounts, tenant): (&Arc<Accounts>, &Tenant),
        growth: impl FnOnce(&M) -> usize,
    ) -> bool {
        // A coordinator that cannot be inspected refuses the request itself.
        let is_hung = coordinator.hosted.monitor().is_hung();
        let more = if is_hung { 0 } else { coordinator.inspect(growth).unwrap_or(0) };
        let is_admitted = more == 0 || self.grow(id, more, &accounts.of(tenant));
        if !is_admitted {
            *self.refused.lock() = Some(tenant.clone());
        }
        is_admitted
    }

    fn grow(&self, id: &str, more: usize, account: &Account) -> bool {
        let mut by_id = self.by_id.lock();
        let bytes = match by_id.get_mut(id) {
            Some(charge) if charge.account().tenant() == account.tenant() => {
                return charge.try_resize(charge.bytes() + more);
            }
            Some(charge) => charge.bytes() + more,
            None => more,
        };
        // New ids leave some room, so that the tenant's other groups can still rebalance, and its clients can open sessions.
        let fits = account.can_spare(HOLDING, bytes);
        if fits {
            by_id.insert(id.into(), account.charge(HOLDING, bytes));
        }
        fits
    }

    /// Sets each charge to the footprint of its id, and drops those of ids that are gone from this broker.
    async fn settle<M: PartitionMachine + 'static>(
        &self,
        coordinators: &CoordinatorMap<M>,
        footprint: fn(&M, &str) -> usize,
    ) {
        let ids = Vec::from_iter(self.by_id.lock().keys().cloned());
        for ids in ids.chunks(IDS_PER_TURN) {
            for id in ids {
                match coordinators.of(id) {
                    None => self.set(id, 0),
                    // Each attempt would block this thread while the disk is slow.
                    Some(coordinator) if coordinator.hosted.monitor().is_hung() => {}
                    Some(coordinator) => {
                        if let Some(bytes) = coordinator.inspect(|it| footprint(it, id)) {
                            self.set(id, bytes);
                        }
                    }
                }
            }
            tokio::task::yield_now().await;
        }
        if let Some(tenant) = self.refused.lock().take() {
            warn!(
                ?tenant,
                "a {} refuses new state of a client that has used up its part of client.memory.max.bytes; delete what it has abandoned, or raise the limit",
                M::NAME
            );
        }
    }

    fn set(&self, id: &str, bytes: usize) {
        let mut by_id = self.by_id.lock();
        if bytes == 0 {
            by_id.remove(id);
        } else if let Some(charge) = by_id.get_mut(id) {
            charge.resize(bytes);
        }
    }
}

/// Keeps the charges true.
pub(super) async fn run(broker: Arc<Broker>) {
    let all = &broker.coordinators;
    loop {
        sleep(SETTLE_INTERVAL).await;
        all.group_charges.settle(&all.groups, |it, id| it.footprint(&GroupId::new(id))).await;
        all.transaction_charges
            .settle(&all.transactions, |it, id| it.footprint(&TransactionalId::new(id)))
            .await;
    }
}
