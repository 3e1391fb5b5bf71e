//! Delegation tokens (KIP-48). Their secrets are not stored: they are derived from the token id and
//! the secret key.

use std::collections::BTreeMap;
use std::sync::Arc;

use aws_lc_rs::{digest, hmac};
use config::Secret;
use engine::metadata::{Change, DelegationToken, Image, Tokens};

/// Returns the secret of a token. Clients use it, base64-encoded, as their password.
pub(crate) fn secret(key: &Secret, id: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA512, key.reveal().as_bytes());
    hmac::sign(&key, id.as_bytes()).as_ref().to_vec()
}

/// An index of tokens by their secrets. Requests to renew or expire a token contain only its
/// secret.
#[derive(Debug, Default)]
pub(crate) struct TokenIndex {
    indexed: Tokens,
    /// Token ids, keyed by a digest of their secrets, so that the duration of a lookup reveals
    /// nothing about a secret.
    ids: BTreeMap<Vec<u8>, Arc<str>>,
}

impl TokenIndex {
    /// Finds the token with this secret. Updates the index first if tokens have changed since the
    /// last call. `key` must never change.
    pub(crate) fn find(
        &mut self,
        image: &Image,
        key: &Secret,
        wanted: &[u8],
    ) -> Option<(Arc<str>, Arc<DelegationToken>)> {
        let digest = |secret: &[u8]| digest::digest(&digest::SHA256, secret).as_ref().to_vec();
        for change in image.tokens().changes(&self.indexed) {
            match change {
                Change::Added(id, _) => self.ids.insert(digest(&secret(key, id)), Arc::clone(id)),
                Change::Removed(id, _) => self.ids.remove(&digest(&secret(key, id))),
                Change::Changed(..) => None,
            };
        }
        self.indexed = image.tokens().clone();
        let id = self.ids.get(&digest(wanted))?;
        Some((Arc::clone(id), Arc::clone(self.indexed.get(id)?)))
    }
}

/// Returns whether `principal` may renew and expire the token.
pub(crate) fn is_owner_or_renewer(token: &DelegationToken, principal: &str) -> bool {
    holders(token).any(|one| one == principal)
}

/// Returns the renewers, the owner and the requester of a token.
pub(crate) fn holders(token: &DelegationToken) -> impl Iterator<Item = &str> {
    token.renewers.iter().chain([&token.owner, &token.requester]).map(|one| &**one)
}
