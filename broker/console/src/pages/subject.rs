//! `/schemas/{subject}`: the versions of a subject, the text of one, and its difference from
//! another.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::http::StatusCode;
use maud::{Html, html};
use schemas::{Reference, Version, escape};

use super::context::{PageContext, PageError, with_notes};
use super::layout::scrolling_table;
use super::subjects::{REGISTRY_LIMITER, address, topic_link};
use super::widgets::{or_dash, tile, title};
use super::{numbers, paging, schema_text};
use crate::query::ClusterQuery;
use crate::search::PAGE_WORKERS;

/// The reservation for two versions, their readable texts, and the markup.
const WORKSPACE_BYTES: usize = 8 << 20;

pub(super) async fn page(
    Path(subject): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let _permit = REGISTRY_LIMITER.acquire(context.allowance.tenant()).await;
    let _reservation = context.allowance.reserve_for_step(WORKSPACE_BYTES);
    let cluster_query = context.begin_query().await?;
    let registry = cluster_query.registry();
    let version = |number| cluster_query.ask_registry(registry.version(&subject, number));
    let mut all = cluster_query.ask_registry(registry.versions(&subject)).await?;
    all.reverse();
    let shown = version(context.fields.number("version")?).await?;
    let previous = all.iter().copied().find(|number| *number < shown.version);
    let old = match context.fields.number("against")?.or(previous) {
        Some(number) => Some(version(Some(number)).await?),
        None => None,
    };
    let compatibility = compatibility(&cluster_query, &subject).await;
    let versions = versions(&context, &cluster_query, &shown, &all).await;
    let head = html! {
        (title("/schemas", "Schemas", &subject))
        dl.tiles {
            (tile("Version", shown.version))
            (tile("Schema id", shown.id))
            (tile("Format", shown.format.to_string()))
            (tile("Compatibility", or_dash(compatibility)))
            (tile("Versions", numbers::whole(all.len() as u64)))
        }
        @if let Some(link) = topic_link(&context, &subject) { p { (link) } }
        @if all.len() > 1 { (choice(&shown, old.as_ref())) }
    };
    let references = references(&shown);
    let render = move || schema_text::sections(&shown, old.as_ref());
    let texts = PAGE_WORKERS.run(&context.allowance, render).await.ok_or_else(|| {
        PageError(StatusCode::SERVICE_UNAVAILABLE, "The schema cannot be shown.".into())
    })?;
    cluster_query.drop_broker_notes();
    let content = html! { (head) (texts) (references) h2 { "Versions" } (versions) };
    Ok(with_notes(&cluster_query, &subject, "/schemas", &content))
}

/// Returns the compatibility level that applies to a subject, if the user may see it.
async fn compatibility(cluster_query: &ClusterQuery, subject: &str) -> Option<String> {
    let target = format!("/config/{}?defaultToGlobal=true", escape(subject));
    let config = cluster_query
        .ask_registry(cluster_query.registry().call("GET", &target, None))
        .await
        .ok()?;
    config["compatibilityLevel"].as_str().map(str::to_owned)
}

/// Renders the form that chooses any two versions.
fn choice(shown: &Version, old: Option<&Version>) -> Html {
    html! {
        form.fields.panel method="get" action=(address(&shown.subject)) {
            label.short { span { "Show version" } input type="number" name="version" min="1" value=(shown.version); }
            label.short { span { "Compare with version" } input type="number" name="against" min="1" value=[old.map(|old_version| old_version.version)]; }
            button { "Show" }
        }
    }
}

fn references(shown: &Version) -> Html {
    let references = &shown.references;
    let head = html! {
        th scope="col" { "Name" }
        th scope="col" { "Subject" }
        th.number scope="col" { "Version" }
    };
    let body = html! {
        @for Reference { name, subject, version } in references {
            tr {
                td.name { code { (name) } }
                td.name { a href={ (address(&qualified(subject, &shown.subject))) "?version=" (version) } { (subject) } }
                td.number { (version) }
            }
        }
    };
    html! { @if !references.is_empty() { h2 { "References" } (scrolling_table("References", &head, &body)) } }
}

/// Returns the whole name of a referenced subject. Unless it names a context, it is in that of the
/// subject that refers to it.
fn qualified(subject: &str, referrer: &str) -> String {
    match referrer.strip_prefix(":.").and_then(|rest| rest.split_once(':')) {
        Some((context, _)) if !subject.starts_with(":.") => format!(":.{context}:{subject}"),
        _ => subject.to_owned(),
    }
}

/// Renders a page of the versions, with their ids.
async fn versions(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    shown: &Version,
    all: &[i32],
) -> Html {
    let here = address(&shown.subject);
    let pages = format!("{here}?version={}&page=", shown.version);
    let (rows, links) = paging::page(all, context.fields.text("page"), &pages);
    let ids = ids(cluster_query, &shown.subject, rows).await;
    let head = html! {
        th scope="col" { "Version" }
        th.number scope="col" { "Schema id" }
        th scope="col" { "Difference" }
    };
    let body = html! {
        @for &number in rows {
            @let is_shown = number == shown.version;
            tr {
                td { a href={ (here) "?version=" (number) } aria-current=[is_shown.then_some("true")] { "Version " (number) } }
                td.number { (or_dash(ids.get(&number).map(i32::to_string))) }
                td {
                    @if is_shown {
                        span.state { "shown" }
                    } @else {
                        @let old = number.min(shown.version);
                        @let new = number.max(shown.version);
                        a href={ (here) "?version=" (new) "&against=" (old) } { "From " (old) " to " (new) }
                    }
                }
            }
        }
    };
    html! { (scrolling_table("Versions", &head, &body)) (links) }
}

/// Returns the ids of as many versions as one step has time for. Each reply contains a schema, so
/// they are requested one by one.
async fn ids(cluster_query: &ClusterQuery, subject: &str, numbers: &[i32]) -> BTreeMap<i32, i32> {
    let registry = cluster_query.registry();
    let mut ids = BTreeMap::new();
    let step = async {
        for &number in numbers {
            ids.insert(number, registry.version(subject, Some(number)).await?.id);
        }
        Ok(())
    };
    if let Err(error) = cluster_query.ask_registry(step).await {
        cluster_query.add_note(format!("The ids of some versions are missing: {error}"));
    }
    ids
}
