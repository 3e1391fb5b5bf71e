//! The users in an image, with the credentials that verify their passwords.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::sasl::scram::ScramHash;

use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{Record, ScramCredentialRecord};
use crate::metadata::security::ScramCredential;

/// The credentials of a user, at most one for each hash function.
pub type Credentials = BTreeMap<ScramHash, Arc<ScramCredential>>;

/// All users that have credentials, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Users(ChunkedMap<Arc<str>, Arc<Credentials>>);

impl Users {
    /// Returns whether no user has credentials.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the credentials of a user.
    pub fn get(&self, name: &str) -> Option<&Arc<Credentials>> {
        self.0.get(name)
    }

    /// Returns a user's credential for a hash function.
    pub fn credential(&self, name: &str, hash: ScramHash) -> Option<&Arc<ScramCredential>> {
        self.get(name)?.get(&hash)
    }

    /// Returns all users, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Credentials>)> {
        self.0.iter()
    }

    pub(super) fn fold(&mut self, record: &ScramCredentialRecord) {
        self.0.update(&record.user, |credentials| match &record.credential {
            Some(credential) => credentials.insert(record.hash, Arc::new(credential.clone())),
            None => credentials.remove(&record.hash),
        });
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (user, credentials) in self.iter() {
            let rows = credentials.iter().map(|(hash, credential)| ScramCredentialRecord {
                user: user.clone(),
                hash: *hash,
                credential: Some((**credential).clone()),
            });
            records.extend(rows.map(Record::from));
        }
    }
}
