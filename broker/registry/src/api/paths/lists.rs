//! `/subjects` and `/schemas`: lists across subjects.

use protocol::acl::Operation;

use crate::api::access::GET;
use crate::api::call::Call;
use crate::api::failure::Outcome;
use crate::api::reply;
use crate::api::view::View;
use crate::catalog::{Version, subject};

/// The maximum number of schemas in a response, as in Confluent's registry.
pub(super) const SCHEMAS_MAX: usize = 1000;

/// The start of a `subjectPrefix` that selects all contexts.
const ALL_CONTEXTS: &str = ":*:";

pub(in crate::api) fn subjects(call: &mut Call<'_>) -> Outcome {
    let default = if call.request.context.is_some() { "" } else { ALL_CONTEXTS };
    let versions = selected(call, default);
    let deleted = call.query.flag("deleted");
    let deleted_only = call.query.flag("deletedOnly");
    let listed = by_subject(&versions).filter(|versions| {
        let is_deleted = versions.iter().all(|version| version.is_deleted);
        if deleted_only { is_deleted } else { deleted || !is_deleted }
    });
    let names = listed.map(|versions| &versions[0].subject_version.subject);
    let names = names.filter(|name| call.access.may(&[Operation::Describe], name));
    reply::page(call.query, usize::MAX, names)
}

pub(in crate::api) fn schemas(call: &mut Call<'_>) -> Outcome {
    let mut versions = selected(call, "");
    let deleted = call.query.flag("deleted");
    let latest_only = call.query.flag("latestOnly");
    versions.retain(|version| deleted || !version.is_deleted);
    let allowed = by_subject(&versions)
        .filter(|version| call.access.may(GET, &version[0].subject_version.subject));
    let listed = allowed.flat_map(|all| if latest_only { &all[all.len() - 1..] } else { all });
    reply::page(call.query, SCHEMAS_MAX, listed.map(|version| View::stored(version)))
}

/// Returns the versions of the subjects that `subjectPrefix` selects.
fn selected<'a>(call: &Call<'a>, default: &str) -> Vec<&'a Version> {
    let prefix = call.query.text("subjectPrefix").unwrap_or(default);
    if let Some(start) = prefix.strip_prefix(ALL_CONTEXTS) {
        let all = call.catalog.versions_below("");
        return all
            .filter(|version| subject::split(&version.subject_version.subject).1.starts_with(start))
            .collect();
    }
    let prefix = call.request.qualify(prefix);
    let context = subject::split(&prefix).0;
    call.catalog.versions_below(&prefix).filter(|version| version.context() == context).collect()
}

/// Splits sorted versions into those of each subject. No part is empty.
fn by_subject<'a, 'v>(versions: &'a [&'v Version]) -> impl Iterator<Item = &'a [&'v Version]> {
    versions.chunk_by(|a, b| a.subject_version.subject == b.subject_version.subject)
}
