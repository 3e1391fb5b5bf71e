//! The peer of a connection, and the listener that it is connected to.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use protocol::impersonation::Impersonation;
use protocol::{ApiKey, ErrorCode};

use crate::Broker;
use crate::access::audit::{ANONYMOUS, Client, Interface};
use crate::access::auth::{ListenerAuth, Login, PrincipalCell};
use crate::access::clients::{Activity, ActivityGuard};
use crate::access::permissions::Permissions;
use crate::access::refusals::FailedLogin;
use crate::queues::sessions::SessionGuard;
use crate::scheduling::{MemoryPool, Origin, PermitSlot, Tenant};
use crate::telemetry::SoftwareGuard;

/// The type of node that a listener provides access to (KIP-919).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndpointType {
    /// Brokers, for clients of all kinds.
    Brokers,
    /// Controllers, for other nodes and for administrators.
    Controllers,
}

impl EndpointType {
    /// Returns Kafka's code.
    pub(super) const fn code(self) -> i8 {
        match self {
            Self::Brokers => 1,
            Self::Controllers => 2,
        }
    }
}

/// The time in milliseconds for which a connection is throttled after its next response.
#[derive(Clone, Debug, Default)]
pub(crate) struct ThrottleTime(Arc<AtomicU64>);

impl ThrottleTime {
    /// Returns the throttle time that is due, and resets it.
    pub(crate) fn take(&self) -> Option<Duration> {
        let due = self.0.swap(0, Ordering::Relaxed);
        (due > 0).then(|| Duration::from_millis(due))
    }

    /// Returns the throttle time that is due, in milliseconds.
    pub(super) fn millis(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn at_least(&self, pause: Duration) {
        let millis = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
        self.0.fetch_max(millis, Ordering::Relaxed);
    }
}

/// The client at the other end of a connection.
#[derive(Debug)]
pub(crate) struct ClientConnection {
    /// The address of the client.
    pub(crate) address: SocketAddr,
    /// The name of the listener that it is connected to.
    pub(crate) listener: Arc<str>,
    /// The type of node behind that listener.
    pub(crate) endpoint_type: EndpointType,
    /// Counts this connection in the metrics for its client software, if the client named its
    /// software in ApiVersions (KIP-511).
    pub(crate) software: Option<SoftwareGuard>,
    /// True if that software is Sapwood's own client.
    pub(super) is_sapwood: bool,
    /// Its entry in the list of clients. `None` whenever its name may have changed.
    pub(super) activity: Option<ActivityGuard>,
    /// The state of its login.
    pub(crate) login: Login,
    /// The time for which it is throttled.
    pub(crate) pause: ThrottleTime,
    /// True if it is a follower, which has no quotas.
    pub(crate) is_follower: bool,
    /// The memory in bytes that its last request holds until the response is complete. A handler
    /// adds the memory that its parked request needs beyond that.
    pub(crate) request_cost: usize,
    /// Passes the permit of a response beyond its tenant's headroom to the connection.
    pub(crate) permit_slot: PermitSlot,
    /// True if its client id or its fetch says that it is another node.
    claims_node: bool,
    /// Its memory pool, once it has logged in.
    memory_pool: OnceLock<MemoryPool>,
    /// The principal of its certificate, if it has presented one.
    tls_principal: PrincipalCell,
    /// True once the audit log has had the chance to record its certificate.
    is_audited: bool,
    /// The principal that SASL has authenticated, for the fair scheduler.
    user: PrincipalCell,
    /// The principal that a super user has switched the connection to.
    impersonated: Option<Arc<str>>,
    /// The share sessions that it has opened, which end with it.
    pub(crate) share_sessions: Vec<SessionGuard>,
}

/// The part of a peer that a request keeps while it waits for another broker.
#[derive(Debug)]
pub(super) struct Identity {
    address: SocketAddr,
    listener: Arc<str>,
    principal: Arc<str>,
    pause: ThrottleTime,
}

impl Identity {
    /// Returns a peer that is authorized and metered like the original.
    pub(super) fn to_peer(&self) -> ClientConnection {
        let peer = ClientConnection::new(
            self.address,
            Arc::clone(&self.listener),
            PrincipalCell::default(),
        );
        ClientConnection {
            impersonated: Some(Arc::clone(&self.principal)),
            pause: self.pause.clone(),
            ..peer
        }
    }
}

impl ClientConnection {
    pub(crate) fn new(
        address: SocketAddr,
        listener: Arc<str>,
        tls_principal: PrincipalCell,
    ) -> Self {
        let endpoint_type = EndpointType::Brokers;
        let login = Login::NotRequired;
        Self {
            address,
            listener,
            endpoint_type,
            software: None,
            is_sapwood: false,
            activity: None,
            login,
            pause: ThrottleTime::default(),
            is_follower: false,
            request_cost: 0,
            permit_slot: PermitSlot::default(),
            claims_node: false,
            memory_pool: OnceLock::new(),
            tls_principal,
            is_audited: false,
            user: PrincipalCell::default(),
            impersonated: None,
            share_sessions: Vec::new(),
        }
    }

