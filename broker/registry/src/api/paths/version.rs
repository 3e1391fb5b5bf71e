//! `/subjects/{subject}/versions/{version}`: one version.

use std::collections::BTreeSet;

use protocol::acl::Operation;

use super::lists::SCHEMAS_MAX;
use super::subject::remove_subject_state;
use crate::api::access::GET;
use crate::api::call::{Call, VersionSelector};
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::reply;
use crate::api::view::View;
use crate::catalog::{Slot, SubjectVersion, Version};

pub(in crate::api) fn get(call: &mut Call<'_>) -> Outcome {
    let version = find(call, call.query.flag("deleted"))?;
    reply::json(&View::requested(call, version)?)
}

pub(in crate::api) fn text(call: &mut Call<'_>) -> Outcome {
    let version = find(call, call.query.flag("deleted"))?;
    reply::text(&View::requested(call, version)?.schema)
}

pub(in crate::api) fn referenced_by(call: &mut Call<'_>) -> Outcome {
    let referrers = call.catalog.referrers(&find(call, true)?.subject_version);
    let visible = referrers.filter(|version| {
        call.query.shows(version)
            && call.access.may(&[Operation::Describe], &version.subject_version.subject)
    });
    let ids: BTreeSet<i32> = visible.map(|version| version.id).collect();
    reply::page(call.query, SCHEMAS_MAX, ids)
}

pub(in crate::api) fn delete(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(&[Operation::Delete])?;
    let wanted = call.wanted()?;
    let is_permanent = call.query.flag("permanent");
    let version = wanted.of(call.catalog, &subject);
    let version = version.ok_or_else(|| not_found(call, &subject, wanted, true))?;
    call.require_writable(&subject)?;
    require_unreferenced(version, call.catalog.referrers(&version.subject_version), is_permanent)?;
    require_next_stage(version, is_permanent)?;
    let mut draft = call.draft();
    if is_permanent {
        draft.remove(&Slot::Version(version.subject_version.clone()));
        if call.catalog.versions(&subject).nth(1).is_none() {
            remove_subject_state(&mut draft, &subject);
        }
    } else {
        draft.delete_version(version);
    }
    call.commit_regardless_of_size(draft)?;
    reply::json(&version.subject_version.version)
}

/// Fails if a deletion would break one of `referrers`. The error does not name it, because the
/// caller may not be allowed to know it.
pub(super) fn require_unreferenced<'a>(
    version: &Version,
    mut referrers: impl Iterator<Item = &'a Version>,
    is_permanent: bool,
) -> Outcome<()> {
    if !referrers.any(|version| is_permanent || !version.is_deleted) {
        return Ok(());
    }
    let SubjectVersion { subject, version } = &version.subject_version;
    Err(Code::Referenced.because(format!(
        "One or more references exist to the schema {{subject={subject},version={version}}}. \
         Delete the schemas that refer to it first"
    )))
}

/// Fails unless a soft deletion comes first, and a permanent one second.
fn require_next_stage(version: &Version, is_permanent: bool) -> Outcome<()> {
    let SubjectVersion { subject, version: number } = &version.subject_version;
    match (version.is_deleted, is_permanent) {
        (false, false) | (true, true) => Ok(()),
        (true, false) => Err(Code::VersionSoftDeleted.because(format!(
            "Subject '{subject}' Version {number} was soft deleted. Set permanent=true to delete \
             permanently"
        ))),
        (false, true) => Err(Code::VersionNotSoftDeleted.because(format!(
            "Subject '{subject}' Version {number} was not deleted first before being permanently \
             deleted"
        ))),
    }
}

fn find<'a>(call: &Call<'a>, shows_deleted: bool) -> Outcome<&'a Version> {
    if let Some(import) = find_import(call, shows_deleted) {
        return Ok(import);
    }
    let named = call.subject(GET)?;
    let wanted = call.wanted()?;
    let catalog = call.catalog;
    let mut found =
        call.subjects_across_contexts(&named).filter_map(|subject| wanted.of(catalog, &subject));
    let found = found.find(|version| shows_deleted || !version.is_deleted);
    found.ok_or_else(|| not_found(call, &named, wanted, shows_deleted))
}

/// Finds a version of a foreign import. The latest one is the latest that the caller may use.
fn find_import<'a>(call: &Call<'a>, shows_deleted: bool) -> Option<&'a Version> {
    let name = call.foreign_import()?;
    let wanted = call.wanted().ok()?;
    let is_wanted = |version: &&Version| match wanted {
        VersionSelector::Latest => !version.is_deleted,
        VersionSelector::Number(number) => {
            version.subject_version.version == number && (shows_deleted || !version.is_deleted)
        }
    };
    let candidates = Vec::from_iter(call.catalog.versions(&name).filter(is_wanted));
    candidates.into_iter().rfind(|version| call.may_use_import(version))
}

fn not_found(
    call: &Call<'_>,
    subject: &str,
    wanted: VersionSelector,
    shows_deleted: bool,
) -> Failure {
    if call.catalog.versions(subject).any(|version| shows_deleted || !version.is_deleted) {
        wanted.not_found()
    } else {
        Failure::subject_not_found(subject)
    }
}
