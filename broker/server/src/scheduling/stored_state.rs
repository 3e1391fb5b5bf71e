//! Stored state: groups, transactional ids and producers. Logs keep it, so it outlives its charges (docs/decisions/abandoned-state.md).
//!
//! Kafka's records name no principal. One account therefore inherits the state that this broker has loaded or copied. Without it, each
//! restart would give a tenant new room, until the broker could no longer load its logs.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::warn;

use super::{Account, Accounts, Charge, Tenant};
use crate::telemetry::choices::Holding;

/// The owner of inherited state. No client has this name, because a principal begins with its type.
const HEIR: &str = "(inherited)";
/// One account takes at most half of the budget from the others, and inherited state can be larger. So this fraction of it also counts as
/// each tenant's own, which stops new state at about two thirds of the budget, and all growth at four fifths.
const INHERITED_DIVISOR: usize = 4;
/// The limit on that surcharge, as a multiple of the tenant's own state. It leaves a small tenant about 1% of the budget.
const SURCHARGE_FACTOR: usize = 16;
/// The maximum number of tenants in one report.
const REPORTED_MAX: usize = 10;

/// Decides whether a tenant may add stored state.
#[derive(Debug)]
pub(crate) struct StoredState {
    accounts: Arc<Accounts>,
    inherited: Account,
    /// The tenants that were refused since the last report.
    refused: Mutex<BTreeSet<Tenant>>,
}

impl StoredState {
    pub(crate) fn new(accounts: &Arc<Accounts>) -> Arc<Self> {
        Arc::new(Self {
            accounts: Arc::clone(accounts),
            inherited: accounts.of(&Tenant::Principal(HEIR.into())),
            refused: Mutex::default(),
        })
    }

    /// Returns the account of a tenant.
    pub(crate) fn account(&self, tenant: &Tenant) -> Account {
        self.accounts.of(tenant)
    }

    /// Charges state whose tenant is unknown.
    pub(crate) fn inherit(&self, holding: Holding, bytes: usize) -> Charge {
        self.inherited.charge(holding, bytes)
    }

    /// Returns whether this is the account of inherited state.
    pub(crate) fn is_heir(&self, account: &Account) -> bool {
        account.tenant() == self.inherited.tenant()
    }

    /// Returns whether a tenant may add a group, an id or a producer. These leave some room, so that its other state can still grow.
    pub(crate) fn admits_new(&self, account: &Account, holding: Holding, bytes: usize) -> bool {
        let fits = account.can_spare(holding, self.with_surcharge(account, holding, bytes));
        self.note(account, fits)
    }

    /// Returns whether a tenant may add to a group or an id that exists. Its ordinary work, such as a rebalance, needs that.
    pub(crate) fn admits_growth(&self, account: &Account, holding: Holding, more: usize) -> bool {
        let fits = account.can_keep_in_margin(self.with_surcharge(account, holding, more));
        self.note(account, fits)
    }

    /// Logs the tenants that were refused. Their clients only see errors that they retry.
    pub(crate) fn report(&self) {
        let refused = std::mem::take(&mut *self.refused.lock());
        for tenant in refused {
            let account = self.account(&tenant);
            let inherited_bytes = self.inherited.held(Holding::Coordinators)
                + self.inherited.held(Holding::Producers);
            warn!(
                ?tenant,
                coordinators_bytes = account.held(Holding::Coordinators),
                producers_bytes = account.held(Holding::Producers),
                inherited_bytes,
                "a tenant has no room for more groups, transactions or producers; delete what it has abandoned, or raise client.memory.max.bytes"
            );
        }
    }

    fn with_surcharge(&self, account: &Account, holding: Holding, more: usize) -> usize {
        let limit = (account.held(holding) + more).saturating_mul(SURCHARGE_FACTOR);
        more + limit.min(self.inherited.held(holding) / INHERITED_DIVISOR)
    }

    fn note(&self, account: &Account, fits: bool) -> bool {
        if !fits {
            let mut refused = self.refused.lock();
            if refused.len() < REPORTED_MAX {
                refused.insert(account.tenant().clone());
            }
        }
        fits
    }
}
