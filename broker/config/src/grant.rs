//! Grants: the users on whose behalf a broker acts on a group's settings
//! (docs/decisions/delegated-work.md).
//!
//! A grant is stored beside its setting, under a key of its own. No API shows such a key, and a
//! client can only set it to `self`.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

/// The user that has set a key, and the address of its request. ACLs depend on both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The principal, such as `User:ada`.
    pub principal: Arc<str>,
    /// The address of the client.
    pub address: IpAddr,
}

/// A group key that makes the broker act for the user that has set it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DelegatingKey {
    /// The key that users set.
    pub name: &'static str,
    /// The key that stores its [`Grant`].
    pub grant: &'static str,
}

impl DelegatingKey {
    /// The dead letter topic.
    pub const TOPIC: Self = Self {
        name: "errors.deadletterqueue.topic.name",
        grant: "sapwood.grant.dead.letter.topic",
    };
    /// The key that copies records into dead letters.
    pub const COPY: Self = Self {
        name: "errors.deadletterqueue.copy.record.enable",
        grant: "sapwood.grant.dead.letter.copy",
    };
    /// All such keys.
    pub const ALL: [Self; 2] = [Self::TOPIC, Self::COPY];

    /// Returns whether two values of this key mean the same.
    pub fn is_same(self, one: &str, other: &str) -> bool {
        let [one, other] = [one, other].map(str::trim);
        if self == Self::COPY { one.eq_ignore_ascii_case(other) } else { one == other }
    }

    /// Returns whether this value makes the broker act.
    pub fn is_active(self, value: &str) -> bool {
        !self.is_same(value, if self == Self::COPY { "false" } else { "" })
    }
}

impl Grant {
    /// The prefix of a grant in a request to the controller, if the grant must replace the stored
    /// one even though the key's value is unchanged. It is never stored.
    pub const TAKEOVER: &str = "self ";

    /// Returns whether this key stores a grant.
    pub fn is_key(key: &str) -> bool {
        DelegatingKey::ALL.iter().any(|delegating| delegating.grant == key)
    }

    /// Parses the stored form, such as `10.0.0.1 User:ada`.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, principal) = text.split_once(' ')?;
        Some(Self { principal: principal.into(), address: address.parse().ok()? })
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.address, self.principal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_keeps_every_character_of_a_principal() {
        let text = "::1 User:CN=Ada Lovelace, O=x ";
        let grant = Grant::parse(text).expect("it is valid");
        assert_eq!(&*grant.principal, "User:CN=Ada Lovelace, O=x ");
        assert_eq!(grant.to_string(), text);
        assert_eq!(Grant::parse("User:ada"), None);
    }
}
