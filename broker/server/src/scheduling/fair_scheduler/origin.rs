//! The origin of a connection, which determines its tenant.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use super::Tenant;

/// The address and the identity of a client. The cells are set when it authenticates.
#[derive(Clone, Debug)]
pub struct Origin {
    /// The client's address.
    pub address: IpAddr,
    /// The principal that has logged in.
    pub user: Arc<OnceLock<Arc<str>>>,
    /// The principal of the certificate.
    pub tls_principal: Arc<OnceLock<Arc<str>>>,
}

impl Origin {
    /// Returns the origin of a client that has not authenticated yet.
    pub fn new(address: IpAddr) -> Self {
        Self { address, user: Arc::default(), tls_principal: Arc::default() }
    }

    pub(super) fn tenant(&self) -> Tenant {
        Tenant::of(self.user.get().or_else(|| self.tls_principal.get()), self.address)
    }
}
