//! The newest metadata image that any node has, and the image of each node.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Weak};

use engine::metadata::Image;
use parking_lot::Mutex;
use protocol::ids::NodeId;
use raft::RaftHost;

/// A handle to the newest image. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Metadata(Arc<Mutex<Newest>>);

#[derive(Default)]
struct Newest {
    /// The latest process of each node. Earlier processes cannot have a newer image.
    hosts: BTreeMap<NodeId, Weak<RaftHost>>,
    /// The newest image. It stays valid while all nodes are down.
    image: Arc<Image>,
    /// The number of metadata log entries that are applied to it.
    applied: u64,
}

impl Metadata {
    /// Registers a new process of this node.
    pub(super) fn opened(&self, id: NodeId, host: &Arc<RaftHost>) {
        self.0.lock().hosts.insert(id, Arc::downgrade(host));
    }

    /// Returns the newest image that a majority of the controllers has on disk.
    pub(super) fn image(&self) -> Arc<Image> {
        let mut newest = self.0.lock();
        let hosts: Vec<_> = newest.hosts.values().filter_map(Weak::upgrade).collect();
        for controller in hosts {
            if controller.applied() > newest.applied {
                newest.applied = controller.applied();
                newest.image = controller.image();
            }
        }
        Arc::clone(&newest.image)
    }

    /// Returns the image of one node, which may be older. `None` while the node is down.
    pub(super) fn image_of(&self, id: NodeId) -> Option<Arc<Image>> {
        let host = self.0.lock().hosts.get(&id)?.upgrade()?;
        Some(host.image())
    }
}

impl fmt::Debug for Metadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metadata").finish_non_exhaustive()
    }
}
