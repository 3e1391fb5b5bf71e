//! Authorization.

use crate::check::Check;
use crate::definition::{READ_ONLY, section};

section! {
    /// With `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer`,
    /// Kafka's own authorizer, users can only do what the access control lists (ACLs) allow.
    /// `sapwood acl` and `kafka-acls.sh` manage them. Brokers connect to each other as users, too,
    /// and must be among the super users. [Security](../operating/security.md#rights) lists the
    /// permissions that each operation requires.
    Authorization, "Authorization";

    /// The authorizer. If it is empty, every client can perform all operations.
    authorizer_class_name: String = "authorizer.class.name", "", Check::Any, READ_ONLY;
    /// The users that can perform all operations, as a semicolon-separated list:
    /// `User:admin;User:broker`.
    super_users: String = "super.users", "", Check::Any, READ_ONLY;
    /// If true, all users can access resources that have no ACLs.
    allow_everyone_if_no_acl_found: bool = "allow.everyone.if.no.acl.found", "false", Check::Any, READ_ONLY;
    /// If true, a controller listener that does not authenticate its peers treats all of them as
    /// nodes of the cluster. Anyone who can connect to it can then change users and ACLs, so only
    /// set this on a network that you trust. Sapwood-specific.
    controller_listener_allow_anonymous: bool = "controller.listener.allow.anonymous", "false", Check::Any, READ_ONLY;
}

impl Authorization {
    /// Returns the principals in `super.users`.
    pub fn super_users(&self) -> impl Iterator<Item = &str> {
        self.super_users.split(';').map(str::trim).filter(|name| !name.is_empty())
    }

    /// Returns whether the configuration trusts everyone who connects to a controller listener that
    /// does not authenticate its peers.
    pub fn trusts_anonymous_nodes(&self) -> bool {
        self.controller_listener_allow_anonymous
            || self.super_users().any(|user| user == "User:ANONYMOUS")
    }
}
