//! `/subjects/{subject}`: lookups, the list of versions, and deletion.

use protocol::acl::Operation;

use super::version::require_unreferenced;
use crate::api::access::GET;
use crate::api::call::Call;
use crate::api::candidate::Candidate;
use crate::api::failure::{Code, Failure, Outcome};
use crate::api::reply;
use crate::api::submission::Submission;
use crate::api::view::View;
use crate::catalog::{Draft, Slot, Version};

pub(in crate::api) fn look_up(call: &mut Call<'_>) -> Outcome {
    if let Some(import) = call.foreign_import() {
        let mut versions = visible(call, &import);
        versions.retain(|version| call.may_use_import(version));
        // With no usable version, the answer must not depend on those of others.
        let found = if versions.is_empty() { None } else { find(call, &import, &versions)? };
        return reply::json(&View::requested(call, found.ok_or_else(Failure::schema_not_found)?)?);
    }
    let named = call.subject(GET)?;
    let mut failure = Failure::subject_not_found(&named);
    for subject in call.subjects_across_contexts(&named) {
        let versions = visible(call, &subject);
        if versions.is_empty() {
            continue;
        }
        let found = match find(call, &subject, &versions) {
            // Its references need not exist in the other contexts.
            Err(Failure::Refused(_)) if subject != named => None,
            found => found?,
        };
        match found {
            Some(version) => return reply::json(&View::requested(call, version)?),
            None if subject == named => failure = Failure::schema_not_found(),
            None => {}
        }
    }
    Err(failure)
}

pub(in crate::api) fn latest_with_metadata(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(GET)?;
    let versions = visible(call, &subject);
    if versions.is_empty() {
        return Err(Failure::subject_not_found(&subject));
    }
    let query = call.query;
    let found = versions.into_iter().rfind(|version| {
        let mut pairs = query.all("key").zip(query.all("value"));
        version.content.metadata.is_some()
            && pairs.all(|(key, value)| version.content.property(key) == Some(value))
    });
    reply::json(&View::requested(call, found.ok_or_else(Failure::schema_not_found)?)?)
}

pub(in crate::api) fn versions(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(&[Operation::Describe])?;
    let deleted = call.query.flag("deleted");
    let deleted_only = call.query.flag("deletedOnly");
    let as_negative = call.query.flag("deletedAsNegative");
    let shows_deleted = deleted || deleted_only || as_negative;
    if !call.catalog.versions(&subject).any(|version| shows_deleted || !version.is_deleted) {
        return Err(Failure::subject_not_found(&subject));
    }
    let numbers = call.catalog.versions(&subject).filter_map(|version| {
        let number = version.subject_version.version;
        if !version.is_deleted {
            (as_negative || !deleted_only).then_some(number)
        } else if as_negative {
            Some(number.saturating_neg())
        } else {
            shows_deleted.then_some(number)
        }
    });
    reply::page(call.query, usize::MAX, numbers)
}

pub(in crate::api) fn delete(call: &mut Call<'_>) -> Outcome {
    let subject = call.subject(&[Operation::Delete])?;
    let is_permanent = call.query.flag("permanent");
    let versions = deletable(call, &subject, is_permanent)?;
    call.require_writable(&subject)?;
    for version in &versions {
        let others = call.catalog.referrers(&version.subject_version);
        let others =
            others.filter(|other| other.subject_version.subject != version.subject_version.subject);
        require_unreferenced(version, others, is_permanent)?;
    }
    let mut draft = call.draft();
    if is_permanent {
        for version in versions.iter() {
            draft.remove(&Slot::Version(version.subject_version.clone()));
        }
        remove_subject_state(&mut draft, &subject);
    } else {
        draft.delete_subject(&subject);
    }
    call.commit_regardless_of_size(draft)?;
    reply::json(&versions.iter().map(|version| version.subject_version.version).collect::<Vec<_>>())
}

/// Removes the soft deletion, the configuration and the mode of a subject whose last version is
/// gone.
pub(super) fn remove_subject_state(draft: &mut Draft, subject: &str) {
    draft.forget_deletion(subject);
    // Another registry may have stored versions under the bare name of a context.
    if !crate::catalog::subject::split(subject).1.is_empty() {
        draft.remove(&Slot::Config(subject.into()));
        draft.remove(&Slot::Mode(subject.into()));
    }
}

fn visible<'a>(call: &Call<'a>, subject: &str) -> Vec<&'a Version> {
    call.catalog.versions(subject).filter(|version| call.query.shows(version)).collect()
}

fn find<'a>(
    call: &mut Call<'_>,
    subject: &str,
    versions: &[&'a Version],
) -> Outcome<Option<&'a Version>> {
    let submission: Submission = call.request.body()?;
    if !submission.has_schema() {
        return Ok(None);
    }
    Candidate::new(call, subject, submission)?.find_either(call, versions)
}

/// Returns the versions that a deletion of the subject affects.
fn deletable<'a>(call: &Call<'a>, subject: &str, is_permanent: bool) -> Outcome<Vec<&'a Version>> {
    let (deleted, live): (Vec<&Version>, Vec<&Version>) =
        call.catalog.versions(subject).partition(|version| version.is_deleted);
    match (is_permanent, live.is_empty()) {
        (_, true) if deleted.is_empty() => Err(Failure::subject_not_found(subject)),
        (true, true) => Ok(deleted),
        (false, false) => Ok(live),
        (true, false) => Err(Code::SubjectNotSoftDeleted.because(format!(
            "Subject '{subject}' was not deleted first before being permanently deleted"
        ))),
        (false, true) => Err(Code::SubjectSoftDeleted.because(format!(
            "Subject '{subject}' was soft deleted.Set permanent=true to delete permanently"
        ))),
    }
}
