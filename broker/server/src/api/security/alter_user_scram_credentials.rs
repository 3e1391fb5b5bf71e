//! AlterUserScramCredentials (key 51): sets, changes and deletes the SCRAM passwords of users
//! (KIP-554).
//!
//! The request carries the salted password. Only the keys derived from it are stored. They are
//! enough to verify a login, but not to log in.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::sasl::scram::{Keys, ScramHash};
use engine::controller::{AlterCredentials, ApiError, UserChange};
use engine::metadata::ScramCredential;
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use protocol::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};

use crate::Broker;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;
use crate::api::shape::push;

/// The changes to one user's credentials; `None` deletes a credential.
type Changes = Vec<(ScramHash, Option<ScramCredential>)>;

impl Api for AlterUserScramCredentialsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = CHANGES_MAX;

    errors!(results.error_code);
    needs!(Alter on Cluster);

    fn refuse_items(self, rejection: &Rejection, response: &mut AlterUserScramCredentialsResponse) {
        let upserted = self.upsertions.into_iter().map(|upsertion| upsertion.name);
        let users = self.deletions.into_iter().map(|deletion| deletion.name).chain(upserted);
        for user in rejection.among(users) {
            let result = push(&mut response.results);
            (result.user, result.error_code) = (user, rejection.code.code());
            result.error_message = rejection.message.clone();
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterUserScramCredentialsResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let users = by_user(&request).into_iter().map(|(user, changes)| {
                warn_if_configured(&broker, &user);
                let change =
                    changes.map(|credentials| UserChange { user: (&*user).into(), credentials });
                (user, change)
            });
            let (users, changes): (Vec<_>, Vec<_>) = users.unzip();
            let outcomes = decide(&broker, changes, |users| AlterCredentials { users }).await;
            let results = users.into_iter().zip(outcomes).map(|(user, outcome)| {
                let result = AlterUserScramCredentialsResult::default()
                    .with_user(StrBytes::from_string(user));
                with_outcome!(result, outcome)
            });
            let results = results.collect();
            AlterUserScramCredentialsResponse::default().with_results(results)
        })
    }
}

/// Warns that a change does not revoke the password that the user has in the configuration. Kafka
/// allows a user to have both.
fn warn_if_configured(broker: &Broker, user: &str) {
    let config = broker.config();
    let mut logins =
        config.cluster.listeners.iter().filter_map(|listener| listener.logins.as_ref());
    if logins.any(|logins| logins.password(user).is_some()) {
        tracing::warn!(
            user,
            "this user also has a password in sasl.jaas.config, which stays valid until you change it there"
        );
    }
}

/// Groups the changes by user. If one of a user's changes is invalid, that user gets an error and
/// none of the changes are applied.
fn by_user(
    request: &AlterUserScramCredentialsRequest,
) -> BTreeMap<String, Result<Changes, ApiError>> {
    let deletions =
        request.deletions.iter().map(|deletion| (&deletion.name, deletion.mechanism, Ok(None)));
    let upsertions = request.upsertions.iter();
    let upsertions = upsertions
        .map(|upsertion| (&upsertion.name, upsertion.mechanism, credential(upsertion).map(Some)));
    let mut users: BTreeMap<String, Result<Changes, ApiError>> = BTreeMap::new();
    for (name, mechanism, credential) in deletions.chain(upsertions) {
        let changes = users.entry(name.to_string()).or_insert_with(|| Ok(Vec::new()));
        if let Ok(accepted) = changes {
            match change(name, mechanism, credential, accepted) {
                Ok(change) => accepted.push(change),
                Err(refusal) => *changes = Err(refusal),
            }
        }
    }
    users
}

fn change(
    user: &str,
    mechanism: i8,
    credential: Result<Option<ScramCredential>, ApiError>,
    others: &Changes,
) -> Result<(ScramHash, Option<ScramCredential>), ApiError> {
    let refuse = |code, message: &str| Err(ApiError::new(code, message));
    let Some(hash) = ScramHash::from_code(mechanism) else {
        return refuse(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
    };
    if user.is_empty() {
        return refuse(ErrorCode::UnacceptableCredential, "Username must not be empty");
    }
    if others.iter().any(|(other, _)| *other == hash) {
        let message = "A user credential cannot be altered twice in the same request";
        return refuse(ErrorCode::DuplicateResource, message);
    }
    Ok((hash, credential?))
}

fn credential(requested: &ScramCredentialUpsertion) -> Result<ScramCredential, ApiError> {
    let refuse = |message: &str| Err(ApiError::new(ErrorCode::UnacceptableCredential, message));
    let iterations = u32::try_from(requested.iterations).unwrap_or(0);
    if requested.iterations < *ScramCredential::ITERATIONS.start() {
        return refuse("Too few iterations");
    }
    if requested.iterations > *ScramCredential::ITERATIONS.end() {
        return refuse("Too many iterations");
    }
    let hash = ScramHash::from_code(requested.mechanism).unwrap_or(ScramHash::Sha256);
    if requested.salt.is_empty() || requested.salted_password.len() != hash.digest_len() {
        return refuse("Invalid length of the salt or the salted password");
    }
    let keys = Keys::of(hash, &requested.salted_password);
    Ok(ScramCredential { salt: requested.salt.to_vec(), iterations, keys })
}
