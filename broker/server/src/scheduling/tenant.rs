//! The unit of fairness for resources that clients share.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

/// The principal of an unauthenticated client, as in Kafka.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// A client's principal, or its address if it has not authenticated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tenant {
    /// An authenticated principal, such as `User:ada`.
    Principal(Arc<str>),
    /// The address of an anonymous client.
    Address(IpAddr),
}

impl Tenant {
    /// Returns the tenant of a client.
    pub fn of(principal: Option<&Arc<str>>, address: IpAddr) -> Self {
        let principal = principal.filter(|principal| ***principal != *ANONYMOUS);
        principal.cloned().map_or(Self::Address(address), Self::Principal)
    }
}

impl fmt::Display for Tenant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Principal(principal) => f.write_str(principal),
            Self::Address(address) => address.to_canonical().fmt(f),
        }
    }
}
