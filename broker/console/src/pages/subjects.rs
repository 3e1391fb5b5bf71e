//! `/schemas`: the subjects of the schema registry. The registry decides which of them the user may
//! see.

use axum::http::StatusCode;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use schemas::{RegistryError, escape};
use server::scheduling::TenantLimiter;

use super::admission::refusal;
use super::context::{PageContext, PageError, with_notes};
use super::layout::{is_for_restricted_user, percent_encode, scrolling_table};
use super::paging;
use crate::query::ClusterQuery;
use crate::search::PAGE_WORKERS;

/// The ends of the names of a topic's subjects, each with the part of a record that it describes.
const PARTS: [(&str, &str); 2] = [("-key", "Keys"), ("-value", "Values")];

/// Limits the pages that ask the registry at once, and with them the memory for its replies.
pub(super) static REGISTRY_LIMITER: TenantLimiter = TenantLimiter::new(4, 1);

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let _permit = REGISTRY_LIMITER.acquire(context.allowance.tenant()).await;
    let cluster_query = context.begin_query().await?;
    let content = match cluster_query.ask_registry(cluster_query.registry().subjects()).await {
        Ok(subjects) => list(&context, subjects).await?,
        Err(RegistryError::Absent(_)) => html! {
            p { "The schema registry is not enabled. To enable it, set " code { "schema.registry.enable=true" } " for all brokers." }
            p { "This needs no restart. Serializers also need a port, such as " code { "schema.registry.listener=0.0.0.0:8081" } "." }
        },
        Err(error) => return Err(error.into()),
    };
    cluster_query.drop_broker_notes();
    Ok(with_notes(&cluster_query, "Schemas", "/schemas", &html! { h1 { "Schemas" } (content) }))
}

/// Renders a page of the subjects that match the search.
async fn list(context: &PageContext, mut subjects: Vec<String>) -> Result<Html, PageError> {
    let part = context.fields.text("q").trim();
    let wanted = part.to_owned();
    let allowance = context.allowance.clone();
    let narrow = move || {
        let reservation = allowance.try_reserve(
            subjects.iter().map(|subject| size_of_val(subject) + subject.len()).sum(),
        )?;
        subjects.retain(|subject| subject.contains(&wanted));
        Some((subjects, reservation))
    };
    let narrowed = PAGE_WORKERS.run(&context.allowance, narrow).await;
    let (subjects, _reservation) = narrowed.flatten().ok_or_else(refusal)?;
    let address = format!("/schemas?q={}&page=", percent_encode(part));
    let (rows, links) = paging::page(&subjects, context.fields.text("page"), &address);
    Ok(html! {
        form.filter method="get" action="/schemas" role="search" {
            input type="search" name="q" value=(part) placeholder="Part of a name" aria-label="Part of a name";
            button { "Filter" }
        }
        @if !rows.is_empty() {
            (table(context, rows))
            (links)
        } @else if part.is_empty() {
            p { "There are no subjects to show. A serializer creates a subject when it registers its first schema." }
        } @else {
            p.quiet { "No subject has a name that contains " code { (part) } "." }
        }
    })
}

fn table(context: &PageContext, subjects: &[String]) -> Html {
    let head = html! { th scope="col" { "Subject" } th scope="col" { "Describes" } };
    let body = html! {
        @for subject in subjects {
            tr {
                td.name { a href=(address(subject)) { (subject) } }
                td.name { (topic_link(context, subject).unwrap_or_else(|| html! { "–" })) }
            }
        }
    };
    scrolling_table("Subjects", &head, &body)
}

/// Returns the address of a subject's page.
pub(super) fn address(subject: &str) -> String {
    format!("/schemas/{}", percent_encode(subject))
}

/// Renders a link to the topic after which a subject is named, if the topic exists and the user may
/// describe it.
pub(super) fn topic_link(context: &PageContext, subject: &str) -> Option<Html> {
    let (topic, part) =
        PARTS.iter().find_map(|(end, part)| Some((subject.strip_suffix(end)?, part)))?;
    let is_visible = context.may(Operation::Describe, ResourceType::Topic, topic)
        && context.broker.image().topic(topic).is_some();
    is_visible.then(|| html! { (part) " of " a href={ "/topics/" (topic) } { (topic) } })
}

/// Renders the links to the subjects of a topic. A topic's page does not depend on the registry, so
/// a failure renders nothing.
pub(super) async fn of_topic(cluster_query: &ClusterQuery, topic: &str) -> Html {
    let registry = cluster_query.registry();
    let mut links = Vec::new();
    for (end, part) in PARTS {
        let subject = format!("{topic}{end}");
        // Unlike a request for the subject, a list leaves no denial in the audit log.
        let target = format!("/subjects?subjectPrefix={}&limit=1", escape(&subject));
        let Ok(listed) = cluster_query.ask_registry(registry.call("GET", &target, None)).await
        else {
            break;
        };
        if listed[0] == subject {
            links.push(html! { dt { (part) } dd { a href=(address(&subject)) { (subject) } } });
        }
    }
    html! { @if !links.is_empty() { h2 { "Schemas" } dl.facts { @for link in links { (link) } } } }
}

impl From<RegistryError> for PageError {
    fn from(error: RegistryError) -> Self {
        let status = match &error {
            RegistryError::Absent(_) | RegistryError::Refused { status: 404, .. } => {
                StatusCode::NOT_FOUND
            }
            RegistryError::Refused { status: 401 | 403, .. } => StatusCode::FORBIDDEN,
            RegistryError::Refused { status: 429, .. } => StatusCode::TOO_MANY_REQUESTS,
            RegistryError::Refused { status: 400..500, .. } => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        // The cause of an outage may name a broker.
        if status.is_server_error() && is_for_restricted_user() {
            Self(status, "The schema registry does not answer. Try again later.".into())
        } else {
            Self(status, format!("The schemas cannot be shown: {error}"))
        }
    }
}
