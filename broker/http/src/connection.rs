//! The identity of the client on an HTTP connection.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use server::access::audit::{Client, Interface};
use server::scheduling::{Origin, Tenant};

use crate::login::Verified;

/// An HTTP connection, with the address and the login of its client.
#[derive(Debug)]
pub struct HttpConnection {
    address: SocketAddr,
    /// The connection is scheduled as the first user that logs in on it.
    origin: Origin,
    /// The principal of its last login.
    principal: Mutex<Option<Arc<str>>>,
    pub(crate) verified: Mutex<Option<Verified>>,
    is_admitted: AtomicBool,
}

impl HttpConnection {
    pub(crate) fn new(address: SocketAddr) -> Arc<Self> {
        let origin = Origin::new(address.ip());
        Arc::new(Self {
            address,
            origin,
            principal: Mutex::default(),
            verified: Mutex::default(),
            is_admitted: AtomicBool::new(false),
        })
    }

    /// Returns its identity for the broker's scheduler.
    pub(crate) fn origin(&self) -> Origin {
        self.origin.clone()
    }

    /// Returns the address of the client.
    pub fn address(&self) -> IpAddr {
        self.address.ip()
    }

    /// Returns the principal of its certificate.
    pub fn tls_principal(&self) -> Option<&Arc<str>> {
        self.origin.tls_principal.get()
    }

    /// Describes it for the audit log.
    pub fn client(&self, principal: Arc<str>) -> Client {
        Client::new(principal, self.address(), "", Interface::Http)
    }

    /// Records a login. Returns whether the last one was by another principal.
    pub(crate) fn change_principal(&self, principal: &Arc<str>) -> bool {
        self.origin.user.get_or_init(|| Arc::clone(principal));
        self.principal.lock().replace(Arc::clone(principal)).as_ref() != Some(principal)
    }

    /// Records that one of its requests has had the login that the port requires.
    pub fn admit(&self) {
        self.is_admitted.store(true, Relaxed);
    }

    /// Returns whether it was ever admitted.
    pub(crate) fn is_admitted(&self) -> bool {
        self.is_admitted.load(Relaxed)
    }

    /// Returns the tenant of its last request.
    pub fn tenant(&self) -> Tenant {
        Tenant::of(self.principal.lock().as_ref(), self.address())
    }
}
