//! `/brokers`: the brokers and controllers of the cluster, and partitions with problems.

use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use protocol::ids::NodeId;
use raft::ReplicaInfo;

use super::layout::{layout, percent_encode, scrolling_table};
use super::numbers;
use super::viewer::Viewer;
use super::widgets::{badge, fullness, health, or_dash, overloaded, size};
use crate::condition::UnhealthyPartition;
use crate::report::Report;
use crate::snapshot::{ClusterSnapshot, Member, Status};
use crate::state::{Console, SNAPSHOT_WAIT};

/// The maximum number of partitions that are listed by name.
const NAMED_MAX: usize = 50;

pub(super) async fn page(State(console): State<Console>, viewer: Viewer) -> Response {
    let Some(snapshot) = console.snapshot(SNAPSHOT_WAIT).await else { return overloaded() };
    let content = html! {
        h1 { "Brokers" }
        (table(&snapshot))
        h2 { "Controllers" }
        (controllers(&snapshot))
        h2 { "Partitions with problems" }
        (unhealthy(&snapshot, &viewer, None))
        h2 { "On the command line" }
        pre.command { "sapwood cluster health\nsapwood cluster health --can-stop " (snapshot.here) }
    };
    layout("Brokers", "/brokers", &content).into_response()
}

/// Renders the load of all brokers side by side.
pub(super) fn table(snapshot: &ClusterSnapshot) -> Html {
    let head = html! {
        th scope="col" { "Broker" }
        th scope="col" { "State" }
        th.number scope="col" { "Leaders" }
        th.number.wide scope="col" { "Replicas" }
        th.number scope="col" { "In" }
        th.number.wide scope="col" { "Out" }
        th.number.wide scope="col" { "Connections" }
        th.number.wide scope="col" { "Stored" }
        th.number.wide scope="col" { "Disk used" }
    };
    let body = html! {
        @for member in &snapshot.members {
            @let report = member.report.as_ref();
            @let disks = report.and_then(|report| report.usage.as_ref()).into_iter().flat_map(|usage| usage.disks.values());
            tr {
                td {
                    a href={ "/brokers/" (member.id) } { "Broker\u{a0}" (member.id) }
                    small.wide { (member.address) @if let Some(rack) = &member.rack { ", rack " (rack) } }
                }
                td { (status(snapshot, member)) }
                td.number { (numbers::whole(member.leaders as u64)) }
                td.number.wide {
                    (numbers::whole(member.replicas as u64))
                    @if member.behind > 0 { small.bad { (numbers::whole(member.behind as u64)) " not in sync" } }
                }
                td.number { (or_dash(report.map(|report| numbers::bytes_per_second(report.rates.bytes_in)))) }
                td.number.wide { (or_dash(report.map(|report| numbers::bytes_per_second(report.rates.bytes_out)))) }
                td.number.wide { (or_dash(report.map(|report| numbers::whole(report.connections)))) }
                td.number.wide { (size(report.and_then(Report::stored_bytes))) }
                td.number.wide { (fullness(disks.copied().min_by_key(|disk| disk.free_bytes))) }
            }
        }
    };
    scrolling_table("Brokers", &head, &body)
}

/// Renders the status of a broker.
pub(super) fn status(snapshot: &ClusterSnapshot, member: &Member) -> Html {
    let status = match member.status {
        Status::Up => badge("good", "up"),
        Status::Stopping => badge("planned", "stopping"),
        Status::ReadOnly => badge("degraded", "read-only"),
        Status::Fenced => badge("degraded", "fenced"),
        Status::Unresponsive => badge("degraded", "not responding"),
        Status::Down if snapshot.is_isolated || member.has_timed_out => {
            badge("degraded", "unreachable")
        }
        Status::Down => badge("critical", "down"),
    };
    html! { (status) @if snapshot.controller == Some(member.id) { " " (badge("planned", "controller")) } }
}

/// Lists the unhealthy partitions, or only those that a broker affects. Those that reject writes
/// come first.
pub(super) fn unhealthy(
    snapshot: &ClusterSnapshot,
    viewer: &Viewer,
    blamed: Option<NodeId>,
) -> Html {
    let is_listed = |one: &&UnhealthyPartition| blamed.is_none_or(|id| one.blamed.contains(&id));
    let all: Vec<&UnhealthyPartition> = snapshot.unhealthy.iter().filter(is_listed).collect();
    let shown = all.iter().filter(|one| viewer.may_name_topic(&one.id.topic)).take(NAMED_MAX);
    let shown: Vec<_> = shown
        .filter_map(|one| Some((one, snapshot.image.partition(&one.id.topic, one.id.partition)?)))
        .collect();
    let nodes = |ids: &[NodeId]| {
        html! {
            @for (at, id) in ids.iter().enumerate() {
                @if at > 0 { ", " }
                @if snapshot.is_down(*id) { span.bad { (id) "\u{a0}(down)" } } @else { (id) }
            }
            @if ids.is_empty() { "none" }
        }
    };
    let head = html! {
        th scope="col" { "Partition" }
        th scope="col" { "Problem" }
        th scope="col" { "Leader" }
        th.wide scope="col" { "Replicas" }
        th.wide scope="col" { "In sync" }
    };
    let body = html! {
        @for (one, partition) in &shown {
            tr {
                td.name { a href={ "/topics/" (percent_encode(&one.id.topic)) } { (one.id) } }
                td { (health(Some(one.condition))) }
                td { (nodes(partition.leader.as_slice())) }
                td.wide { (nodes(&partition.replicas)) }
                td.wide { (nodes(&partition.isr)) }
            }
        }
    };
    html! {
        @if all.is_empty() { p.quiet { "None." } }
        @if !shown.is_empty() { (scrolling_table("Partitions with problems", &head, &body)) }
        @if all.len() > shown.len() { p.quiet { (numbers::whole((all.len() - shown.len()) as u64)) " not shown" } }
    }
}

/// Lists the members of the metadata quorum, as reported by its leader.
fn controllers(snapshot: &ClusterSnapshot) -> Html {
    let quorum = &snapshot.quorum;
    let voters = quorum
        .voters
        .iter()
        .map(|one| (one, if snapshot.controller == Some(one.id) { "active" } else { "voter" }));
    let observers = quorum.observers.iter().map(|one| (one, "observer"));
    let end = quorum.voters.iter().map(|one| one.log_end_offset.get()).max().unwrap_or_default();
    let head = html! {
        th scope="col" { "Node" }
        th scope="col" { "Role" }
        th.number scope="col" { "Lag" }
        th.number scope="col" { "Last contact" }
    };
    let status_of =
        |id| html! { @if let Some(member) = snapshot.member(id) { (status(snapshot, member)) } };
    let body = html! {
        @for (one, role) in voters.chain(observers) {
            tr {
                td { (one.id) }
                td { (role) @if snapshot.is_down(one.id) { " " (status_of(one.id)) } }
                td.number { (behind(one, end)) }
                td.number { (last_contact(one, quorum.leader)) }
            }
        }
    };
    scrolling_table("Controllers", &head, &body)
}

fn behind(one: &ReplicaInfo, end: i64) -> String {
    let at = one.log_end_offset.get();
    if at < 0 { "–".to_owned() } else { numbers::whole(end - at) }
}

fn last_contact(one: &ReplicaInfo, leader: Option<NodeId>) -> String {
    match one.heard_ago() {
        _ if leader == Some(one.id) => "–".to_owned(),
        None => "–".to_owned(),
        Some(ago) if ago < Duration::from_secs(2) => "now".to_owned(),
        Some(ago) => format!("{} ago", numbers::duration(ago)),
    }
}
