//! `/groups/{group}`: the members of a group, and its committed offsets.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Redirect;
use client::admin::GroupMember;
use client::error::Kind;
use client::untrusted::command_line;
use futures::future::join;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::extension::Backlog;
use protocol::ids::TopicName;

use super::chart::{Line, chart};
use super::context::{PageContext, PageError, with_notes};
use super::controls::{badge, tabs};
use super::form::{Done, Form};
use super::layout::{percent_encode, scrolling_table};
use super::record_query::repeat;
use super::widgets::title;
use super::{groups, numbers, paging, queue, topology};
use crate::consumers::{self, GroupLag, Position};
use crate::lag_history::{self, Samples};
use crate::observer::{PeerQuery, answers};
use crate::query::ClusterQuery;

/// The maximum number of partitions that the row of a member names.
const ASSIGNED_MAX: usize = 24;

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let peer_query = PeerQuery::LagHistory(name.clone());
    let (group, samples) = Box::pin(join(
        find(&context, &cluster_query, &name),
        answers(&context.console.observer, &context.broker, &peer_query),
    ))
    .await;
    let group = group?;
    let description = &group.description;
    let needs = (Operation::Delete, ResourceType::Group, name.as_str());
    let warning =
        "The group loses its committed offsets. Stop its consumers first. This cannot be undone.";
    // Each of the three lists has its own page number.
    let address = |list: &str| {
        let others: Vec<_> =
            ["topics", "offsets", "members"].into_iter().filter(|other| *other != list).collect();
        format!("/groups/{}?{}{list}=", percent_encode(&name), repeat(&context.fields, &others))
    };
    let mut backlogs = Vec::from_iter(&group.backlogs);
    backlogs.sort_by_key(|backlog| std::cmp::Reverse((backlog.trend(), backlog.age_ms)));
    let (backlogs, topic_links) =
        paging::page(&backlogs, context.fields.text("topics"), &address("topics"));
    let mut by_lag = Vec::from_iter(&group.positions);
    by_lag.sort_by_key(|position| std::cmp::Reverse(position.lag()));
    let (offsets, offset_links) =
        paging::page(&by_lag, context.fields.text("offsets"), &address("offsets"));
    let (shown, member_links) =
        paging::page(&description.members, context.fields.text("members"), &address("members"));
    let queue = if description.is_share() {
        Some(
            Box::pin(queue::section(
                &context,
                &cluster_query,
                &group,
                context.fields.text("offsets"),
                &address("offsets"),
            ))
            .await,
        )
    } else {
        None
    };
    let content = html! {
        (heading(&name, "Overview"))
        (tiles(&group))
        @if let Some(queue) = &queue { (queue) }
        (lag_chart(&context, &group, samples))
        @if !backlogs.is_empty() { h2 { "Unread records" } (unread(backlogs)) (topic_links) }
        @if queue.is_none() { h2 { "Committed offsets" } (positions(&group, offsets)) (offset_links) }
        (topology::section(&context, description, shown))
        h2 { "Members" }
        (members(shown))
        (member_links)
        h2 { "On the command line" }
        pre.command { (command_line("sapwood group lag", &name, "--watch")) "\n" (command_line("sapwood group seek", &name, "--to start")) }
        (context.deletion(&format!("/groups/{}/delete", percent_encode(&name)), needs, warning))
    };
    Ok(with_notes(&cluster_query, &name, "/groups", &content))
}

fn tiles(group: &GroupLag) -> Html {
    let description = &group.description;
    html! {
        dl.tiles {
            div { dt { "State" } dd { (description.state) } }
            div { dt { "Lag" } dd { (groups::lag(group)) } }
            @if let Some(worst) = Backlog::worst(&group.backlogs) {
                div { dt { "Trend" } dd { (badge(worst.trend().name())) } }
                div { dt { "Oldest unread" } dd { (groups::time(worst.age_ms)) } }
            }
            div { dt { "Members" } dd { (description.members.len()) } }
            div { dt { "Type" } dd { (description.group_type.name()) } }
            div { dt { "Assignor" } dd { @if description.assignor.is_empty() { "–" } @else { (description.assignor) } } }
            div { dt { "Coordinator" } dd { "Broker\u{a0}" (description.coordinator) } }
        }
    }
}

/// Returns a group, or the reason why it cannot be shown.
pub(super) async fn find(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    name: &str,
) -> Result<GroupLag, PageError> {
    // Looking for a coordinator would create this topic.
    if context.broker.image().topic(TopicName::CONSUMER_OFFSETS).is_none() {
        return Err(PageError(StatusCode::NOT_FOUND, "The cluster has no groups yet.".into()));
    }
    consumers::group(cluster_query, name).await.map_err(|error| {
        let is_outage = matches!(error.kind(), Kind::Unreachable | Kind::Failed);
        let PageError(status, reason) = error.into();
        let cause = format!(
            "The group's coordinator is not available. {}",
            cluster_query.notes().join(" ")
        );
        PageError(status, if is_outage { format!("{cause} {reason}") } else { reason })
    })
}

