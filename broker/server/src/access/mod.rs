//! Access control: [logins](auth), the authorizer, the quotas, and the record of decisions and
//! logins.
//!
//! Denials and failed logins go to the audit log, if there is one, and always to the broker's log.
//! Clients retry them many times a second, so the broker's log reports each distinct failure once a
//! minute. Both logs have a limit per client (`LogLimit`).

pub mod audit;
pub(crate) mod audit_writer;
pub mod auth;
pub(crate) mod client_quotas;
pub(crate) mod clients;
mod event_timing;
mod log_limit;
mod login_throttle;
pub mod permissions;
mod quota_usage;
pub(crate) mod refusals;
pub mod requesters;
pub(crate) mod tracking_budget;
mod usage;
mod writers;

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use engine::machine::Instant;
use parking_lot::Mutex;
use platform::Tasks;
use protocol::acl::{Operation, ResourceType};
use tracing::info;

use self::audit::{Audit, Client, Event, IMPERSONATE, Interface, LOGIN, SUBMIT};
use self::auth::Authorizer;
use self::auth::delegation::TokenIndex;
use self::client_quotas::ClientQuotas;
use self::clients::Clients;
use self::log_limit::LogLimit;
pub use self::login_throttle::LoginThrottle;
use self::refusals::Refusals;
use self::requesters::Requesters;
use self::writers::Writers;
use crate::context::NodeContext;
use crate::logs::Partitions;
use crate::scheduling::Tenant;

/// The time after which the same failure is logged again.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of failures that are logged for one client in one interval.
const REPORTS_MAX: usize = 100;

/// The part of a broker that authorizes requests, enforces quotas and records logins.
#[derive(Debug)]
pub struct Access {
    /// `None` if everything is allowed.
    pub(crate) authorizer: Option<Authorizer>,
    /// `None` if the audit log is disabled.
    pub(crate) audit: Option<Audit>,
    /// Tracks how far clients have exceeded their quotas.
    pub(crate) quotas: ClientQuotas,
    /// The activity of each client.
    pub(crate) clients: Clients,
    /// The clients that are refused.
    pub(crate) refusals: Refusals,
    /// The clients that write to each topic.
    pub(crate) writers: Writers,
    /// Slows down clients that guess passwords.
    pub logins: LoginThrottle,
    /// The delegation tokens, by their secrets.
    pub(crate) tokens: Mutex<TokenIndex>,
    /// The principals that recently asked for changes.
    pub(crate) requesters: Requesters,
    node: Arc<NodeContext>,
    reported: Mutex<Reported>,
}

/// Starts the writer of the audit log, and the measuring of storage quotas.
pub(crate) fn start(access: &Arc<Access>, partitions: &Arc<Partitions>, tasks: &Tasks) {
    if access.audit.is_some() {
        // A broker must not serve clients that it cannot audit.
        tasks.spawn_critical("the writer of the audit log", audit_writer::run(Arc::clone(access)));
    }
    let partitions = Arc::clone(partitions);
    let measure = move |access| quota_usage::run(access, Arc::clone(&partitions));
    tasks.spawn_restartable("the measuring of storage quotas", access, measure);
}

