//! `/sapwood/check`: the problems of the stored records.

use std::collections::BTreeSet;

use protocol::acl::Operation;
use serde::Serialize;
use serde_json::json;

use crate::api::access::Access;
use crate::api::call::Call;
use crate::api::failure::Outcome;
use crate::api::{imports, reply};
use crate::catalog::{Catalog, Version};

/// The maximum number of problems in a response.
const PROBLEMS_MAX: usize = 1000;

#[derive(Serialize)]
struct Problem {
    kind: &'static str,
    message: String,
}

pub(in crate::api) fn get(call: &mut Call<'_>) -> Outcome {
    call.access.require_on_cluster(Operation::Describe)?;
    report(call.catalog, call.access)
}

pub(in crate::api) fn accept(call: &mut Call<'_>) -> Outcome {
    call.access.require_on_cluster(Operation::Alter)?;
    if call.catalog.unaccepted_offset().is_none() {
        return report(call.catalog, call.access);
    }
    let mut draft = call.draft();
    draft.accept_unreadable();
    let after = call.commit_regardless_of_size(draft)?;
    report(&after, call.access)
}

fn report(catalog: &Catalog, access: Access<'_>) -> Outcome {
    let versions = || catalog.versions_below("");
    let of_versions = versions().flat_map(|version| {
        [duplicate_id(catalog, access, version), missing_reference(catalog, access, version)]
    });
    let problems = std::iter::once(unreadable(catalog)).chain(of_versions).flatten();
    let problems: Vec<Problem> = problems.take(PROBLEMS_MAX).collect();
    let live = versions().filter(|version| !version.is_deleted);
    let subjects: BTreeSet<&str> = live.map(|version| &*version.subject_version.subject).collect();
    let ids: BTreeSet<(i32, &str)> =
        versions().map(|version| (version.id, version.context())).collect();
    reply::json(&json!({
        "problems": problems,
        "subjects": subjects.len(),
        "schemas": ids.len(),
        "bytes": catalog.bytes(),
        "readOnly": catalog.unaccepted_offset().is_some(),
    }))
}

fn unreadable(catalog: &Catalog) -> Option<Problem> {
    let message = format!(
        "_schemas has unreadable records, the last at offset {}. They may have held ids, so the \
         registry is read-only until their loss is accepted",
        catalog.unaccepted_offset()?
    );
    Some(Problem { kind: "unreadable", message })
}

fn duplicate_id(catalog: &Catalog, access: Access<'_>, version: &Version) -> Option<Problem> {
    let first = catalog.versions_with_id(version.context(), version.id).next()?;
    (first.content != version.content).then(|| {
        let first = name(access, first);
        let second = name(access, version);
        let message = format!(
            "Id {} belongs to {first}, but {second} has it too, with another schema. Register that \
             schema again after deleting its version",
            version.id
        );
        Problem { kind: "duplicate_id", message }
    })
}

fn missing_reference(catalog: &Catalog, access: Access<'_>, version: &Version) -> Option<Problem> {
    let mut references = version.content.references.iter();
    references.any(|reference| imports::target(catalog, version.context(), reference).is_none()).then(|| {
        let message = format!(
            "A reference of {} does not exist. Import the referenced version, or delete this one",
            name(access, version)
        );
        Problem { kind: "missing_reference", message }
    })
}

fn name(access: Access<'_>, version: &Version) -> String {
    if access.may(&[Operation::Describe], &version.subject_version.subject) {
        format!(
            "version {} of subject '{}'",
            version.subject_version.version, version.subject_version.subject
        )
    } else {
        "a subject that you may not describe".into()
    }
}
