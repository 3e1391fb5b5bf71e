//! The parts that the APIs for delegation tokens share.

use protocol::{ErrorCode, StrBytes};

use crate::api::peer::Peer;
use crate::controller::{ChangeToken, Refusal};
use crate::node::Broker;

/// Returns whether the client may use delegation tokens: it must be authenticated, and not by such a token.
pub(super) fn may_have_tokens(peer: &Peer) -> bool {
    peer.is_known() && !peer.login.session().is_some_and(|session| session.is_by_token())
}

/// Asks the controller to change a token. Returns its expiry timestamp.
pub(super) async fn change_token(broker: &Broker, change: ChangeToken) -> Result<i64, ErrorCode> {
    let decided = broker.controller.submit(change).await;
    decided.map_err(|error| Refusal::from(error).code)?.map_err(|refusal| refusal.code)
}

/// Splits a principal such as `User:ada` into its type and its name.
pub(super) fn parts(principal: &str) -> (StrBytes, StrBytes) {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    (StrBytes::from_string(kind.to_owned()), StrBytes::from_string(name.to_owned()))
}