impl Access {
    pub(crate) fn new(config: &BrokerConfig, node: Arc<NodeContext>) -> Self {
        Self {
            authorizer: Authorizer::of(&config.authorization),
            audit: Audit::of(&config.audit),
            quotas: ClientQuotas::default(),
            clients: Clients::default(),
            refusals: Refusals::default(),
            writers: Writers::default(),
            logins: LoginThrottle::new(config),
            tokens: Mutex::default(),
            requesters: Requesters::default(),
            node,
            reported: Mutex::new(Reported::new()),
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
        if is_allowed {
            self.requesters.record(
                || self.node.platform.clock.instant(),
                client,
                operation,
                (resource, name),
            );
        } else {
            self.refusals.record_denial(
                client,
                operation,
                (resource, name),
                self.node.platform.clock.instant(),
            );
        }
        let operation = operation.name();
        let resource = resource.name();
        self.record(Event { client, operation, resource, name, is_allowed });
    }

    /// Returns whether `principal` may impersonate other users. Only super users may, and they
    /// exist only with an authorizer.
    pub(crate) fn may_impersonate(&self, principal: &str) -> bool {
        self.authorizer.as_ref().is_some_and(|authorizer| authorizer.is_super_user(principal))
    }

    /// Records an attempt to continue as another user. `name` has that user's principal and
    /// address.
    pub(crate) fn record_impersonation(&self, client: &Client, name: &str, is_allowed: bool) {
        self.record(Event { client, operation: IMPERSONATE, resource: "USER", name, is_allowed });
    }

    /// Records a change that a user has made to a link, or that was refused.
    pub(crate) fn record_link_change(&self, client: &Client, change: &str, is_allowed: bool) {
        let operation = Operation::Alter.name();
        self.audit(Event { client, operation, resource: "LINK", name: change, is_allowed });
    }

    /// Records a change that a link has copied from its source.
    pub(crate) fn record_copy(
        &self,
        link: &str,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) {
        let principal = format!("Link:{link}").into();
        let address = Ipv4Addr::UNSPECIFIED.into();
        let client = &Client::new(principal, address, "", Interface::Link);
        let operation = operation.name();
        let resource = resource.name();
        self.audit(Event { client, operation, resource, name, is_allowed: true });
    }

    /// Records that the console has accepted or refused a form. `name` is the path that the form
    /// was sent to.
    pub fn record_form(&self, client: &Client, name: &str, is_allowed: bool) {
        self.record(Event { client, operation: SUBMIT, resource: "FORM", name, is_allowed });
    }

    fn record(&self, event: Event<'_>) {
        self.audit(event);
        let Event { client, operation, resource, name, is_allowed } = event;
        let failure = (&client.principal, client.address, operation, resource, name);
        if !is_allowed && self.is_unreported(client, failure) {
            info!(
                principal = abridged(&client.principal), address = %client.address, client_id = abridged(&client.id),
                api = %client.interface, %operation, %resource, name = abridged(name), "refused an unauthorized request"
            );
        }
    }

    /// Records a login on a listener in the audit log.
    pub fn record_login(&self, client: &Client, listener: &str, is_allowed: bool) {
        self.audit(Event {
            client,
            operation: LOGIN,
            resource: "LISTENER",
            name: listener,
            is_allowed,
        });
    }

    /// Records a failed login on a listener. `user` is the name that the client has claimed, if the
    /// mechanism has one.
    pub fn record_failed_login(
        &self,
        client: &Client,
        listener: &str,
        mechanism: &str,
        user: Option<&str>,
    ) {
        let login = user.map_or_else(
            || mechanism.to_owned(),
            |user| format!("{mechanism} as {}", abridged(user)),
        );
        self.record_login(&Client { login: Some(login), ..client.clone() }, listener, false);
        if self.is_unreported(client, (client.address, listener, mechanism, user)) {
            info!(
                user = user.map(abridged), %mechanism, address = %client.address, client_id = abridged(&client.id), %listener,
                "a client failed to authenticate"
            );
        }
    }

    fn audit(&self, event: Event<'_>) {
        if let Some(audit) = &self.audit {
            audit.record(self.node.platform.clock.now(), event);
        }
    }

    fn is_unreported(&self, client: &Client, failure: impl Hash) -> bool {
        self.should_log(client.key(), failure)
    }

    /// Returns whether to log a failure that a tenant can repeat at will. Each distinct one is
    /// logged once a minute.
    pub(crate) fn should_log(&self, tenant: Tenant, failure: impl Hash) -> bool {
        let mut hasher = DefaultHasher::new();
        failure.hash(&mut hasher);
        self.reported.lock().insert(tenant, hasher.finish(), self.node.platform.clock.instant())
    }
}

/// Truncates text from a client for a log line.
fn abridged(text: &str) -> &str {
    &text[..text.floor_char_boundary(256)]
}

/// The hashes of the failures that were logged in the current interval.
#[derive(Debug)]
struct Reported {
    limit: LogLimit,
    failures: HashSet<u64>,
}

impl Reported {
    fn new() -> Self {
        Self { limit: LogLimit::new(REPORT_INTERVAL, REPORTS_MAX), failures: HashSet::new() }
    }

    /// Returns whether the failure should be logged.
    fn insert(&mut self, client: Tenant, failure: u64, now: Instant) -> bool {
        if self.limit.roll(now) {
            self.failures.clear();
        }
        !self.failures.contains(&failure)
            && self.limit.admit(client, now)
            && self.failures.insert(failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_is_logged_once_a_minute_up_to_a_limit_per_client() {
        let mut reported = Reported::new();
        let mut insert = |user: &str, failure: u64, seconds: u64| {
            let now = Instant(Duration::from_secs(seconds));
            reported.insert(Tenant::Principal(user.into()), failure, now)
        };
        assert_eq!([1, 1, 2].map(|failure| insert("eve", failure, 0)), [true, false, true]);
        assert!(!insert("eve", 1, 59));
        assert_eq!((0..1_000).filter(|failure| insert("eve", *failure, 60)).count(), REPORTS_MAX);
        assert!(insert("ada", 1_000, 60), "another client has its own limit");
    }
}
