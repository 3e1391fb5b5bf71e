//! `/brokers`: the brokers and controllers of the cluster, and partitions with problems.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use protocol::ids::NodeId;

use super::layout::{in_path, layout, scrolling_table, starting};
use super::numbers;
use crate::console::state::Console;
use crate::metadata::{self, Image};
use crate::raft::{QuorumInfo, ReplicaInfo};

/// The maximum number of partitions that are listed by name.
const NAMED_MAX: usize = 20;

pub(super) async fn page(State(console): State<Console>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let quorum = broker.controller.describe_quorum().await;
    let image = broker.image();
    let content = html! {
        h1 { "Brokers" }
        @if quorum.leader.is_none() {
            p.notice { strong.bad { "No controller is active." }
                " Leaders keep serving, but nothing can be created or changed, and no leader can be elected, until a majority of the controllers is up." }
        }
        (brokers(&image, broker.node_id))
        h2 { "Partitions with problems" }
        (troubled(&image))
        h2 { "Controllers" }
        (controllers(&quorum))
        h2 { "On the command line" }
        pre.command { "sapwood cluster health\nsapwood cluster health --can-stop " (broker.node_id) }
    };
    layout("Brokers", "/brokers", &content).into_response()
}

/// The numbers of partitions that a broker leads and replicates.
#[derive(Clone, Copy, Default)]
struct Share {
    leads: usize,
    replicas: usize,
    /// The number of replicas that are not in sync.
    behind: usize,
}

fn shares(image: &Image) -> BTreeMap<NodeId, Share> {
    let mut shares: BTreeMap<NodeId, Share> = BTreeMap::new();
    for partition in image.topics().iter().flat_map(|topic| &topic.partitions) {
        for replica in &*partition.replicas {
            let share = shares.entry(*replica).or_default();
            share.replicas += 1;
            share.leads += usize::from(partition.leader == Some(*replica));
            share.behind += usize::from(!partition.isr.contains(replica));
        }
    }
    shares
}

fn brokers(image: &Image, here: NodeId) -> Markup {
    let shares = shares(image);
    let share = |id| shares.get(&id).copied().unwrap_or_default();
    let head = html! {
        th.number scope="col" { "Broker" }
        th scope="col" { "State" }
        th.wide scope="col" { "Address" }
        th.wide scope="col" { "Rack" }
        th.number scope="col" { "Leads" }
        th.number scope="col" { "Replicas" }
        th.number scope="col" { "Not in sync" }
    };
    let body = html! {
        @for broker in image.brokers().iter() {
            @let share = share(broker.id);
            tr {
                td.number { (broker.id) }
                td { (state(broker)) @if broker.id == here { span.quiet { " (this one)" } } }
                td.wide { code { (address(broker)) } }
                td.wide { (broker.rack.as_deref().unwrap_or("–")) }
                td.number { (numbers::whole(share.leads as u64)) }
                td.number { (numbers::whole(share.replicas as u64)) }
                td.number {
                    @if share.behind == 0 { "0" } @else { span.bad { (numbers::whole(share.behind as u64)) } }
                }
            }
        }
    };
    scrolling_table("Brokers", &head, &body)
}

fn state(broker: &metadata::Broker) -> Markup {
    match broker {
        metadata::Broker { shutting_down: true, .. } => html! { "stopping" },
        metadata::Broker { fenced: true, .. } => html! { span.bad { "fenced" } },
        metadata::Broker { read_only: true, .. } => {
            html! { span.bad { "unreachable, or cannot write" } }
        }
        _ => html! { span.well { "up" } },
    }
}

fn address(broker: &metadata::Broker) -> String {
    let at = broker.endpoints.first();
    at.map(|at| format!("{}:{}", at.host, at.port)).unwrap_or_default()
}

/// Lists partitions without a leader first, then those with replicas that are not in sync.
fn troubled(image: &Image) -> Markup {
    let all =
        || image.topics().iter().flat_map(|topic| topic.numbered().map(move |of| (topic, of)));
    let offline = all().filter(|(_, (_, partition))| partition.leader.is_none());
    let behind = all().filter(|(_, (_, partition))| {
        partition.leader.is_some() && partition.isr.len() < partition.replicas.len()
    });
    let mut troubled: Vec<_> = offline.chain(behind).collect();
    let more = troubled.len().saturating_sub(NAMED_MAX);
    troubled.truncate(NAMED_MAX);
    html! {
        @if troubled.is_empty() {
            p { "None: all partitions have a leader, and all replicas are in sync." }
        } @else {
            ul {
                @for (topic, (index, partition)) in &troubled {
                    li {
                        a href={ "/topics/" (in_path(&topic.name)) } { (topic.name) "-" (index) } ": "
                        @if partition.leader.is_none() { span.bad { "no leader" } } @else {
                            (partition.isr.len()) " of " (partition.replicas.len()) " replicas in sync"
                        }
                    }
                }
            }
            @if more > 0 { p.quiet { "and " (numbers::whole(more as u64)) " more" } }
        }
    }
}

/// Lists the members of the metadata quorum, as reported by its leader.
fn controllers(quorum: &QuorumInfo) -> Markup {
    let voters = quorum
        .voters
        .iter()
        .map(|one| (one, if quorum.leader == Some(one.id) { "active" } else { "voter" }));
    let observers = quorum.observers.iter().map(|one| (one, "observer"));
    let end = quorum.voters.iter().map(|one| one.log_end_offset.get()).max().unwrap_or_default();
    let head = html! {
        th.number scope="col" { "Node" }
        th scope="col" { "Role" }
        th.number scope="col" { "Lag" }
        th.number scope="col" { "Last contact" }
    };
    let body = html! {
        @for (one, part) in voters.chain(observers) {
            tr {
                td.number { (one.id) }
                td { (part) }
                td.number { (behind(one, end)) }
                td.number { (heard(one, quorum.leader)) }
            }
        }
    };
    scrolling_table("Controllers", &head, &body)
}

fn behind(one: &ReplicaInfo, end: i64) -> String {
    let at = one.log_end_offset.get();
    if at < 0 { "–".to_owned() } else { numbers::whole(end - at) }
}

fn heard(one: &ReplicaInfo, leader: Option<NodeId>) -> String {
    match one.heard_ago() {
        _ if leader == Some(one.id) => "–".to_owned(),
        None => "–".to_owned(),
        Some(ago) if ago < Duration::from_secs(2) => "now".to_owned(),
        Some(ago) => format!("{} ago", numbers::duration(ago)),
    }
}