/// Renders the name of a group, and the links to its pages. `here` is the label of the current one.
pub(super) fn heading(name: &str, here: &str) -> Html {
    let page = |(path, label): (&str, &str)| {
        (format!("/groups/{}{path}", percent_encode(name)), label.into())
    };
    html! { (title("/groups", "Groups", name)) (tabs(&[("", "Overview"), ("/reset", "Reset offsets")].map(page), here)) }
}

pub(super) async fn delete(Path(name): Path<String>, form: Form) -> Redirect {
    let change = async {
        form.confirm(&name)?;
        let deleted = form.admin.delete_groups(&[&name]).await?;
        deleted.into_iter().try_for_each(|(_, deleted)| deleted)?;
        Ok(Done { message: format!("Deleted group {name}."), next: "/groups".into() })
    };
    form.finish(&format!("/groups/{}", percent_encode(&name)), change).await
}

/// Draws the samples that the brokers have of the group's lag, and ends the line at the current
/// lag.
fn lag_chart(context: &PageContext, group: &GroupLag, samples: Vec<Samples>) -> Html {
    let mut points =
        lag_history::points(&samples.into_iter().flatten().collect(), context.broker.wall_time());
    match points.last_mut() {
        None => {
            return html! { p.quiet { "The chart of the lag begins with the coordinator's next sample." } };
        }
        Some(last) if group.is_complete() => *last = group.lag() as f32,
        Some(_) => {}
    }
    let lines = [Line { name: "records", points }];
    html! { div.charts { (chart("Lag over time", &lines, |lag| numbers::whole(lag as i64))) } }
}

fn unread(backlogs: &[&Backlog]) -> Html {
    let head = html! {
        th scope="col" { "Topic" }
        th scope="col" { "Trend" }
        th.number scope="col" { "Oldest unread" }
        th.number.wide scope="col" { "No progress for" }
        th.number.wide scope="col" { "Catches up in" }
        th.number.wide scope="col" { "Deleted in" }
        th.number.wide scope="col" { "Deleted unread" }
    };
    let body = html! {
        @for backlog in backlogs {
            tr {
                td.name { a href={ "/topics/" (backlog.topic) } { (backlog.topic) } }
                td { (badge(backlog.trend().name())) }
                td.number { (groups::time(backlog.age_ms)) }
                @for ms in [backlog.age_ms.map(|_| backlog.stalled_ms), backlog.catch_up_ms, backlog.expires_ms] { td.number.wide { (groups::time(ms)) } }
                td.number.wide { (numbers::whole(backlog.deleted_unread)) }
            }
        }
    };
    scrolling_table("Unread records", &head, &body)
}

fn positions(group: &GroupLag, shown: &[&Position]) -> Html {
    if group.positions.is_empty() {
        return html! { p.quiet { "The group has not committed any offsets." } };
    }
    let members = group.description.members.iter();
    let owners: BTreeMap<_, _> = members
        .flat_map(|member| member.assignment.iter().map(move |partition| (partition, member)))
        .collect();
    let largest_lag = group.positions.iter().filter_map(Position::lag).max().unwrap_or(0);
    let head = html! {
        th scope="col" { "Topic" }
        th.number scope="col" { "Partition" }
        th.wide scope="col" { "Consumer" }
        th.number scope="col" { "Offset" }
        th.number.wide scope="col" { "End offset" }
        th.number scope="col" { "Lag" }
        th.wide scope="col" { "Relative lag" }
    };
    let body = html! {
        @for position in shown {
            @let topic = &position.partition.topic;
            @let index = position.partition.partition;
            tr {
                td.name { a href={ "/topics/" (topic) } { (topic) } }
                td.number { (index) }
                td.name.wide { @match owners.get(&position.partition) { Some(member) => { (member.client_id) " " span.quiet { (member.host) } } None => "–" } }
                td.number {
                    a.cell href={ "/topics/" (topic) "/records?order=oldest&partition=" (index) "&offset=" (position.committed) } {
                        (numbers::whole(position.committed.get()))
                    }
                }
                @match position.extent.zip(position.lag()) {
                    Some(((_, end), lag)) => {
                        td.number.wide { (numbers::whole(end.get())) }
                        td.number { (numbers::whole(lag)) }
                        td.wide { meter min="0" max=(largest_lag.max(1)) value=(lag) { (numbers::whole(lag)) } }
                    }
                    None => { td.number.wide { "–" } td.number { "unknown" } td.wide {} }
                }
            }
        }
    };
    scrolling_table("Committed offsets", &head, &body)
}

fn members(members: &[GroupMember]) -> Html {
    if members.is_empty() {
        return html! { p.quiet { "The group has no members." } };
    }
    let head = html! {
        th scope="col" { "Client" }
        th scope="col" { "Host" }
        th.wide scope="col" { "Member id" }
        th scope="col" { "Assignment" }
    };
    let body = html! {
        @for member in members {
            tr {
                td { (member.client_id) @if let Some(name) = &member.instance_id { " (" (name) ")" } }
                td { (member.host) }
                td.wide { code { (member.member_id) } }
                td {
                    @for partition in member.assignment.iter().take(ASSIGNED_MAX) { span.state { (partition) } " " }
                    @if member.assignment.len() > ASSIGNED_MAX { "and " (member.assignment.len() - ASSIGNED_MAX) " more" }
                    @if member.assignment.is_empty() { "–" }
                }
            }
        }
    };
    scrolling_table("Members", &head, &body)
}
