//! Helpers for the delegation token APIs.

use engine::controller::ChangeToken;
use protocol::{ErrorCode, StrBytes};

use crate::Broker;
use crate::api::convert::wire;
use crate::api::forward::decide_one;
use crate::api::peer::ClientConnection;

/// Returns whether the client may use the delegation token APIs: it must have authenticated, but
/// not with a delegation token.
pub(super) fn may_use_tokens(peer: &ClientConnection) -> bool {
    peer.is_authenticated()
        && !peer.login.session().is_some_and(|session| session.uses_delegation_token())
}

/// Asks the controller to change a token. Returns its expiry timestamp.
pub(super) async fn change_token(broker: &Broker, change: ChangeToken) -> Result<i64, ErrorCode> {
    decide_one(broker, change).await.map_err(|refusal| refusal.code)
}

/// Splits a principal such as `User:ada` into its type and its name.
pub(super) fn parts(principal: &str) -> (StrBytes, StrBytes) {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    (wire(kind), wire(name))
}
