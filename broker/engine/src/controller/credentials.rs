//! Credentials: salted hashes of the users' passwords (KIP-554).

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::sasl::scram::ScramHash;

use super::draft::Draft;
use super::{ApiError, Controller};
use crate::metadata::codec::structs;
use crate::metadata::{
    DelegationTokenRecord, MetadataVersion, ScramCredential, ScramCredentialRecord,
};

/// A request to change the credentials of users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterCredentials {
    /// The changes by user. Each user's changes are applied atomically.
    pub users: Vec<UserChange>,
}

/// The changes to one user's credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserChange {
    /// The user.
    pub user: Arc<str>,
    /// The new credential for each mechanism; `None` deletes the current one.
    pub credentials: Vec<(ScramHash, Option<ScramCredential>)>,
}

structs! {
    AlterCredentials { users }
    UserChange { user, credentials }
}

impl Controller {
    pub(super) fn alter_credentials(
        &self,
        request: AlterCredentials,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let change = |change| draft.attempt(false, |draft| alter_one(change, draft));
        request.users.into_iter().map(change).collect()
    }
}

fn alter_one(change: UserChange, draft: &mut Draft) -> Result<(), ApiError> {
    check_level(draft, "users")?;
    let UserChange { user, credentials } = change;
    for (hash, credential) in credentials {
        if credential.is_none() && draft.image().users().credential(&user, hash).is_none() {
            let message = format!("user {user:?} has no {} credential", hash.mechanism());
            return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
        }
        draft.add(ScramCredentialRecord { user: user.clone(), hash, credential });
    }
    if draft.image().users().get(&user).is_none() {
        // A delegation token would keep a deleted user logged in for up to a week.
        let principal = format!("User:{user}");
        for id in Vec::from_iter(draft.image().tokens().owned_by(&principal).cloned()) {
            draft.add(DelegationTokenRecord { id, token: None });
        }
    }
    Ok(())
}

/// Checks that every node of the cluster understands records about `what`.
pub(super) fn check_level(draft: &Draft, what: &str) -> Result<(), ApiError> {
    if draft.image().features().metadata_version() >= MetadataVersion::SECURITY {
        return Ok(());
    }
    let message = format!(
        "{what} are not enabled in this cluster yet. Once all nodes run this release, run `sapwood cluster upgrade`"
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}
