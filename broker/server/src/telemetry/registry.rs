//! The metrics of named things that come and go, such as topics.
//!
//! Code that updates the metrics of a topic or listener gets their handle once and keeps it, so
//! that counting needs no lookup. The counts of a removed name stay in the total, because a counter
//! that decreases looks like a restart.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::Mutex;

/// The maximum number of names. Further names share one set of metrics that only counts toward the
/// total, so that a client that keeps creating topics cannot exhaust the broker's memory.
const NAMES_MAX: usize = 20_000;

/// The metrics by name.
#[derive(Debug, Default)]
pub struct Registry<T> {
    names: Mutex<BTreeMap<Arc<str>, Arc<T>>>,
    /// The metrics that only appear in the total: those of removed names, and of names beyond the
    /// maximum.
    unnamed: Arc<T>,
}

impl<T: Default> Registry<T> {
    /// Returns the handle of this name, and creates it if necessary.
    pub fn of(&self, name: &str) -> Arc<T> {
        self.get_or_create(name, |_, _| ())
    }

    /// Like [`Self::of`], but calls `prepare` with new metrics and their name.
    pub(super) fn get_or_create(&self, name: &str, prepare: impl FnOnce(&T, &Arc<str>)) -> Arc<T> {
        let mut names = self.names.lock();
        if let Some(handle) = names.get(name) {
            return Arc::clone(handle);
        }
        if names.len() >= NAMES_MAX {
            return Arc::clone(&self.unnamed);
        }
        let name = Arc::<str>::from(name);
        let handle = Arc::new(T::default());
        prepare(&handle, &name);
        names.insert(name, Arc::clone(&handle));
        handle
    }

    /// Returns the handle of this name, if it has one.
    pub fn get(&self, name: &str) -> Option<Arc<T>> {
        self.names.lock().get(name).cloned()
    }

    /// Removes a name. Calls `absorb` to add its metrics (the second argument) to the unnamed
    /// metrics (the first).
    pub(super) fn remove(&self, name: &str, absorb: impl FnOnce(&T, &T)) {
        if let Some(handle) = self.names.lock().remove(name) {
            absorb(&self.unnamed, &handle);
        }
    }

    /// Returns the names that begin with a prefix.
    pub(super) fn names_with(&self, prefix: &str) -> Vec<Arc<str>> {
        let names = self.names.lock();
        let later = names.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        later.map(|(name, _)| name).take_while(|name| name.starts_with(prefix)).cloned().collect()
    }

    /// Returns all names with their handles, in order.
    pub fn all(&self) -> Vec<(Arc<str>, Arc<T>)> {
        self.names
            .lock()
            .iter()
            .map(|(name, handle)| (Arc::clone(name), Arc::clone(handle)))
            .collect()
    }

    /// Returns the metrics without a name.
    pub fn unnamed(&self) -> &T {
        &self.unnamed
    }
}
