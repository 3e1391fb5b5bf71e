//! The brokers in an image: their registrations and epochs, and whether they are fenced.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::NodeId;
use uuid::Uuid;

use crate::metadata::record::{
    BrokerChangeRecord, BrokerEpochsRecord, BrokerRecord, Endpoint, Record,
};

/// All registered brokers, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Brokers {
    by_id: Arc<BTreeMap<NodeId, Arc<Broker>>>,
    last_epoch: i64,
}

impl Brokers {
    /// Returns the broker with this id.
    pub fn get(&self, id: NodeId) -> Option<&Arc<Broker>> {
        self.by_id.get(&id)
    }

    /// Checks whether a replica on this broker may be in the ISR; the error says why not. `epoch`
    /// is the broker epoch of its last fetch, if there was one: offsets that the broker reported
    /// before a restart are no longer valid (KIP-903). The leader checks the ISR changes that it
    /// proposes, and the controller checks the replicas that join the ISR (KIP-497).
    ///
    /// A broker that is full or unreachable passes only if its replica `is_needed`: it belongs to
    /// an internal topic, so that groups can drain the backlog, or the ISR would be too small
    /// without it.
    pub fn check_in_sync(
        &self,
        id: NodeId,
        epoch: Option<i64>,
        is_needed: bool,
    ) -> Result<(), &'static str> {
        match self.get(id) {
            None => Err("is not registered"),
            Some(broker) if !broker.may_lead() => Err("is fenced or shutting down"),
            Some(broker) if broker.read_only && !is_needed => {
                Err("is unreachable, or cannot write")
            }
            Some(broker) if epoch.is_some_and(|epoch| broker.epoch != epoch) => {
                Err("has restarted since it caught up")
            }
            Some(_) => Ok(()),
        }
    }

    /// Returns all registered brokers, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.by_id.values()
    }

    /// Returns the brokers that clients can see: those that are not fenced.
    pub fn active(&self) -> impl Iterator<Item = &Arc<Broker>> {
        self.iter().filter(|broker| !broker.fenced)
    }

    /// Returns whether the broker is registered, not fenced and not stopping.
    pub fn may_lead(&self, id: NodeId) -> bool {
        self.get(id).is_some_and(|broker| broker.may_lead())
    }

    /// Returns whether the broker runs the tasks of the whole cluster: it is the live one with the
    /// lowest id.
    pub fn is_lowest_live_broker(&self, id: NodeId) -> bool {
        self.active().next().is_some_and(|first| first.id == id)
    }

    /// Returns whether the broker is registered and not fenced.
    pub fn is_active(&self, id: NodeId) -> bool {
        self.get(id).is_some_and(|broker| !broker.fenced)
    }

    /// Returns the number of registered brokers.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns whether no broker is registered.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns the highest broker epoch that was ever assigned; 0 before the first.
    pub fn last_epoch(&self) -> i64 {
        self.last_epoch
    }

    pub(in crate::metadata) fn map(&self) -> &Arc<BTreeMap<NodeId, Arc<Broker>>> {
        &self.by_id
    }

    pub(super) fn register(&mut self, record: &BrokerRecord) {
        let broker = Broker {
            id: record.id,
            epoch: record.epoch,
            incarnation: record.incarnation,
            log_dirs: record.log_dirs.clone(),
            endpoints: record.endpoints.clone(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            shutting_down: false,
            read_only: false,
        };
        self.raise_last_epoch(record.epoch);
        Arc::make_mut(&mut self.by_id).insert(record.id, Arc::new(broker));
    }

    pub(super) fn change(&mut self, record: &BrokerChangeRecord) {
        let by_id = Arc::make_mut(&mut self.by_id);
        let broker = by_id.get_mut(&record.id).expect("records refer to existing brokers");
        if broker.epoch == record.epoch {
            let broker = Arc::make_mut(broker);
            broker.fenced = record.fenced;
            broker.shutting_down = record.shutting_down;
            broker.read_only = record.read_only;
        }
    }

    pub(super) fn remove(&mut self, id: NodeId) {
        Arc::make_mut(&mut self.by_id).remove(&id);
    }

    pub(super) fn raise_last_epoch(&mut self, epoch: i64) {
        self.last_epoch = self.last_epoch.max(epoch);
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        if self.iter().all(|broker| broker.epoch < self.last_epoch) && self.last_epoch > 0 {
            records.push(BrokerEpochsRecord { last: self.last_epoch }.into());
        }
        for broker in self.iter() {
            broker.list(records);
        }
    }
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// `node.id`.
    pub id: NodeId,
    /// The broker epoch, which fences requests of an earlier process.
    pub epoch: i64,
    /// The id of the process.
    pub incarnation: Uuid,
    /// The ids of its log dirs.
    pub log_dirs: Vec<Uuid>,
    /// The addresses, one for each listener.
    pub endpoints: Vec<Endpoint>,
    /// `broker.rack`.
    pub rack: Option<Arc<str>>,
    /// True if the broker is fenced, and must not lead.
    pub fenced: bool,
    /// True if its leaderships are being moved, because it is about to stop.
    pub shutting_down: bool,
    /// True if it cannot accept records at the moment: its disks are full or do not respond, or
    /// other brokers cannot reach it.
    pub read_only: bool,
}

impl Broker {
    /// Returns the address for this listener.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| &*endpoint.listener == listener)
    }

    /// Returns whether it may become a leader.
    pub fn may_lead(&self) -> bool {
        !self.fenced && !self.shutting_down
    }

    /// Returns whether it may become a leader and is not read-only.
    pub fn is_writable(&self) -> bool {
        self.may_lead() && !self.read_only
    }

    fn list(&self, records: &mut Vec<Record>) {
        let registration = BrokerRecord {
            id: self.id,
            epoch: self.epoch,
            incarnation: self.incarnation,
            log_dirs: self.log_dirs.clone(),
            endpoints: self.endpoints.clone(),
            rack: self.rack.clone(),
            fenced: self.fenced,
        };
        records.push(registration.into());
        if self.shutting_down || self.read_only {
            let change = BrokerChangeRecord {
                id: self.id,
                epoch: self.epoch,
                fenced: self.fenced,
                shutting_down: self.shutting_down,
                read_only: self.read_only,
            };
            records.push(change.into());
        }
    }
}
