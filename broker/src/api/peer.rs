//! The peer of a connection, and the listener that it is connected to.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::meter::Pause;
use crate::auth::{ListenerAuth, Login, Shown};
use crate::node::audit::{ANONYMOUS, Client, Interface};
use crate::telemetry::Present;

/// The address and the identity of a client.
#[derive(Debug)]
pub(crate) struct Origin {
    pub(crate) address: IpAddr,
    /// The principal that has logged in.
    pub(crate) user: Shown,
    /// The principal of the certificate.
    pub(crate) certified: Shown,
}

/// The type of nodes that a listener provides access to (KIP-919).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndpointType {
    /// Brokers, for clients of all kinds.
    Brokers,
    /// Controllers, for each other and for administrators.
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

/// The client at the other end of a connection.
#[derive(Debug)]
pub(crate) struct Peer {
    /// The address of the client.
    pub(crate) address: SocketAddr,
    /// The name of the listener that it is connected to.
    pub(crate) listener: Arc<str>,
    /// The type of nodes behind that listener.
    pub(crate) endpoint_type: EndpointType,
    /// Counts the connection for its client library, if the client has named it in ApiVersions (KIP-511).
    pub(crate) software: Option<Present>,
    /// The state of its login.
    pub(crate) login: Login,
    /// The time for which it is throttled.
    pub(crate) pause: Pause,
    /// True if it is a follower, which has no quotas.
    pub(crate) copies: bool,
    /// The principal of its certificate, if it has presented one.
    shown: Shown,
    /// The principal that has logged in, for the lanes.
    user: Shown,
}

impl Peer {
    pub(crate) fn new(address: SocketAddr, listener: Arc<str>, shown: Shown) -> Self {
        let (endpoint_type, login) = (EndpointType::Brokers, Login::Needless);
        Self {
            address,
            listener,
            endpoint_type,
            software: None,
            login,
            pause: Pause::default(),
            copies: false,
            shown,
            user: Shown::default(),
        }
    }

    /// Returns the principal that its rights depend on: that of the login, or else that of the certificate.
    pub(crate) fn principal(&self) -> Arc<str> {
        match &self.login {
            Login::Known { session, .. } => Arc::clone(&session.principal),
            _ => self.shown.get().map_or_else(|| ANONYMOUS.into(), Arc::clone),
        }
    }

    /// Returns the peer as the sender of a request, for authorization and the audit log.
    pub(super) fn client(&self, id: &str, interface: Interface) -> Client {
        Client::new(self.principal(), self.address.ip(), id, interface)
    }

    /// Returns the identity by which it shares turns with others. It is updated when the client logs in.
    pub(crate) fn origin(&self) -> Origin {
        let (user, certified) = (Arc::clone(&self.user), Arc::clone(&self.shown));
        Origin { address: self.address.ip(), user, certified }
    }

    /// Records the principal, if the client has logged in.
    pub(super) fn note_login(&self) {
        if let Some(session) = self.login.session() {
            // A client that authenticates again keeps its principal.
            self.user.get_or_init(|| Arc::clone(&session.principal));
        }
    }

    /// Returns whether it is authenticated, by a login or a certificate.
    pub(crate) fn is_known(&self) -> bool {
        self.login.session().is_some() || self.shown.get().is_some()
    }

    /// Returns the peer for a listener that requires a login.
    pub(crate) fn asked(self, door: Arc<ListenerAuth>) -> Self {
        Self { login: Login::at(door), ..self }
    }

    /// Returns the peer for a controller listener.
    pub(crate) fn of_controllers(self) -> Self {
        Self { endpoint_type: EndpointType::Controllers, ..self }
    }
}
