//! Divides the capacity for group configurations fairly among tenants
//! (docs/internals/stored-state.md).
//!
//! The controller limits the total, but the metadata names no owner. So each broker counts what a
//! tenant has added through it, and lets the tenant hold only as much as is still free.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::controller::ApiError;
use engine::metadata::{ConfigResource, Configs, ResourceKind};
use parking_lot::Mutex;
use protocol::ErrorCode;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use crate::context::NodeContext;
use crate::scheduling::Tenant;

/// The number of tenants above which those with small shares are forgotten.
const TENANTS_MAX: usize = 1_000;

/// The weight that each tenant has added.
#[derive(Debug, Default)]
pub(crate) struct ConfigShares(Mutex<BTreeMap<Tenant, Arc<AsyncMutex<usize>>>>);

/// The share of one tenant, for one of its requests.
#[derive(Debug)]
pub(crate) struct ConfigShare(OwnedMutexGuard<usize>);

impl ConfigShares {
    /// Refuses the changes of groups for which the tenant has no headroom. The caller keeps the
    /// share until the controller has answered. The tenant's next request waits for that, so that
    /// it sees what this one has added.
    pub(crate) async fn admit<T>(
        &self,
        node: &NodeContext,
        tenant: Tenant,
        requested: &mut [Result<(ConfigResource, Vec<T>), ApiError>],
        key_value: fn(&T) -> (&str, Option<&str>),
    ) -> Option<ConfigShare> {
        if !requested.iter().flatten().any(|(resource, _)| resource.kind == ResourceKind::Group) {
            return None;
        }
        let mut share = ConfigShare(self.entry(tenant).lock_owned().await);
        let image = node.image();
        // A share cannot exceed the total, so this credits the tenant for deleted configurations
        // and failed changes.
        *share.0 = image.configs().total_weight(ResourceKind::Group).min(*share.0);
        for change in requested {
            let Ok((resource, values)) = &*change else { continue };
            let grown = share.grow(image.configs(), resource, values.iter().map(key_value));
            if let Err(refusal) = grown {
                *change = Err(refusal);
            }
        }
        Some(share)
    }

    fn entry(&self, tenant: Tenant) -> Arc<AsyncMutex<usize>> {
        let mut all = self.0.lock();
        if all.len() > TENANTS_MAX {
            let small = Configs::WEIGHT_MAX / TENANTS_MAX;
            all.retain(|_, share| !share.try_lock().is_ok_and(|held| *held <= small));
        }
        Arc::clone(all.entry(tenant).or_default())
    }
}

impl ConfigShare {
    /// Adds the growth of a group by these keys and values. Fails with POLICY_VIOLATION if the
    /// tenant has no headroom for it.
    fn grow<'a>(
        &mut self,
        configs: &Configs,
        resource: &ConfigResource,
        values: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Result<(), ApiError> {
        let growth = values.filter_map(|(key, value)| Some(configs.growth(resource, key, value?)));
        let more: usize = if resource.kind == ResourceKind::Group { growth.sum() } else { 0 };
        let held = *self.0 + more;
        let total = configs.total_weight(ResourceKind::Group) + more;
        if more > 0 && held + total.max(held) > Configs::WEIGHT_MAX {
            let message = "This user has reached the limit for group configurations; delete those that are no longer needed.";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        *self.0 = held;
        Ok(())
    }
}
