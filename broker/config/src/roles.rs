//! The roles of a process: broker, controller, or both.

use super::value::{Kind, Value, members};

/// The roles of this process (`process.roles`); at least one of the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    /// True if the process stores partitions and serves clients.
    pub broker: bool,
    /// True if the process is a controller.
    pub controller: bool,
}

impl Roles {
    /// The valid members of the list.
    pub const TEXTS: &'static [&'static str] = &["broker", "controller"];
}

impl Value for Roles {
    const KIND: Kind = Kind::List;
    type Read = Self;

    fn parse(text: &str) -> Result<Self, String> {
        let has = |role| members(text).any(|member| member == role);
        let roles = Self { broker: has("broker"), controller: has("controller") };
        if roles.broker || roles.controller {
            Ok(roles)
        } else {
            Err("it must be broker, controller, or both".into())
        }
    }
}
