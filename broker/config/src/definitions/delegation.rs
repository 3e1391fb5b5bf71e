//! Delegation tokens.

use crate::check::{Check, at_least};
use crate::definition::{READ_ONLY, section};
use crate::value::{Count, Ms, Secret};

use super::reasons::NO_TASK_DELAY;

section! {
    /// A delegation token lets a client authenticate as a given user for a limited time, with SCRAM
    /// (KIP-48), so that a job on many machines does not need the user's password.
    /// `kafka-delegation-tokens.sh` creates tokens.
    Delegation, "Delegation tokens";

    /// The key from which the secrets of all tokens are derived. It must be the same on all nodes.
    /// If it is not set, delegation tokens are disabled.
    delegation_token_secret_key: Option<Secret> = "delegation.token.secret.key", null, Check::Any, READ_ONLY;
    /// The maximum lifetime of a token, including all renewals, in milliseconds.
    delegation_token_max_lifetime: Ms<i64> = "delegation.token.max.lifetime.ms", "604800000", at_least(1), READ_ONLY;
    /// The time after which a token expires if it is not renewed, in milliseconds.
    delegation_token_expiry_time: Ms<i64> = "delegation.token.expiry.time.ms", "86400000", at_least(1), READ_ONLY;
    /// The maximum number of tokens that one user may own. Requests for more fail with
    /// `POLICY_VIOLATION` until a token has expired. Sapwood-specific.
    delegation_token_max_per_owner: Count<i32> = "delegation.token.max.per.owner", "1000", at_least(1), READ_ONLY;

    no_effect {
        /// The interval between checks for expired delegation tokens, in milliseconds.
        "delegation.token.expiry.check.interval.ms": Long = "3600000", at_least(1), READ_ONLY, NO_TASK_DELAY;
    }
}
