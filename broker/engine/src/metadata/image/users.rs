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
pub struct Users {
    credentials: ChunkedMap<Arc<str>, Arc<Credentials>>,
    /// The hash function of each user's most recently set credential.
    newest: ChunkedMap<Arc<str>, ScramHash>,
}

impl Users {
    /// Returns whether no user has credentials.
    pub fn is_empty(&self) -> bool {
        self.credentials.is_empty()
    }

    /// Returns the credentials of a user.
    pub fn get(&self, name: &str) -> Option<&Arc<Credentials>> {
        self.credentials.get(name)
    }

    /// Returns a user's credential for a hash function.
    pub fn credential(&self, name: &str, hash: ScramHash) -> Option<&Arc<ScramCredential>> {
        self.get(name)?.get(&hash)
    }

    /// Returns the credential that was set last. It has the user's current password, if the
    /// credentials differ.
    pub fn newest(&self, name: &str) -> Option<(ScramHash, &Arc<ScramCredential>)> {
        let hash = *self.newest.get(name)?;
        Some((hash, self.credential(name, hash)?))
    }

    /// Returns all users, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Credentials>)> {
        self.credentials.iter()
    }

    pub(super) fn fold(&mut self, record: &ScramCredentialRecord) {
        self.credentials.update(&record.user, |credentials| match &record.credential {
            Some(credential) => credentials.insert(record.hash, Arc::new(credential.clone())),
            None => credentials.remove(&record.hash),
        });
        let left =
            self.get(&record.user).and_then(|credentials| credentials.keys().next().copied());
        match record.credential.as_ref().map(|_| record.hash).or(left) {
            Some(hash) => self.newest.insert(record.user.clone(), hash),
            None => self.newest.remove(&record.user),
        };
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (user, credentials) in self.iter() {
            let mut oldest_first = Vec::from_iter(credentials.iter());
            oldest_first.sort_by_key(|(hash, _)| self.newest.get(user) == Some(*hash));
            let credential_records =
                oldest_first.into_iter().map(|(hash, credential)| ScramCredentialRecord {
                    user: user.clone(),
                    hash: *hash,
                    credential: Some((**credential).clone()),
                });
            records.extend(credential_records.map(Record::from));
        }
    }
}