    pub(super) fn identity(&self) -> Identity {
        let listener = Arc::clone(&self.listener);
        let pause = self.pause.clone();
        Identity { address: self.address, listener, principal: self.principal(), pause }
    }

    /// Returns the principal to authorize: the impersonated one, the SASL principal, or else the
    /// one from the certificate.
    pub(crate) fn principal(&self) -> Arc<str> {
        if let Some(principal) = &self.impersonated {
            return Arc::clone(principal);
        }
        match &self.login {
            Login::Authenticated { session, .. } => Arc::clone(&session.principal),
            _ => self.tls_principal.get().map_or_else(|| ANONYMOUS.into(), Arc::clone),
        }
    }

    /// Returns whether the connection may still be switched to another user: it has completed its
    /// login, and has not been switched yet. Before the login its principal is anonymous, and that
    /// principal may be a super user for the sake of another listener.
    pub(super) fn can_impersonate(&self) -> bool {
        self.login.is_accepted() && self.impersonated.is_none()
    }

    /// Authorizes, meters and audits all later requests as those of `user`.
    pub(super) fn impersonate(&mut self, user: &Impersonation) {
        self.impersonated = Some(user.principal.as_str().into());
        self.address.set_ip(user.address);
        self.claims_node = false;
        self.memory_pool.take();
        self.activity = None;
    }

    /// Returns its entry in the list of clients. A client that has not logged in has none.
    pub(super) fn track(&mut self, broker: &Broker, client_id: &str) -> Option<Arc<Activity>> {
        if self.activity.as_ref().is_none_or(|known| *known.client_id != *client_id)
            && self.login.is_accepted()
        {
            let software = self.software.as_ref().map(SoftwareGuard::name).unwrap_or_default();
            let now = broker.node.platform.clock.instant();
            self.activity = Some(broker.access.clients.track(
                &self.memory_pool(broker),
                self.address.ip(),
                [&self.principal(), client_id, &software],
                now,
            ));
        }
        self.activity()
    }

    /// Returns the entry of the current request.
    pub(super) fn activity(&self) -> Option<Arc<Activity>> {
        self.activity.as_ref().map(|guard| Arc::clone(&guard.activity))
    }

    /// Returns the peer as the sender of a request, for authorization and the audit log.
    pub(super) fn client(&self, id: &str, interface: Interface) -> Client {
        Client::new(self.principal(), self.address.ip(), id, interface)
    }

    /// Returns the client's identity for the fair scheduler. The returned value is updated when the
    /// client authenticates.
    pub(crate) fn origin(&self) -> Origin {
        let user = Arc::clone(&self.user);
        let tls_principal = Arc::clone(&self.tls_principal);
        Origin { address: self.address.ip(), user, tls_principal }
    }

