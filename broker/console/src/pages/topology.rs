//! The part of a group's page that shows the topics and tasks of a streams group.

use client::admin::{GroupDescription, GroupMember, GroupType};
use maud::{Html, html};

use super::context::PageContext;
use super::layout::scrolling_table;

/// Renders the topics, and the tasks of these members. Renders nothing for other types of groups.
pub(super) fn section(
    context: &PageContext,
    group: &GroupDescription,
    members: &[GroupMember],
) -> Html {
    if !matches!(group.group_type, GroupType::Streams(_)) {
        return html! {};
    }
    let image = context.broker.image();
    let head = html! { @for label in ["Client", "Process", "Active", "Standby", "Warm-up"] { th scope="col" { (label) } } };
    let body = html! {
        @for member in members {
            @let (process, tasks) = group.tasks_of(member).unwrap_or_default();
            tr {
                td { (member.client_id) }
                td { code { (process) } }
                @for tasks in tasks { td { @if tasks.is_empty() { "–" } @else { (tasks.join(" ")) } } }
            }
        }
    };
    html! {
        h2 { "Topology" }
        @if group.state == "NotReady" {
            p.message.partial { "The members get no tasks until all topics exist, and joined topics have equally many partitions." }
        }
        @for (label, topics) in ["Source topics", "Internal topics"].into_iter().zip(group.topology()).filter(|(_, names)| !names.is_empty()) {
            p {
                (label) ":"
                @for topic in topics {
                    " " @if image.topic(topic).is_some() { a href={ "/topics/" (topic) } { (topic) } } @else { (topic) " (missing)" }
                }
            }
        }
        @if !members.is_empty() { (scrolling_table("Tasks", &head, &body)) }
    }
}
