//! The delegation tokens in an image (KIP-48).

use std::sync::Arc;

use crate::metadata::map::{Change, ChunkedMap};
use crate::metadata::record::{DelegationTokenRecord, Record};
use crate::metadata::security::DelegationToken;

/// All delegation tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    by_id: ChunkedMap<Arc<str>, Arc<DelegationToken>>,
    /// Their ids, by owner.
    by_owner: ChunkedMap<(Arc<str>, Arc<str>), ()>,
    /// Their ids, by expiry time.
    by_expiry: ChunkedMap<(i64, Arc<str>), ()>,
}

impl Tokens {
    /// Returns whether there are no tokens.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Returns the token with this id.
    pub fn get(&self, id: &str) -> Option<&Arc<DelegationToken>> {
        self.by_id.get(id)
    }

    /// Returns all tokens, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<DelegationToken>)> {
        self.by_id.iter()
    }

    /// Returns the ids of a principal's own tokens.
    pub fn owned_by(&self, owner: &str) -> impl Iterator<Item = &Arc<str>> {
        self.by_owner.range(move |key| str::cmp(&key.0, owner)).map(|((_, id), ())| id)
    }

    /// Returns the ids of the tokens that have expired before this time, in milliseconds
    /// since 1970.
    pub fn expired_before(&self, time: i64) -> impl Iterator<Item = &Arc<str>> {
        self.by_expiry.iter().map_while(move |((until, id), ())| (*until < time).then_some(id))
    }

    /// Returns the changes since `old`. The cost depends mainly on the number of changes, not on
    /// the number of tokens.
    pub fn changes<'a>(&'a self, old: &'a Self) -> Vec<Change<'a, Arc<str>, Arc<DelegationToken>>> {
        self.by_id.changes(&old.by_id, Arc::ptr_eq)
    }

    pub(super) fn fold(&mut self, record: &DelegationTokenRecord) {
        if let Some(token) = self.by_id.remove(&record.id) {
            self.index(&record.id, &token, false);
        }
        if let Some(token) = &record.token {
            self.by_id.insert(record.id.clone(), Arc::new(token.clone()));
            self.index(&record.id, token, true);
        }
    }

    fn index(&mut self, id: &Arc<str>, token: &DelegationToken, is_present: bool) {
        self.by_owner.set_present((Arc::clone(&token.owner), Arc::clone(id)), is_present);
        self.by_expiry.set_present((token.until, Arc::clone(id)), is_present);
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        let to_record = |(id, token): (&Arc<str>, &Arc<DelegationToken>)| {
            DelegationTokenRecord { id: id.clone(), token: Some((**token).clone()) }.into()
        };
        records.extend(self.iter().map(to_record));
    }
}
