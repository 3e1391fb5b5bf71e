//! Cordons: brokers whose log dirs are all cordoned get no new replicas (KIP-1066).
//!
//! The controller sees a dynamic `cordoned.log.dirs=*` in its own image. It knows neither the paths
//! of a broker's dirs nor its configuration file, so in the other cases the broker reports the
//! cordon. Reports are soft state, and are repeated.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::NodeId;
use protocol::{ErrorCode, cordon};

use super::draft::Draft;
use super::{ApiError, Controller, assignment};
use crate::metadata::codec::structs;
use crate::metadata::{Broker, ConfigRecord, ConfigResource};

/// A broker's report that all its log dirs are cordoned. It is valid until the broker restarts or
/// its setting changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerCordoned {
    /// The broker.
    pub id: NodeId,
    /// Its broker epoch.
    pub epoch: i64,
    /// The dynamic value of `cordoned.log.dirs` that it has applied; `None` if the cordon is in its
    /// configuration file.
    pub setting: Option<String>,
}

structs! {
    BrokerCordoned { id, epoch, setting }
}

/// The latest report of each registered broker.
pub(super) type Reports = BTreeMap<NodeId, BrokerCordoned>;

impl Controller {
    pub(super) fn record_cordoned(&mut self, report: BrokerCordoned) -> Result<(), ApiError> {
        let brokers = self.image.brokers();
        if brokers.get(report.id).is_none_or(|broker| broker.epoch != report.epoch) {
            let message = format!("broker {} is not registered with this epoch", report.id);
            return Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message));
        }
        self.cordons.retain(|id, _| brokers.get(*id).is_some());
        self.cordons.insert(report.id, report);
        Ok(())
    }

    /// Returns the brokers that get no new replicas.
    pub(super) fn cordoned(&self, draft: &Draft) -> BTreeSet<NodeId> {
        let image = draft.image();
        let is_cordoned = |broker: &Broker| {
            let setting = image.configs().value(&ConfigResource::broker(broker.id), cordon::KEY);
            let setting = setting.map(|value| &**value);
            let is_valid = |report: &BrokerCordoned| {
                report.epoch == broker.epoch && report.setting.as_deref() == setting
            };
            setting == Some(cordon::ALL) || self.cordons.get(&broker.id).is_some_and(is_valid)
        };
        image
            .brokers()
            .iter()
            .filter(|broker| is_cordoned(broker))
            .map(|broker| broker.id)
            .collect()
    }
}

/// Rejects new replicas on cordoned brokers.
pub(super) fn check<'a>(
    added: impl IntoIterator<Item = &'a NodeId>,
    cordoned: &BTreeSet<NodeId>,
) -> Result<(), ApiError> {
    match added.into_iter().find(|id| cordoned.contains(id)) {
        None => Ok(()),
        Some(id) => Err(assignment::invalid(format!(
            "a partition is assigned to broker {id}, whose log directories are all cordoned"
        ))),
    }
}

/// Lifts the cordon of a broker that is removed, so that a later broker with the same id gets
/// replicas.
pub(super) fn forget(id: NodeId, draft: &mut Draft) {
    let resource = ConfigResource::broker(id);
    if draft.image().configs().value(&resource, cordon::KEY).is_some() {
        draft.add(ConfigRecord { resource, key: cordon::KEY.into(), value: None });
    }
}
