//! The rules for listeners: their advertised addresses, and their authentication.

use super::Warning;
use crate::platform::is_loopback;

/// An advertised address.
#[derive(Clone, Debug)]
pub struct Advertised {
    /// The owner of the address, such as `broker 2`.
    pub owner: String,
    /// The advertised host.
    pub host: String,
    /// The hosts of the other nodes. One that is not a loopback address shows that the cluster is
    /// used across machines.
    pub peers: Vec<String>,
}

impl Advertised {
    /// Warns if other machines are told to connect to a loopback address.
    pub fn warning(&self) -> Option<Warning> {
        let Self { owner, host, peers } = self;
        (is_loopback(host) && !peers.iter().all(|peer| is_loopback(peer))).then(|| {
            Warning::new(
                format!("address of {owner}"),
                format!(
                    "it advertises the loopback address {host}, which other machines cannot reach"
                ),
                format!("set advertised.listeners of {owner} to a name that they can reach"),
            )
        })
    }
}

/// A listener.
#[derive(Clone, Debug)]
pub struct Listener {
    /// The name, with the broker if the facts cover several: `INTERNAL`, or `INTERNAL of broker 2`.
    pub name: String,
    /// The host that it is bound to; empty for all interfaces.
    pub bind_host: String,
    /// True if it requires SASL or a client certificate.
    pub authenticates: bool,
    /// True if its broker enforces access control lists.
    pub has_authorizer: bool,
}

impl Listener {
    /// Warns if an authorizer cannot distinguish the clients that connect from other machines.
    pub fn warning(&self) -> Option<Warning> {
        (self.has_authorizer && !self.authenticates && !is_loopback(&self.bind_host)).then(|| {
            Warning::new(
                format!("listener {}", self.name),
                "it does not authenticate clients: anyone who can reach it has the permissions of User:ANONYMOUS",
                "use SASL_SSL, or SSL with ssl.client.auth=required, or bind the listener to localhost",
            )
        })
    }
}
