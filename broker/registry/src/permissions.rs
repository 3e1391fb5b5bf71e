//! The permissions of a caller. A request may be answered several times, but the audit log gets
//! each decision once.

use parking_lot::Mutex;
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use server::access::permissions::Permissions;

use crate::api::CallerPermissions;

/// A decision for the audit log.
#[derive(Debug, PartialEq, Eq)]
enum AuditEntry {
    /// An operation on a topic, or else on the cluster.
    Operation(Operation, Option<String>),
    /// A new version of an imported file, which needs no ACL for its name.
    Import(String),
}

/// The permissions that one request uses.
#[derive(Debug)]
pub(crate) struct AuditedPermissions {
    permissions: Permissions,
    entries: Mutex<AuditEntries>,
}

#[derive(Debug, Default)]
struct AuditEntries {
    all: Vec<AuditEntry>,
    /// The number of those at the start that the audit log has.
    audited: usize,
}

impl AuditedPermissions {
    pub(crate) fn new(permissions: Permissions) -> Self {
        Self { permissions, entries: Mutex::default() }
    }

    /// Forgets the decisions for an answer that had no effect.
    pub(crate) fn discard(&self) {
        let AuditEntries { all, audited } = &mut *self.entries.lock();
        all.truncate(*audited);
    }

    /// Records the decisions for an answer that is about to have an effect.
    pub(crate) fn audit(&self) {
        let AuditEntries { all, audited } = &mut *self.entries.lock();
        for entry in &all[*audited..] {
            let _ = match entry {
                AuditEntry::Operation(operation, topic) => {
                    let (resource, name) = resource(topic.as_deref());
                    self.permissions.require(*operation, resource, name)
                }
                AuditEntry::Import(subject) => {
                    self.permissions.record(Operation::Write, ResourceType::Topic, subject, true)
                }
            };
        }
        *audited = all.len();
    }
}

impl CallerPermissions for AuditedPermissions {
    fn require(&self, operation: Operation, topic: Option<&str>) -> bool {
        if !self.permissions.are_unchecked() {
            let entry = AuditEntry::Operation(operation, topic.map(str::to_owned));
            let mut entries = self.entries.lock();
            if !entries.all.contains(&entry) {
                entries.all.push(entry);
            }
        }
        self.may(operation, topic)
    }

    fn is_denied(&self, operation: Operation, topic: &str) -> bool {
        self.permissions.is_denied(operation, topic)
    }

    fn may_share_name(&self, name: &str) -> bool {
        self.permissions.may_write_any_topic() && !self.permissions.has_own_acl(name)
    }

    fn record_import(&self, subject: &str) {
        self.entries.lock().all.push(AuditEntry::Import(subject.to_owned()));
    }

    fn may(&self, operation: Operation, topic: Option<&str>) -> bool {
        let (resource, name) = resource(topic);
        self.permissions.allows(operation, resource, name)
    }
}

fn resource(topic: Option<&str>) -> (ResourceType, &str) {
    topic.map_or((ResourceType::Cluster, CLUSTER_NAME), |topic| (ResourceType::Topic, topic))
}
