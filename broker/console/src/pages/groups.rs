//! `/groups`: the groups of the cluster.

use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::extension::Backlog;

use super::context::{PageContext, PageError, with_notes};
use super::controls::group_badge;
use super::layout::{percent_encode, scrolling_table};
use super::words::NONE_FOUND;
use super::{numbers, paging};
use crate::consumers::{self, GroupLag};

/// The maximum number of topics that a row names.
const TOPICS_MAX: usize = 3;

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let substring = context.fields.text("q").trim();
    let is_wanted = |group: &str| {
        group.contains(substring) && context.may(Operation::Describe, ResourceType::Group, group)
    };
    let groups = consumers::groups(&cluster_query, None, is_wanted).await;
    let (rows, links) = paging::page(
        &groups,
        context.fields.text("page"),
        &format!("/groups?q={}&page=", percent_encode(substring)),
    );
    let content = html! {
        h1 { "Consumer groups" }
        form.filter method="get" action="/groups" role="search" {
            input type="search" name="q" value=(substring) placeholder="Part of a name" aria-label="Part of a name";
            button { "Filter" }
        }
        @if !groups.is_empty() {
            (table(rows))
            (links)
        } @else if !cluster_query.is_complete() {
            p.quiet { (NONE_FOUND) }
        } @else if substring.is_empty() {
            p { "There are no consumer groups to show. A group is created by its first consumer:" }
            pre.command { "sapwood topic consume TOPIC -g GROUP" }
        } @else {
            p.quiet { "No group has a name that contains " code { (substring) } "." }
        }
    };
    Ok(with_notes(&cluster_query, "Groups", "/groups", &content))
}

/// Renders a table of groups, each with its lag.
pub(super) fn table(groups: &[GroupLag]) -> Html {
    let head = html! {
        th scope="col" { "Group" }
        th scope="col" { "State" }
        th.number.wide scope="col" { "Members" }
        th.wide scope="col" { "Topics" }
        th.number.wide scope="col" { "Coordinator" }
        th.number.wide scope="col" { "Oldest unread" }
        th.number scope="col" { "Lag" }
    };
    let body = html! {
        @for group in groups {
            @let description = &group.description;
            @let topics = group.used_topics();
            @let backlog = Backlog::worst(&group.backlogs);
            tr {
                td.name { a href={ "/groups/" (percent_encode(&description.group)) } { (description.group) } @if description.is_share() || description.protocol_type == "streams" { " " span.state { (description.group_type.name()) } } }
                td { (group_badge(&description.state, backlog.as_ref().map_or("", |backlog| backlog.trend().name()))) @if backlog.as_ref().is_some_and(|backlog| backlog.deleted_unread > 0) { " " span.state.poor { "lost records" } } }
                td.number.wide { (description.members.len()) }
                td.name.wide {
                    @for (at, topic) in topics.iter().take(TOPICS_MAX).enumerate() {
                        @if at > 0 { ", " }
                        (topic)
                    }
                    @if topics.len() > TOPICS_MAX { " and " (topics.len() - TOPICS_MAX) " more" }
                }
                td.number.wide { (description.coordinator) }
                td.number.wide { (time(backlog.and_then(|backlog| backlog.age_ms))) }
                td.number { (lag(group)) }
            }
        }
    };
    scrolling_table("Consumer groups", &head, &body)
}

/// Formats a time in milliseconds that may be absent.
pub(super) fn time(ms: Option<i64>) -> String {
    super::widgets::or_dash(ms.map(numbers::milliseconds))
}

/// Formats the lag of a group, as a lower bound if it is unknown in some partitions.
pub(super) fn lag(group: &GroupLag) -> String {
    format!("{}{}", if group.is_complete() { "" } else { "≥\u{a0}" }, numbers::whole(group.lag()))
}
