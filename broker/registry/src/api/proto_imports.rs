//! The permissions for imported `.proto` files, whose subjects belong to no topic.
//!
//! Confluent's serializers register each import under the name of its file, which many tenants may
//! share. So without an ACL for that name, a caller may use single versions: those that it has
//! registered itself, and those that its schemas import. A caller who sends the same file as
//! another gets a version of its own, with the same id. It never sees a file that it has not sent,
//! and that none of its topics needs. A name that an ACL covers is not shared: no other user adds
//! to it.

use std::collections::BTreeSet;

use protocol::acl::Operation;

use super::access::GET;
use super::call::Call;
use super::failure::Outcome;
use crate::catalog::{Version, subject};

/// The maximum number of versions that are visited to find a schema that imports a file.
const ENTRIES_MAX: usize = 5_000;

impl Call<'_> {
    /// Returns whether a subject is an imported file, for whose name the caller has no ACL.
    pub(super) fn is_foreign_import(&self, name: &str) -> bool {
        name.ends_with(".proto")
            && subject::split(name).0.is_empty()
            && self.catalog.alias_target(name).is_none()
            && !self.access.may(GET, name)
    }

    /// Returns whether a version is a foreign import that the caller may get all the same.
    pub(super) fn may_use_import(&self, version: &Version) -> bool {
        let name = &version.subject_version.subject;
        if !self.is_foreign_import(name)
            || self.context.caller_permissions.is_denied(Operation::Read, name)
        {
            return false;
        }
        // A depth-first search through the schemas that import it, directly or not.
        let mut visited = BTreeSet::from([&version.subject_version]);
        let mut pending = vec![version];
        while let Some(next) = pending.pop() {
            let owner = self.catalog.owner_of(next);
            let is_own_file = owner.is_some()
                && owner.as_ref() == self.context.owner
                && self.is_foreign_import(&next.subject_version.subject);
            if is_own_file || self.access.may(GET, &next.subject_version.subject) {
                return true;
            }
            for referrer in self.catalog.referrers(&next.subject_version).take(ENTRIES_MAX) {
                if visited.len() < ENTRIES_MAX && visited.insert(&referrer.subject_version) {
                    pending.push(referrer);
                }
            }
        }
        false
    }

    /// Fails unless the caller may get a referenced version. Only a denial is audited.
    pub(super) fn require_reference(&self, version: &Version) -> Outcome<()> {
        if self.may_use_import(version) {
            return Ok(());
        }
        self.access.require_reference(&version.subject_version.subject)
    }

    /// Returns the path's subject, if it is a foreign import, and the caller is a user.
    pub(super) fn foreign_import(&self) -> Option<String> {
        let named = self.scope();
        (self.context.owner.is_some() && self.is_foreign_import(&named)).then_some(named)
    }

    /// Returns whether the caller may add versions of its own to a foreign import.
    pub(super) fn may_add_to_import(&self, name: &str) -> bool {
        let caller_permissions = self.context.caller_permissions;
        caller_permissions.may_share_name(name)
            && !caller_permissions.is_denied(Operation::Write, name)
    }
}
