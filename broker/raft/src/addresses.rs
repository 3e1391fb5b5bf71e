//! The addresses of the quorum's members.
//!
//! The log stores them. But if the configuration lists the controllers with their ids
//! (`controller.quorum.voters`), it takes precedence: all controllers may have moved while they
//! were stopped, and they must find each other before they can change the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::Endpoint;
use parking_lot::Mutex;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::types::Member;

/// The known addresses of each member of the quorum. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Addresses {
    configured: Arc<BTreeMap<NodeId, Arc<[Endpoint]>>>,
    members: Arc<Mutex<BTreeMap<DirectoryId, Arc<[Endpoint]>>>>,
}

impl Addresses {
    pub(crate) fn new(configured: BTreeMap<NodeId, Arc<[Endpoint]>>) -> Self {
        Self { configured: configured.into(), members: Arc::default() }
    }

    /// Stores a member's addresses from the log. Returns the ones to use.
    pub(crate) fn learn(&self, id: DirectoryId, member: &Member) -> Arc<[Endpoint]> {
        let configured = self.configured.get(&member.node_id);
        let mut members = self.members.lock();
        let known = members.get(&id).filter(|known| match configured {
            Some(configured) => Arc::ptr_eq(known, configured),
            None => ***known == *member.endpoints,
        });
        if let Some(known) = known {
            return Arc::clone(known);
        }
        let current = configured.cloned().unwrap_or_else(|| member.endpoints.clone().into());
        members.insert(id, Arc::clone(&current));
        current
    }

    /// Returns the addresses of a member; empty if it has no controller listener.
    pub(crate) fn of(&self, id: DirectoryId) -> Arc<[Endpoint]> {
        self.members.lock().get(&id).cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configured_addresses_override_those_in_the_log() {
        let at = |port| {
            let listener = "CONTROLLER".into();
            let host = "there".into();
            vec![Endpoint { listener, host, port, security_protocol: 0 }]
        };
        let member = |node, port| Member {
            node_id: NodeId(node),
            endpoints: at(port),
            features: Vec::new(),
        };
        let one = DirectoryId::from_random(1 << 8);
        let two = DirectoryId::from_random(2 << 8);
        let addresses = Addresses::new(BTreeMap::from([(NodeId(1), at(9).into())]));
        assert_eq!(*addresses.learn(one, &member(1, 5)), *at(9));
        assert_eq!(*addresses.learn(two, &member(2, 5)), *at(5));
        assert_eq!(*addresses.learn(two, &member(2, 6)), *at(6));
        assert_eq!((&*addresses.of(one), &*addresses.of(two)), (&*at(9), &*at(6)));
    }
}
