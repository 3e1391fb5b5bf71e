//! The state that a broker keeps while it forwards requests to the source of a link, or copies records back to it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use client::connection::Versions;
use engine::machine::Instant;
use engine::metadata::Image;
use engine::switch::{Arrivals, Ledger};
use parking_lot::Mutex;
use protocol::batch::batches;
use protocol::ids::TopicName;
use protocol::link::LinkState;
use tokio::sync::RwLock;

use super::upstreams::Upstreams;
use crate::logs::hosted::Key;

/// The prefix of the client id under which a client's requests reach the source. It marks these clients as forwarded.
pub(crate) const RELAY_PREFIX: &str = "sapwood-relay:";
/// The client id of a broker that reads or writes this cluster's own group offsets for a switch. Its requests are never forwarded.
pub(crate) const SWITCH_CLIENT_ID: &str = "sapwood-switch";
/// The explanation and the remedy for a source that throttles the link's user.
pub(crate) const SHARED_QUOTA: &str = "All forwarded clients share the quotas of the link's user: \
    give that user its own producer_byte_rate and request_percentage at the source, large enough for all of them";

/// The link whose state determines where groups and transactions are coordinated.
#[derive(Clone, Debug)]
pub(crate) struct Coordination {
    pub(crate) link: Arc<str>,
    pub(crate) state: LinkState,
}

/// The forwarding state of a broker. All of it is soft state.
#[derive(Debug, Default)]
pub(crate) struct Switching {
    /// A request that a switch must not overlook takes a read lock, and only then looks at the metadata. A broker that has seen the hold
    /// and then obtained the write lock therefore has no such request in progress.
    pub(crate) gate: Arc<RwLock<()>>,
    /// The ledgers of the copied partitions that this broker leads.
    pub(crate) ledgers: Mutex<BTreeMap<Key, Ledger>>,
    /// The topics that may still have a fence at the source, although their switch has failed or was reversed.
    pub(crate) stale_fences: Mutex<BTreeSet<TopicName>>,
    /// The groups whose coordinator moves in the most recent switch.
    pub(crate) arrivals: Mutex<Arrivals>,
    /// The API versions of the source, from the most recent connection to it.
    pub(crate) source_versions: Mutex<Option<Versions>>,
    /// The connections to the source on behalf of clients.
    pub(crate) upstreams: Upstreams,
    /// The coordination in the most recently used image. Computing it visits every linked topic.
    coordination: Mutex<(Weak<Image>, Option<Coordination>)>,
}

impl Switching {
    /// Records batches that were copied from the source in their partition's ledger.
    pub(crate) fn copied(&self, key: Key, records: Bytes, now: Instant) {
        let mut ledgers = self.ledgers.lock();
        let ledger = ledgers.entry(key).or_default();
        for batch in batches(records).flatten().filter(|batch| !batch.header().is_control()) {
            ledger.copied(batch.header().base_offset, batch.header().producer_id, now);
        }
    }

    /// Returns whether the source of a link coordinates groups and transactions.
    pub(crate) fn is_at_source(&self, image: &Arc<Image>) -> bool {
        self.coordination(image).is_some_and(|it| it.state.is_forwarded())
    }

    /// Returns the coordination in an image, or `None` if no link is beyond copying.
    pub(crate) fn coordination(&self, image: &Arc<Image>) -> Option<Coordination> {
        if image.links().is_empty() {
            return None;
        }
        let mut cached = self.coordination.lock();
        if !std::ptr::eq(cached.0.as_ptr(), Arc::as_ptr(image)) {
            let moved = image
                .links()
                .moved()
                .map(|(link, state)| Coordination { link: Arc::clone(link), state });
            *cached = (Arc::downgrade(image), moved);
        }
        cached.1.clone()
    }
}
