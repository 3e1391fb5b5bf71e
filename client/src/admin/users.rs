//! Users and their SCRAM credentials (KIP-554).
//!
//! Passwords are salted and hashed here. Brokers never receive them in clear text.

use std::num::NonZeroU32;

use protocol::ErrorCode;
use protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use protocol::messages::describe_user_scram_credentials_request::UserName;
use protocol::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};

use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::error::Error;
use crate::sasl::scram::ScramHash;

/// A change to one credential of a user.
#[derive(Clone, PartialEq, Eq)]
#[expect(missing_debug_implementations, reason = "it would reveal the password")]
pub enum CredentialChange {
    /// Sets the password for one mechanism.
    Set {
        /// The SCRAM mechanism.
        hash: ScramHash,
        /// The number of hash iterations: 4,096 to 16,384.
        iterations: NonZeroU32,
        /// The password.
        password: String,
    },
    /// Deletes the credential for this mechanism.
    Delete(ScramHash),
}

impl CredentialChange {
    const fn hash(&self) -> ScramHash {
        match self {
            Self::Set { hash, .. } | Self::Delete(hash) => *hash,
        }
    }
}

/// The credentials of a user: each mechanism with its number of iterations.
pub type Credentials = Vec<(ScramHash, u32)>;

impl Admin {
    /// Returns the credentials of these users, or of all users that have any if `users` is empty.
    #[boxed]
    pub async fn describe_users(
        &self,
        users: &[&str],
    ) -> Result<ItemResults<String, Credentials>, Error> {
        let names = users.iter().map(|name| UserName::default().with_name(text(name)));
        let names = (!users.is_empty()).then(|| names.collect());
        let request = DescribeUserScramCredentialsRequest::default().with_users(names);
        let response = self.cluster.any().await?.call(&request).await?;
        let operation = || "list the users".to_owned();
        Error::check(response.error_code, response.error_message.as_deref(), operation)?;
        let results = response.results.into_iter().map(|one| {
            let operation = || format!("look up user {:?}", one.user.as_str());
            let known = Error::check(one.error_code, one.error_message.as_deref(), operation);
            let infos = one.credential_infos.iter().filter_map(|info| {
                let iterations = u32::try_from(info.iterations).unwrap_or(0);
                Some((ScramHash::from_code(info.mechanism)?, iterations))
            });
            (one.user.to_string(), known.map(|()| infos.collect()))
        });
        Ok(results.collect())
    }

    /// Changes a user's credentials. Sapwood applies the changes atomically. Kafka with KRaft
    /// accepts only one change for a user in each request, so it gets them one by one.
    #[boxed]
    pub async fn alter_user(&self, user: &str, changes: &[CredentialChange]) -> Result<(), Error> {
        let count = |hash| changes.iter().filter(|change| change.hash() == hash).count();
        let are_distinct = ScramHash::ALL.into_iter().all(|hash| count(hash) <= 1);
        match self.alter_credentials(user, changes).await {
            Err(error) if are_distinct && error.code() == Some(ErrorCode::DuplicateResource) => {
                for change in changes.chunks(1) {
                    self.alter_credentials(user, change).await?;
                }
                Ok(())
            }
            result => result,
        }
    }

    async fn alter_credentials(
        &self,
        user: &str,
        changes: &[CredentialChange],
    ) -> Result<(), Error> {
        let mut request = AlterUserScramCredentialsRequest::default();
        for change in changes {
            match change {
                CredentialChange::Set { hash, iterations, password } => {
                    let salt = self.cluster.options().platform.random.text();
                    let salted = hash.salt(password, salt.as_bytes(), *iterations);
                    let change = ScramCredentialUpsertion::default()
                        .with_name(text(user))
                        .with_mechanism(hash.code())
                        .with_iterations(i32::try_from(iterations.get()).unwrap_or(i32::MAX))
                        .with_salt(salt.into_bytes().into())
                        .with_salted_password(salted.into());
                    request.upsertions.push(change);
                }
                CredentialChange::Delete(hash) => {
                    let change = ScramCredentialDeletion::default().with_name(text(user));
                    request.deletions.push(change.with_mechanism(hash.code()));
                }
            }
        }
        let request = &request;
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || format!("change the password of user {user:?}");
            let result = response.results.first();
            let (code, message) = result
                .map_or((ErrorCode::UnknownServerError.code(), None), |one| {
                    (one.error_code, one.error_message.as_deref())
                });
            Error::check(code, message, operation)
        })
        .await
    }
}
