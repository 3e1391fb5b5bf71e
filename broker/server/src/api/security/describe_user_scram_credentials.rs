//! DescribeUserScramCredentials (key 50): lists the users that have SCRAM credentials, and their
//! mechanisms (KIP-554). It never returns the passwords.

use engine::controller::ApiError;
use engine::metadata::Credentials;
use protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use protocol::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};

use crate::api::prelude::*;
use crate::api::shape::keep_first;

impl Api for DescribeUserScramCredentialsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message; also results.error_code);
    needs!(Describe on Cluster);

    fn deduplicate(&mut self) {
        for users in self.users.iter_mut() {
            keep_first(users, |user| user.name.clone());
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeUserScramCredentialsResponse> {
        let image = call.broker.image();
        let requested = request.users.unwrap_or_default();
        let results = if requested.is_empty() {
            image.users().iter().map(|(user, known)| result(user, Some(known))).collect()
        } else {
            let find = |name: &StrBytes| result(name, image.users().get(name).map(|user| &**user));
            requested.iter().map(|user| find(&user.name)).collect()
        };
        let response = DescribeUserScramCredentialsResponse::default();
        Stage::Ready(response.with_error_message(None).with_results(results))
    }
}

fn result(user: &str, known: Option<&Credentials>) -> DescribeUserScramCredentialsResult {
    let result = DescribeUserScramCredentialsResult::default()
        .with_user(wire(user))
        .with_error_message(None);
    let Some(known) = known else {
        let message =
            format!("Attempt to describe a user credential that does not exist: {user:?}");
        return with_outcome!(result, Err(ApiError::new(ErrorCode::ResourceNotFound, message)));
    };
    let info = known.iter().map(|(hash, credential)| {
        CredentialInfo::default()
            .with_mechanism(hash.code())
            .with_iterations(i32::try_from(credential.iterations).unwrap_or(i32::MAX))
    });
    result.with_credential_infos(info.collect())
}
