//! The audit log.

use crate::check::{Check, at_least};
use crate::definition::{READ_ONLY, section};

/// The operation names in Kafka's protocol.
const OPERATIONS: &[&str] = &[
    "ALL",
    "READ",
    "WRITE",
    "CREATE",
    "DELETE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
    "CREATE_TOKENS",
    "DESCRIBE_TOKENS",
];

section! {
    /// The audit log records operations and logins, each with the user, the address, the resource,
    /// and whether it was allowed. Each entry is a line of JSON, written to a file, a topic, or
    /// both. [Security](../operating/security.md#who-did-what) has an example.
    Audit, "Audit log";

    /// The file for the audit log; empty for none. It is reopened for each write, so that it can be
    /// rotated at any time. Sapwood-specific.
    audit_log_file: String = "audit.log.file", "", Check::Any, READ_ONLY;
    /// The topic for the audit log; empty for none. Set its `retention.ms`, and use ACLs to
    /// restrict who can read it. Sapwood-specific.
    audit_log_topic: String = "audit.log.topic", "", Check::Any, READ_ONLY;
    /// The operations that are logged when they are allowed; `ALL` logs every request. Denied
    /// operations and logins are always logged. Sapwood-specific.
    audit_log_allowed: Vec<String> = "audit.log.allowed", "CREATE,DELETE,ALTER,ALTER_CONFIGS,CREATE_TOKENS", Check::Among(OPERATIONS), READ_ONLY;
    /// The maximum number of denied operations and failed logins that are logged per second for one
    /// principal, or for one address if the client has not authenticated. The limit for all clients
    /// together is ten times as high. Entries over the limit are dropped, and the next entry that
    /// is logged says how many were dropped. Sapwood-specific.
    audit_log_denied_per_second: i32 = "audit.log.denied.per.second", "100", at_least(1), READ_ONLY;
}
