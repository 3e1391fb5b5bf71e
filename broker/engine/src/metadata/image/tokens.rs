//! The delegation tokens in an image (KIP-48).

use std::sync::Arc;

use crate::metadata::map::{Change, ChunkedMap};
use crate::metadata::record::{DelegationTokenRecord, Record};
use crate::metadata::security::DelegationToken;

/// All delegation tokens, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens(ChunkedMap<Arc<str>, Arc<DelegationToken>>);

impl Tokens {
    /// Returns whether there are no tokens.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the token with this id.
    pub fn get(&self, id: &str) -> Option<&Arc<DelegationToken>> {
        self.0.get(id)
    }

    /// Returns all tokens, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<DelegationToken>)> {
        self.0.iter()
    }

    /// Returns the changes since `old`. The cost depends mainly on the number of changes, not on the number of tokens.
    pub fn changes<'a>(&'a self, old: &'a Self) -> Vec<Change<'a, Arc<str>, Arc<DelegationToken>>> {
        self.0.changes(&old.0, Arc::ptr_eq)
    }

    pub(super) fn fold(&mut self, record: &DelegationTokenRecord) {
        match &record.token {
            Some(token) => self.0.insert(record.id.clone(), Arc::new(token.clone())),
            None => self.0.remove(&record.id),
        };
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        let row = |(id, token): (&Arc<str>, &Arc<DelegationToken>)| {
            DelegationTokenRecord { id: id.clone(), token: Some((**token).clone()) }.into()
        };
        records.extend(self.iter().map(row));
    }
}
