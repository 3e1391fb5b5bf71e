//! A client's attempt to join a group. The health report lists the clients that keep failing.

use std::sync::Arc;

use protocol::extension::ClientName;
use protocol::{ApiKey, ErrorCode};

use super::call::Call;
use crate::Broker;

/// A request with which a client joins a group, until its response is complete.
pub(super) struct JoinAttempt {
    broker: Arc<Broker>,
    client: Arc<ClientName>,
    group: String,
}

impl JoinAttempt {
    /// Returns `None` if the broker does not track the client.
    pub(super) fn of(call: &Call<'_>, group: &str) -> Option<Self> {
        let client = Arc::clone(&call.peer.activity()?.name);
        Some(Self { broker: Arc::clone(call.broker), client, group: group.to_owned() })
    }

    /// Passes the error code of the response to the broker's refusals.
    pub(super) fn record_outcome(&self, api: ApiKey, code: i16) {
        if let Some(code) = ErrorCode::from_code(code).filter(|code| !code.is_none()) {
            let now = self.broker.node.platform.clock.instant();
            self.broker.access.refusals.record_join(&self.client, (api, code), &self.group, now);
        }
    }
}
