//! The state of the service on one broker. One lock covers the nodes and the watches, so no change
//! falls between a read and its watch.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::Image;
use protocol::zookeeper::Event;
use tokio::sync::{Notify, oneshot};

use crate::zookeeper::tree::catalog::Catalog;
use crate::zookeeper::tree::{ConnectionId, Entry, Failure, Outcome, Store, Watches};

/// The nodes and watches of one broker's ZooKeeper service, which one lock protects.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) store: Store,
    /// Counts the times that the store was replaced. Older connections may have missed events, and
    /// must reconnect.
    pub(super) generation: u64,
    pub(super) watches: Watches,
    /// Wakes each connection when it has events to send.
    pub(super) connections: BTreeMap<ConnectionId, Arc<Notify>>,
    /// The entries that this broker has written and not applied yet.
    pub(super) waiting: BTreeMap<u64, oneshot::Sender<Result<Outcome, Failure>>>,
    /// The size of the log after its last snapshot.
    pub(super) log_bytes: usize,
    /// True if this broker wrote the last entry, which makes it the one to write the next snapshot.
    pub(super) wrote_last: bool,
    /// The metadata that the watches have been compared with.
    image: Arc<Image>,
    listener: String,
}

impl State {
    /// Creates the state of a service that gives clients the addresses of this listener.
    pub(super) fn new(listener: String) -> Self {
        Self { listener, ..Self::default() }
    }

    pub(super) fn catalog(&self) -> Catalog<'_> {
        Catalog { image: &self.image, listener: &self.listener }
    }

    /// Continues with another store.
    pub(super) fn restore(&mut self, store: Store) {
        self.store = store;
        self.generation += 1;
        self.log_bytes = 0;
        for wake in self.connections.values() {
            wake.notify_one();
        }
    }

    /// Applies an entry, fires its watches, and passes its outcome to the request that waits for
    /// it.
    pub(super) fn apply(&mut self, offset: i64, entry: Entry) {
        let waiter = self.waiting.remove(&entry.id);
        let mut events = Vec::new();
        let outcome = self.store.apply(offset, entry, &mut events);
        self.fire(&events);
        self.wrote_last = waiter.is_some();
        if let Some(waiter) = waiter {
            // The request may have timed out.
            drop(waiter.send(outcome));
        }
    }

    /// Continues with newer metadata, and fires the watches on the nodes that have changed.
    pub(super) fn refresh(&mut self, image: Arc<Image>) {
        if Arc::ptr_eq(&self.image, &image) {
            return;
        }
        let older = self.catalog();
        let newer = Catalog { image: &image, ..older };
        let events: Vec<Event> =
            self.watches.iter().filter_map(|watch| older.change(&newer, watch)).collect();
        self.image = image;
        self.fire(&events);
    }

    fn fire(&mut self, events: &[Event]) {
        for event in events {
            let notified = self.watches.fire(event);
            let wakes = notified.iter().filter_map(|id| self.connections.get(id));
            for wake in wakes {
                wake.notify_one();
            }
        }
    }
}
