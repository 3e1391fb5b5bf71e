//! The permissions that subjects need. The ACLs of a subject's topic decide.

use protocol::acl::Operation;

use super::CallerPermissions;
use super::failure::{Code, Failure, Outcome};
use crate::catalog::{Version, subject};

/// Consumers and producers may both get a topic's schemas.
pub(super) const GET: &[Operation] = &[Operation::Read, Operation::Write];

/// Only an ACL for all topics matches this name.
const ALL_TOPICS: &str = "*";

/// The caller's permissions, in terms of subjects.
#[derive(Clone, Copy)]
pub(super) struct Access<'a>(pub(super) &'a dyn CallerPermissions);

impl Access<'_> {
    /// Returns whether the caller has one of these permissions for a subject. It is not audited.
    pub(super) fn may(self, operations: &[Operation], subject: &str) -> bool {
        self.granted(operations, subject).is_some()
    }

    /// Returns whether the caller has a permission for the cluster. It is not audited.
    pub(super) fn may_on_cluster(self, operation: Operation) -> bool {
        self.0.may(operation, None)
    }

    /// Fails unless the caller has one of these permissions for a subject.
    pub(super) fn require(self, operations: &[Operation], subject: &str) -> Outcome<()> {
        let topic = topic_of(subject);
        let operation = self.granted(operations, subject).or(operations.first().copied());
        if operation.is_some_and(|operation| self.0.require(operation, Some(topic))) {
            return Ok(());
        }
        let names: Vec<String> =
            operations.iter().map(|operation| format!("{operation:?}")).collect();
        Err(Code::Denied.because(format!(
            "User is denied operation {} on Subject: {subject}. It needs an ACL for the topic \
             '{topic}'",
            names.join(" or ")
        )))
    }

    pub(super) fn require_on_cluster(self, operation: Operation) -> Outcome<()> {
        if self.0.require(operation, None) {
            return Ok(());
        }
        Err(Code::Denied.because(format!(
            "User is denied operation {operation:?} on the cluster. It needs an ACL for the cluster"
        )))
    }

    /// Fails unless the caller may get a referenced subject. Only a denial is audited.
    pub(super) fn require_reference(self, subject: &str) -> Outcome<()> {
        if self.may(GET, subject) { Ok(()) } else { self.require(GET, subject) }
    }

    /// Fails unless the caller may change the settings of a subject, or those of a whole context.
    pub(super) fn require_to_configure(self, scope: &str) -> Outcome<()> {
        match subject::split(scope).1 {
            "" => self.require_on_cluster(Operation::Alter),
            _ => self.require(&[Operation::AlterConfigs], scope),
        }
    }

    /// Fails unless the caller may see the settings of a subject. Those of contexts are public.
    pub(super) fn require_to_see_settings(self, scope: &str) -> Outcome<()> {
        let operations = [Operation::DescribeConfigs, Operation::Read, Operation::Write];
        match subject::split(scope).1 {
            "" => Ok(()),
            _ => self.require(&operations, scope),
        }
    }

    /// Returns the first of the versions with an id that the caller may get. The error does not
    /// tell an id that the caller may not get from one that does not exist.
    pub(super) fn first_permitted<'v>(
        self,
        id: &str,
        holders: impl Iterator<Item = &'v Version>,
    ) -> Outcome<&'v Version> {
        let mut holders = holders.peekable();
        let first = holders.peek().copied();
        let chosen =
            holders.find(|version| self.may(GET, &version.subject_version.subject)).or(first);
        // The audit log gets the denial in both cases.
        let audited = chosen.map_or(ALL_TOPICS, |version| &*version.subject_version.subject);
        let is_allowed = self.require(GET, audited).is_ok();
        chosen.filter(|_| is_allowed).ok_or_else(|| self.unknown_id(id))
    }

    fn unknown_id(self, id: &str) -> Failure {
        if self.may(GET, ALL_TOPICS) {
            return Code::SchemaNotFound.because(format!("Schema {id} not found"));
        }
        Code::Denied.because(format!(
            "User is denied operation Read on schema {id}, or it does not exist. It needs an ACL \
             for the topic of one of the schema's subjects"
        ))
    }

    fn granted(self, operations: &[Operation], subject: &str) -> Option<Operation> {
        operations.iter().copied().find(|&operation| self.0.may(operation, Some(topic_of(subject))))
    }
}

/// Returns the topic whose ACLs apply to a subject. It keeps the prefix of the subject's context.
fn topic_of(subject: &str) -> &str {
    subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key")).unwrap_or(subject)
}
