//! `/groups`: the consumer groups that this broker coordinates.

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use super::layout::{in_path, layout, scrolling_table, starting};
use super::numbers;
use crate::console::groups::{self, Group};
use crate::console::state::Console;

pub(super) async fn page(State(console): State<Console>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let all = groups::survey(broker).await;
    let shown: Vec<(&Group, i64)> = all.iter().map(|group| (group, group.lag())).collect();
    let content = html! {
        h1 { "Consumer groups" }
        @if shown.is_empty() {
            p { "This broker coordinates no consumer groups. A group is created by its first consumer:" }
            pre.command { "sapwood topic consume TOPIC -g GROUP" }
        } @else {
            (table(&shown))
        }
    };
    layout("Groups", "/groups", &content).into_response()
}

/// Renders a table of groups, each with its lag.
pub(super) fn table(groups: &[(&Group, i64)]) -> Markup {
    let head = html! {
        th scope="col" { "Group" }
        th scope="col" { "State" }
        th.number scope="col" { "Members" }
        th.number.wide scope="col" { "Topics" }
        th.number scope="col" { "Lag" }
    };
    let body = html! {
        @for (group, lag) in groups {
            tr {
                td { a href={ "/groups/" (in_path(&group.id)) } { (group.id) } }
                td { (group.state) }
                td.number { (group.members.len()) }
                td.number.wide { (group.topics()) }
                td.number { (numbers::whole(*lag)) }
            }
        }
    };
    scrolling_table("Consumer groups", &head, &body)
}
