//! Delegation tokens: creation, renewal and expiry (KIP-48).

use std::sync::Arc;

use protocol::ErrorCode;

use super::credentials::check_level;
use super::draft::Draft;
use super::{ApiError, Controller};
use crate::machine::Now;
use crate::metadata::codec::{enums, structs};
use crate::metadata::{DelegationToken, DelegationTokenRecord};

/// The maximum total length of the principals in a token, in bytes. Every node keeps all tokens in
/// memory.
const PRINCIPALS_BYTES_MAX: usize = 8 << 10;

/// A request to create, renew or expire a delegation token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeToken {
    /// The token id.
    pub id: Arc<str>,
    /// The change.
    pub change: TokenChange,
}

/// A change to a delegation token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenChange {
    /// Creates it.
    Create(DelegationToken),
    /// Extends it until this time in milliseconds since 1970, limited by its maximum lifetime.
    RenewUntil(i64),
    /// Expires it now.
    Expire,
}

structs! {
    ChangeToken { id, change }
}

enums! {
    TokenChange: "unknown delegation token change" {
        0 => Create(it),
        1 => RenewUntil(it),
        2 => Expire,
    }
}

impl Controller {
    /// Returns the expiry time of the token.
    pub(super) fn change_token(
        &self,
        now: Now,
        request: ChangeToken,
        draft: &mut Draft,
    ) -> Result<i64, ApiError> {
        check_level(draft, "delegation tokens")?;
        let ChangeToken { id, change } = request;
        let existing = draft.image().tokens().get(&id).map(|token| (**token).clone());
        let missing =
            || ApiError::new(ErrorCode::DelegationTokenNotFound, "the token does not exist");
        let token = match change {
            TokenChange::Create(token) => {
                self.check_limits(&token, draft)?;
                Some(token)
            }
            TokenChange::RenewUntil(until) => {
                let existing = existing.ok_or_else(missing)?;
                if existing.until < now.wall.get() {
                    let message = "the token has expired and cannot be renewed";
                    return Err(ApiError::new(ErrorCode::DelegationTokenExpired, message));
                }
                Some(DelegationToken { until: until.min(existing.latest), ..existing })
            }
            TokenChange::Expire => existing.ok_or_else(missing).map(|_| None)?,
        };
        let until = token.as_ref().map_or(now.wall.get(), |token| token.until);
        draft.add(DelegationTokenRecord { id, token });
        Ok(until)
    }

    /// Checks the limits on a new token. Every authenticated user may create tokens.
    fn check_limits(&self, token: &DelegationToken, draft: &Draft) -> Result<(), ApiError> {
        let refuse = |message: String| Err(ApiError::new(ErrorCode::PolicyViolation, message));
        let principals = token.renewers.iter().chain([&token.owner, &token.requester]);
        if principals.map(|principal| principal.len()).sum::<usize>() > PRINCIPALS_BYTES_MAX {
            return refuse(format!("the token's principals exceed {PRINCIPALS_BYTES_MAX} bytes"));
        }
        let owned = draft.image().tokens().owned_by(&token.owner);
        let most = self.options.tokens_per_owner_max;
        if owned.count() >= most {
            return refuse(format!("{} already has {most} delegation tokens", token.owner));
        }
        Ok(())
    }

    /// Removes the expired tokens.
    pub(super) fn forget_expired_tokens(&self, now: Now, draft: &mut Draft) {
        for id in self.image.tokens().expired_before(now.wall.get()) {
            draft.add(DelegationTokenRecord { id: id.clone(), token: None });
        }
    }
}
