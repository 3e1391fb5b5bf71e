//! Access control: the authorizer, the quotas, and the record of decisions and logins.
//!
//! Denials and failed logins go to the audit log, if there is one, and always to the broker's log. Clients retry them many times a
//! second, so the broker's log reports each distinct one once a minute.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::acl::{Operation, ResourceType};
use tracing::info;

use super::audit::{Audit, Client, Event, LOGIN};
use super::client_quotas::ClientQuotas;
use crate::auth::Authorizer;
use crate::auth::delegation::TokenIndex;
use crate::config::BrokerConfig;
use crate::machine::Instant;
use crate::platform::Clock;

/// The time after which the same failure is logged again.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of failures that are logged in one interval.
const REPORTS_MAX: usize = 100;

/// See the module documentation.
#[derive(Debug)]
pub(crate) struct Access {
    /// `None` if everything is allowed.
    pub(crate) authorizer: Option<Authorizer>,
    /// `None` if the audit log is disabled.
    pub(crate) audit: Option<Audit>,
    /// The usage of clients in excess of their quotas.
    pub(crate) quotas: ClientQuotas,
    /// The delegation tokens, by their secrets.
    pub(crate) tokens: Mutex<TokenIndex>,
    clock: Clock,
    reported: Mutex<Reported>,
}

impl Access {
    pub(crate) fn new(config: &BrokerConfig, clock: Clock) -> Self {
        Self {
            authorizer: Authorizer::of(&config.authorization),
            audit: Audit::of(&config.audit),
            quotas: ClientQuotas::default(),
            tokens: Mutex::default(),
            clock,
            reported: Mutex::default(),
        }
    }

    /// Records an authorization decision.
    pub(crate) fn record_decision(
        &self,
        client: &Client,
        operation: Operation,
        (resource, name): (ResourceType, &str),
        is_allowed: bool,
    ) {
        let (operation, resource) = (operation.name(), resource.name());
        self.audit(Event { client, operation, resource, name, is_allowed });
        if !is_allowed
            && self.is_unreported((&client.principal, client.address, operation, resource, name))
        {
            info!(
                principal = abridged(&client.principal), address = %client.address, client_id = abridged(&client.id),
                api = %client.interface, %operation, %resource, name = abridged(name), "refused an unauthorized request"
            );
        }
    }

    /// Records a successful login on a listener.
    pub(crate) fn record_login(&self, client: &Client, listener: &str) {
        self.audit(Event {
            client,
            operation: LOGIN,
            resource: "LISTENER",
            name: listener,
            is_allowed: true,
        });
    }

    /// Records a failed login on a listener. `user` is the name that the client has claimed, if the mechanism has one.
    pub(crate) fn record_failed_login(
        &self,
        client: &Client,
        listener: &str,
        mechanism: &str,
        user: Option<&str>,
    ) {
        self.audit(Event {
            client,
            operation: LOGIN,
            resource: "LISTENER",
            name: listener,
            is_allowed: false,
        });
        if self.is_unreported((client.address, listener, mechanism, user)) {
            info!(
                user = user.map(abridged), %mechanism, address = %client.address, client_id = abridged(&client.id), %listener,
                "a client failed to authenticate"
            );
        }
    }

    fn audit(&self, event: Event<'_>) {
        if let Some(audit) = &self.audit {
            audit.note(self.clock.now(), event);
        }
    }

    fn is_unreported(&self, failure: impl Hash) -> bool {
        let mut hasher = DefaultHasher::new();
        failure.hash(&mut hasher);
        self.reported.lock().insert(hasher.finish(), self.clock.instant())
    }
}

/// Shortens text from a client for a log line.
fn abridged(text: &str) -> &str {
    &text[..text.floor_char_boundary(256)]
}

/// The hashes of the failures that were logged in the current interval.
#[derive(Debug, Default)]
struct Reported {
    since: Instant,
    failures: HashSet<u64>,
}

impl Reported {
    /// Returns whether the failure is to be logged.
    fn insert(&mut self, failure: u64, now: Instant) -> bool {
        if now.since(self.since) >= REPORT_INTERVAL {
            *self = Self { since: now, failures: HashSet::new() };
        }
        self.failures.len() < REPORTS_MAX && self.failures.insert(failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_is_logged_once_a_minute_up_to_a_limit() {
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let mut reported = Reported::default();
        assert_eq!([1, 1, 2].map(|failure| reported.insert(failure, at(0))), [true, false, true]);
        assert!(!reported.insert(1, at(59)));
        assert_eq!(
            (0..1_000).filter(|failure| reported.insert(*failure, at(60))).count(),
            REPORTS_MAX
        );
    }
}
