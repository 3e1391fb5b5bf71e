//! RenewDelegationToken (key 39): extends the lifetime of a token (KIP-48).

use protocol::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::expire_delegation_token::hold_for;
use crate::api::prelude::*;

impl Api for RenewDelegationTokenRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=2;

    shape!(error_code);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<RenewDelegationTokenResponse> {
        let usual = call.broker.config().delegation.delegation_token_expiry_time.as_millis();
        let usual = i64::try_from(usual).unwrap_or(i64::MAX);
        let period = Some(request.renew_period_ms).filter(|period| *period >= 0);
        hold_for(&call, &request.hmac, Some(period.unwrap_or(usual)), |code, until| {
            RenewDelegationTokenResponse::default()
                .with_error_code(code.code())
                .with_expiry_timestamp_ms(until)
        })
    }
}
