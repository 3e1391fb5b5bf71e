//! `/deleted-topics`: the topics that can be undeleted.

use axum::response::Redirect;
use maud::{Html, html};
use protocol::acl::Operation;
use protocol::ids::{TimestampMs, TopicId};

use super::context::{PageContext, PageError, with_notes};
use super::controls::on_cluster;
use super::form::{Done, Form};
use super::layout::{percent_encode, scrolling_table};
use super::widgets::title;
use super::{numbers, paging, times};

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let mut all = cluster_query.call(cluster_query.admin.deleted_topics()).await?;
    let substring = context.fields.text("q").trim();
    all.retain(|topic| topic.name.contains(substring));
    all.sort_by(|one, other| (other.deleted_at, &one.name).cmp(&(one.deleted_at, &other.name)));
    let (topics, links) = paging::page(
        &all,
        context.fields.text("page"),
        &format!("/deleted-topics?q={}&page=", percent_encode(substring)),
    );
    let head = html! {
        th scope="col" { "Topic" }
        th.number.wide scope="col" { "Partitions" }
        th.number scope="col" { "Size" }
        th.wide scope="col" { (times::heading("Deleted")) }
        th.wide scope="col" { (times::heading("Kept until")) }
        th scope="col" { "Undelete as" }
    };
    let body = html! {
        @for topic in topics {
            tr {
                td.name { (topic.name) }
                td.number.wide { (topic.partitions) }
                td.number { (numbers::bytes(topic.bytes as f64)) }
                @for at in [topic.deleted_at, topic.purged_at] { td.time.wide { (times::element(TimestampMs(at), "%F %T")) } }
                td { (context.form("/deleted-topics", Some(on_cluster(Operation::Alter)), &html! {
                    input type="hidden" name="id" value=(TopicId(topic.id));
                    input name="name" value=(topic.name) aria-label="Name" required;
                    button { "Undelete" }
                })) }
            }
        }
    };
    let content = html! {
        (title("/topics", "Topics", "Deleted topics"))
        form.filter method="get" role="search" {
            input type="search" name="q" value=(substring) placeholder="Part of a name" aria-label="Part of a name";
            button { "Filter" }
        }
        @if topics.is_empty() { p.quiet { "There are no deleted topics to show." } } @else { (scrolling_table("Deleted topics", &head, &body)) (links) }
        p.quiet { "A topic returns with its records, its settings and the offsets of its groups. A disk that is under pressure purges it early." }
    };
    Ok(with_notes(&cluster_query, "Deleted topics", "/topics", &content))
}

pub(super) async fn undelete(form: Form) -> Redirect {
    let change = async {
        let name = form.fields.text("name").trim();
        let wanted = form.fields.text("id");
        let id = form
            .admin
            .deleted_topics()
            .await?
            .into_iter()
            .map(|topic| TopicId(topic.id))
            .find(|id| id.to_string() == wanted);
        form.admin
            .undelete_topic(
                id.ok_or_else(|| {
                    client::Error::Invalid("this topic can no longer be undeleted".into())
                })?,
                name,
            )
            .await?;
        let message = format!(
            "Undeleted topic {name}. Its retention.ms applies again in an hour, or when you change it."
        );
        Ok(Done { message, next: format!("/topics?q={}", percent_encode(name)) })
    };
    form.finish("/deleted-topics", change).await
}
