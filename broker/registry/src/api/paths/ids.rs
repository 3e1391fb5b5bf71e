//! `/schemas/ids/{id}` and `/schemas/guids/{guid}`: the schema that a record names.

use std::collections::BTreeSet;

use protocol::acl::Operation;
use serde_json::json;
use uuid::Uuid;

use crate::api::call::Call;
use crate::api::failure::{Code, Outcome};
use crate::api::reply;
use crate::api::view::View;
use crate::catalog::{SubjectVersion, Version, subject};

pub(in crate::api) fn get(call: &mut Call<'_>) -> Outcome {
    let version = find(call)?;
    let mut view = View::requested(call, version)?;
    view.id = None;
    view.max_id =
        call.query.flag("fetchMaxId").then(|| call.catalog.greatest_id(version.context()));
    reply::json(&view)
}

pub(in crate::api) fn text(call: &mut Call<'_>) -> Outcome {
    let version = find(call)?;
    reply::text(&View::requested(call, version)?.schema)
}

pub(in crate::api) fn subjects(call: &mut Call<'_>) -> Outcome {
    let subjects: BTreeSet<&str> =
        subject_versions(call)?.into_iter().map(|found| &*found.subject).collect();
    reply::page(call.query, usize::MAX, subjects)
}

pub(in crate::api) fn versions(call: &mut Call<'_>) -> Outcome {
    let pairs = subject_versions(call)?
        .into_iter()
        .map(|found| json!({"subject": found.subject, "version": found.version}));
    reply::page(call.query, usize::MAX, pairs)
}

pub(in crate::api) fn get_by_guid(call: &mut Call<'_>) -> Outcome {
    let version = find_by_guid(call)?;
    let mut view = View::requested(call, version)?;
    view.subject = None;
    view.version = None;
    view.id = None;
    reply::json(&view)
}

pub(in crate::api) fn ids_of_guid(call: &mut Call<'_>) -> Outcome {
    let holders = with_same_content(call.catalog.with_guid(find_by_guid(call)?.guid));
    let visible = holders.filter(|version| {
        call.access.may(&[Operation::Describe], &version.subject_version.subject)
    });
    let ids: BTreeSet<(&str, i32)> =
        visible.map(|version| (version.context(), version.id)).collect();
    let ids =
        ids.iter().map(|(prefix, id)| json!({"context": subject::context_name(prefix), "id": id}));
    reply::page(call.query, usize::MAX, ids)
}

/// Returns a version with the path's id. The parameter `subject` selects the context. Without a
/// context of its own, it selects the first one in which a subject of its name has the id.
fn find<'a>(call: &Call<'a>) -> Outcome<&'a Version> {
    let text = call.request.segment("{id}");
    let id: i32 = text.parse().map_err(|_| Code::UnknownPath.because("HTTP 404 Not Found"))?;
    let named = call.request.qualify(call.query.text("subject").unwrap_or(""));
    let hint = call.catalog.alias_target(&named).unwrap_or(named);
    let (context, name) = subject::split(&hint);
    let hinted = match name {
        "" => None,
        _ => call
            .subjects_across_contexts(&hint)
            .find_map(|subject| version_with_id(call, &subject, id)),
    };
    if let Some(import) = hinted.filter(|version| call.may_use_import(version)) {
        return Ok(import);
    }
    let context = hinted.map_or(context, Version::context);
    call.access.first_permitted(
        text,
        hinted.into_iter().chain(with_same_content(call.catalog.versions_with_id(context, id))),
    )
}

fn version_with_id<'a>(call: &Call<'a>, subject: &str, id: i32) -> Option<&'a Version> {
    let holder = call.catalog.versions(subject).filter(|version| version.id == id).last()?;
    (call.catalog.content_of(holder.context(), id) == Some(&holder.content)).then_some(holder)
}

fn find_by_guid<'a>(call: &Call<'a>) -> Outcome<&'a Version> {
    let catalog = call.catalog;
    let text = call.request.segment("{guid}");
    let holders = Uuid::try_parse(text).into_iter().flat_map(|guid| catalog.with_guid(guid));
    call.access.first_permitted(text, with_same_content(holders))
}

/// Returns the subject versions that have the path's id, as far as the caller may describe them.
fn subject_versions<'a>(call: &Call<'a>) -> Outcome<BTreeSet<&'a SubjectVersion>> {
    let found = find(call)?;
    let holders = with_same_content(call.catalog.versions_with_id(found.context(), found.id));
    let subject_versions =
        holders.filter(|version| call.query.shows(version)).map(|version| &version.subject_version);
    Ok(subject_versions
        .filter(|found| call.access.may(&[Operation::Describe], &found.subject))
        .collect())
}

/// Leaves out the versions whose schema is not that of the first. Another registry may have given
/// one id to two schemas.
fn with_same_content<'a>(
    holders: impl Iterator<Item = &'a Version>,
) -> impl Iterator<Item = &'a Version> {
    let mut first = None;
    holders.filter(move |&holder| *first.get_or_insert(&holder.content) == &holder.content)
}
