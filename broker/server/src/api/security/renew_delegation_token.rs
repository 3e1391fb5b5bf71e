//! RenewDelegationToken (key 39): extends the lifetime of a token (KIP-48).

use protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::expire_delegation_token::set_expiry;
use crate::api::prelude::*;

impl Api for RenewDelegationTokenRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;

    shape!(error_code);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<RenewDelegationTokenResponse> {
        let default_period =
            call.broker.config().delegation.delegation_token_expiry_time.as_millis();
        let default_period = i64::try_from(default_period).unwrap_or(i64::MAX);
        let period = Some(request.renew_period_ms).filter(|period| *period >= 0);
        set_expiry(&call, &request.hmac, Some(period.unwrap_or(default_period)), |code, until| {
            RenewDelegationTokenResponse::default()
                .with_error_code(code.code())
                .with_expiry_timestamp_ms(until)
        })
    }
}
