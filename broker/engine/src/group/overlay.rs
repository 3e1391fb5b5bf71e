//! An overlay: the changes that a decision makes to a map of members. It does not copy the map, so
//! it costs only its own size.

use std::collections::BTreeMap;
use std::ops::Index;

use super::ids::MemberId;

/// A map of members, as it will be after some changes.
pub(super) struct Overlay<'a, V> {
    stored: Option<&'a BTreeMap<MemberId, V>>,
    /// The new values. `None` hides a stored one.
    changes: BTreeMap<MemberId, Option<V>>,
    len: usize,
}

impl<'a, V> Overlay<'a, V> {
    /// Creates an overlay without changes. A missing map counts as empty.
    pub(super) fn of(stored: Option<&'a BTreeMap<MemberId, V>>) -> Self {
        Self { stored, changes: BTreeMap::new(), len: stored.map_or(0, BTreeMap::len) }
    }

    pub(super) fn get(&self, id: &MemberId) -> Option<&V> {
        match self.changes.get(id) {
            Some(value) => value.as_ref(),
            None => self.stored?.get(id),
        }
    }

    pub(super) fn contains_key(&self, id: &MemberId) -> bool {
        self.get(id).is_some()
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Sets the value of a member, or removes it.
    pub(super) fn set(&mut self, id: &MemberId, value: Option<V>) {
        self.len = self.len + usize::from(value.is_some()) - usize::from(self.contains_key(id));
        self.changes.insert(id.clone(), value);
    }
}

impl<V> Index<&MemberId> for Overlay<'_, V> {
    type Output = V;

    fn index(&self, id: &MemberId) -> &V {
        self.get(id).expect("the group has this member")
    }
}

/// Sets the value of a key in a stored map, or removes it.
pub(super) fn put<K: Ord + Clone, V>(map: &mut BTreeMap<K, V>, key: &K, value: Option<V>) {
    match value {
        Some(value) => {
            map.insert(key.clone(), value);
        }
        None => {
            map.remove(key);
        }
    }
}
