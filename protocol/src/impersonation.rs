//! Impersonation: a super user's connection continues as another user. Sapwood adds it to
//! ApiVersions in a tagged field (KIP-482).
//!
//! Other brokers skip the field, so a broker confirms the switch by repeating the field in its
//! response.

use core::net::IpAddr;
use std::collections::BTreeMap;

use bytes::Bytes;

use crate::tags;

/// The user on whose behalf a connection sends its requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Impersonation {
    /// The user's principal, such as `User:ada`.
    pub principal: String,
    /// The address that the user connects from. ACLs may depend on it.
    pub address: IpAddr,
}

impl Impersonation {
    /// The maximum size of the field, which holds the address, a space and the principal.
    const BYTES_MAX: usize = 1024;

    /// Reads the user from tagged fields. Returns `None` if the field is missing or invalid.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let field =
            fields.get(&tags::IMPERSONATION).filter(|field| field.len() <= Self::BYTES_MAX)?;
        let (address, principal) = str::from_utf8(field).ok()?.split_once(' ')?;
        Some(Self { principal: principal.to_owned(), address: address.parse().ok()? })
    }

    /// Returns the user as tagged fields.
    pub fn to_fields(&self) -> BTreeMap<i32, Bytes> {
        BTreeMap::from([(
            tags::IMPERSONATION,
            format!("{} {}", self.address, self.principal).into(),
        )])
    }
}
