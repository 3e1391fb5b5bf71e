//! `/groups/{group}`: the members of a group, and its committed offsets.

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use super::layout::{in_path, layout, missing, scrolling_table, starting};
use super::numbers;
use crate::console::groups::{self, Group, Member};
use crate::console::state::Console;
use crate::group::GroupId;

pub(super) async fn page(State(console): State<Console>, Path(name): Path<String>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let Some(group) = groups::group(broker, GroupId::from(name.as_str())).await else {
        return missing("group", &name, "/groups");
    };
    let content = html! {
        h1 { (group.id) }
        dl.tiles {
            div { dt { "State" } dd { (group.state) } }
            div { dt { "Members" } dd { (group.members.len()) } }
            div { dt { "Lag" } dd { (numbers::whole(group.lag())) } }
            div { dt { "Assignor" } dd { @if group.assignor.is_empty() { "–" } @else { (group.assignor) } } }
        }
        h2 { "Committed offsets" }
        (positions(&group))
        h2 { "Members" }
        (members(&group.members))
        h2 { "On the command line" }
        pre.command { "sapwood group lag " (group.id) " --watch\nsapwood group seek " (group.id) " --to start" }
    };
    layout(&group.id, "/groups", &content).into_response()
}

fn positions(group: &Group) -> Markup {
    if group.positions.is_empty() {
        return html! { p.quiet { "The group has not committed any offsets." } };
    }
    let furthest = group.positions.iter().filter_map(|position| position.lag).max().unwrap_or(0);
    let head = html! {
        th scope="col" { "Topic" }
        th.number scope="col" { "Partition" }
        th.number scope="col" { "Offset" }
        th.number.wide scope="col" { "End offset" }
        th.number scope="col" { "Lag" }
        th.wide scope="col" { span.quiet { "relative lag" } }
    };
    let body = html! {
        @for position in &group.positions {
            tr {
                td { a href={ "/topics/" (in_path(&position.topic)) } { (position.topic) } }
                td.number { (position.partition) }
                td.number { (numbers::whole(position.committed.get())) }
                @match position.end.zip(position.lag) {
                    Some((end, lag)) => {
                        td.number.wide { (numbers::whole(end.get())) }
                        td.number { (numbers::whole(lag)) }
                        td.wide { meter min="0" max=(furthest.max(1)) value=(lag) { (numbers::whole(lag)) } }
                    }
                    None => td colspan="3" { span.quiet { "on another broker" } }
                }
            }
        }
    };
    scrolling_table("Committed offsets", &head, &body)
}

fn members(members: &[Member]) -> Markup {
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
                td { (member.client_host.trim_start_matches('/')) }
                td.wide { code { (member.id) } }
                td { (share(member)) }
            }
        }
    };
    scrolling_table("Members", &head, &body)
}

fn share(member: &Member) -> String {
    match &member.reads {
        Some(places) if places.is_empty() => "none".to_owned(),
        Some(places) => places.join(", "),
        None => "unknown format".to_owned(),
    }
}