    /// Returns the tenant whose share of the broker the client uses.
    pub(crate) fn tenant(&self) -> Tenant {
        let principal = self.impersonated.as_ref().or(self.user.get()).or(self.tls_principal.get());
        Tenant::of(principal, self.address.ip())
    }

    /// Returns the memory pool for the client's reservations.
    pub(crate) fn memory_pool(&self, broker: &Broker) -> MemoryPool {
        if !self.login.is_accepted() {
            // A client that reauthenticates keeps its memory pool.
            let known = self.memory_pool.get().cloned();
            return known.unwrap_or_else(|| broker.memory_pools.of(&self.tenant()));
        }
        let open = || {
            let memory_pools = if self.is_node(broker) {
                &broker.inter_broker_memory
            } else {
                &broker.memory_pools
            };
            memory_pools.of(&self.tenant())
        };
        self.memory_pool.get_or_init(open).clone()
    }

    /// Records that the peer claims to be another node. It then uses the inter-broker memory
    /// budget, if it has the listener and the permission of one. Each claim checks that again,
    /// because this broker may learn of the ACL after the first.
    pub(super) fn claim_node(&mut self, broker: &Broker) {
        self.claims_node = true;
        let uses_client_budget = self
            .memory_pool
            .get()
            .is_some_and(|pool| !pool.belongs_to(&broker.inter_broker_memory));
        if uses_client_budget && self.is_node(broker) {
            self.memory_pool.take();
        }
    }

    fn is_node(&self, broker: &Broker) -> bool {
        let client = || self.client("", Interface::Api(ApiKey::Fetch));
        self.claims_node
            && *self.listener == *broker.config().cluster.inter_broker.as_str()
            && Permissions::new(&broker.access, client).may_act_as_node()
    }

    /// Audits the login of a client that its certificate identifies. Only the first call has an
    /// effect.
    pub(crate) fn audit_certificate(&mut self, broker: &Broker) {
        let is_first = !std::mem::replace(&mut self.is_audited, true);
        if is_first
            && matches!(self.login, Login::NotRequired)
            && self.tls_principal.get().is_some()
        {
            broker.access.record_login(&self.client("", Interface::Tls), &self.listener, true);
        }
    }

    /// Records that the client was refused before it named a user. `reason` completes "cannot log
    /// in: ".
    pub(super) fn record_refused_login(
        &self,
        broker: &Broker,
        id: &str,
        code: ErrorCode,
        reason: &str,
    ) {
        let login = FailedLogin {
            address: self.address.ip(),
            client_id: id,
            user: None,
            is_configured_user: false,
            code,
            reason,
        };
        broker.access.refusals.record_failed_login(login, broker.node.platform.clock.instant());
    }

    /// Records the principal, if the client has authenticated.
    pub(super) fn record_principal(&self) {
        if let Some(session) = self.login.session() {
            // A client that authenticates again keeps its principal.
            self.user.get_or_init(|| Arc::clone(&session.principal));
        }
    }

    /// Returns whether it has completed its first login, or needs none. This stays true while it
    /// reauthenticates.
    pub(crate) fn has_logged_in(&self) -> bool {
        self.login.is_accepted() || self.user.get().is_some()
    }

    /// Returns whether it is authenticated, by SASL or a certificate.
    pub(crate) fn is_authenticated(&self) -> bool {
        self.login.session().is_some() || self.tls_principal.get().is_some()
    }

    /// Marks the peer as connected to a listener that requires SASL.
    pub(crate) fn requiring_login(self, auth: Arc<ListenerAuth>) -> Self {
        Self { login: Login::required(auth), ..self }
    }

    /// Marks the peer as connected to a controller listener.
    pub(crate) fn on_controller_listener(self) -> Self {
        Self { endpoint_type: EndpointType::Controllers, ..self }
    }
}
