//! A listener, resolved from the values in [`super::listeners`] and its security settings.

use client::warnings;

use super::definitions::{ClientAuth, Tls};
use super::listener_limits::ListenerLimits;
use super::listeners::{HostPort, ListenerName, SecurityProtocol};
use super::logins::Logins;

/// A listener, with its settings combined from `listeners`, `advertised.listeners` and the other
/// listener keys.
#[derive(Clone, Debug, PartialEq)]
pub struct Listener {
    /// The name.
    pub name: ListenerName,
    /// The security protocol.
    pub protocol: SecurityProtocol,
    /// The address to listen on. An empty host means all interfaces, and port 0 a free port.
    pub bind: HostPort,
    /// The address given to clients or other controllers; `None` if the listener is not advertised.
    /// An empty host stands for this machine's name, and port 0 for the port that was bound.
    pub advertised: Option<HostPort>,
    /// True if this is a controller listener, which is meant only for connections from controllers
    /// and brokers.
    pub for_controllers: bool,
    /// The certificates, if the listener uses TLS.
    pub tls: Option<Tls>,
    /// The SASL settings, if the listener requires authentication.
    pub logins: Option<Logins>,
    /// Its own limits on connections.
    pub limits: ListenerLimits,
}

impl Listener {
    /// Returns whether clients need a password, a token or a certificate.
    pub fn authenticates(&self) -> bool {
        let client_auth = self.tls.as_ref().map(|tls| tls.ssl_client_auth);
        self.logins.is_some() || client_auth == Some(ClientAuth::Required)
    }

    /// Describes the listener for the rules of [`client::warnings`].
    pub fn facts(&self, has_authorizer: bool) -> warnings::Listener {
        warnings::Listener {
            name: self.name.to_string(),
            bind_host: self.bind.host.clone(),
            authenticates: self.authenticates(),
            has_authorizer,
        }
    }
}
