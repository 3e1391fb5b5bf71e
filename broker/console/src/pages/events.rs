//! `/events`: the recent changes in the cluster, newest first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use engine::metadata::{ConfigResource, ResourceKind};
use maud::{Html, html};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::ids::TimestampMs;
use serde::Deserialize;
use server::access::requesters::{Action, Requested};
use server::logs::notices::Notice;

use super::layout::{layout, percent_encode, scrolling_table, starting};
use super::times;
use super::viewer::Viewer;
use super::widgets::badge;
use super::words::{self, agree, count};
use crate::changes::{BrokerChange, Change, PartitionChange};
use crate::events::{EVENTS_MAX, Event};
use crate::observer::{PeerQuery, answers};
use crate::state::Console;

/// The maximum time between a request and the event that it is taken to have caused.
const REQUEST_WINDOW: Duration = Duration::from_secs(5);

/// The kinds of events, as the filter offers them.
const KINDS: [&str; 8] =
    ["broker", "controller", "leader", "ISR", "topic", "config", "reassignment", "records"];

/// The age and the principal of each request, by its action and the name of its resource.
type Requests<'a> = BTreeMap<(Action, Option<&'a str>), Vec<(Duration, &'a str)>>;

/// The query parameters.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Params {
    q: String,
    kind: String,
    page: String,
}

/// An event in words.
struct Described {
    kind: &'static str,
    /// True if the event is a failure.
    is_bad: bool,
    text: String,
}

pub(super) async fn page(
    State(console): State<Console>,
    Query(params): Query<Params>,
    viewer: Viewer,
) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let now = broker.wall_time();
    let (requests, notices) = tokio::join!(
        answers::<Vec<(u64, Requested)>>(&console.observer, broker, &PeerQuery::Requesters),
        answers::<Vec<Notice>>(&console.observer, broker, &PeerQuery::Notices)
    );
    let requests = requests.concat();
    let notices = notices.concat();
    let requests = index(&requests);
    let (events, since, copied_from) = {
        let events = console.observer.events.lock();
        (events.list.clone(), events.complete_since, events.copied_from)
    };
    let wanted = params.q.to_lowercase();
    let rows = events.iter().rev().filter_map(|event| {
        let described = describe(event, &viewer)?;
        let age = Duration::from_millis(now.get().abs_diff(event.at.get()));
        let by = requester(&event.change, age, &requests);
        let named = event.named.iter().map(|(_, id)| id);
        let is_match = |text: &str| text.to_lowercase().contains(&wanted);
        let has_text = is_match(&described.text)
            || by.is_some_and(is_match)
            || named
                .filter(|id| is_match(&id.to_string()))
                .any(|id| viewer.may_name_topic(&id.topic));
        let has_kind = params.kind.is_empty() || params.kind == described.kind;
        (has_text && has_kind).then_some((event.at, described, by))
    });
    let mut rows: Vec<_> = rows.collect();
    rows.extend(
        notices
            .into_iter()
            .filter_map(|notice| describe_notice(notice, &params, &viewer))
            .map(|(at, described)| (at, described, None)),
    );
    rows.sort_by_key(|(at, ..)| std::cmp::Reverse(*at));
    let address = format!(
        "/events?q={}&kind={}&page=",
        percent_encode(&params.q),
        percent_encode(&params.kind)
    );
    let (rows, links) = super::paging::page(&rows, &params.page, &address);
    let content = html! {
        h1 { "Events" }
        (filter(&params))
        @if rows.is_empty() { p { "There are no events to show." } } @else { (table(rows)) (links) }
        p.quiet {
            "The list reaches back to " (times::labelled(since)) ". Node " (broker.node_id())
            " derives events from the metadata log and keeps the last " (count(EVENTS_MAX, "event")) " in memory. "
            @if let Some(id) = copied_from { "It copied the earlier ones from broker " (id) " when it started. " }
            "Users are inferred from requests at about the same time. For a lasting record of requests, use the audit log."
        }
    };
    layout("Events", "/events", &content).into_response()
}

/// Lists events, each with its time and its probable requester.
fn table(rows: &[(TimestampMs, Described, Option<&str>)]) -> Html {
    let head = html! { th scope="col" { (times::heading("Time")) } th.wide scope="col" { "Kind" } th scope="col" { "Event" } };
    let body = html! {
        @for (at, described, by) in rows {
            tr {
                td.time { span.wide { (times::element(*at, "%F ")) } (times::element(*at, "%T")) }
                td.wide { (badge(if described.is_bad { "degraded" } else { "planned" }, described.kind)) }
                td.name { (described.text) @if let Some(by) = by { " " small { "Probably requested by " (by) "." } } }
            }
        }
    };
    scrolling_table("Events", &head, &body)
}

/// Describes a notice; returns `None` if the viewer may not see it, or the filter excludes it.
fn describe_notice(
    notice: Notice,
    params: &Params,
    viewer: &Viewer,
) -> Option<(protocol::ids::TimestampMs, Described)> {
    let is_visible = viewer.may_name_topic(&notice.topic)
        && notice.group.is_none_or(|group| viewer.may_name_group(&group));
    let is_wanted = matches!(&*params.kind, "" | "records")
        && notice.text.to_lowercase().contains(&params.q.to_lowercase());
    (is_visible && is_wanted).then_some((
        protocol::ids::TimestampMs(notice.at),
        Described { kind: "records", is_bad: true, text: notice.text },
    ))
}

fn filter(params: &Params) -> maud::Html {
    html! {
        form.filter method="get" {
            input type="search" name="q" value=(params.q) placeholder="A topic, broker or user" aria-label="Text in an event";
            select name="kind" aria-label="Kind of event" {
                option value="" { "all kinds" }
                @for kind in KINDS { option selected[params.kind == kind] { (kind) } }
            }
            button { "Filter" }
        }
    }
}

/// Describes an event; returns `None` if it is about a topic or group that the viewer may not see.
fn describe(event: &Event, viewer: &Viewer) -> Option<Described> {
    let (kind, is_bad, text) = match &event.change {
        Change::Broker(id, change) => {
            let is_bad = matches!(change, BrokerChange::Fenced | BrokerChange::ReadOnly);
            ("broker", is_bad, format!("Broker {id} {}.", of_broker(*change)))
        }
        Change::Controller(Some(id)) => {
            ("controller", false, format!("Node {id} became the active controller."))
        }
        Change::Controller(None) => {
            ("controller", true, "This node lost contact with the active controller.".into())
        }
        Change::TopicCreated { name, .. }
        | Change::TopicDeleted(name)
        | Change::TopicUndeleted(name)
        | Change::PartitionsAdded(name, _)
            if !viewer.may_name_topic(name) =>
        {
            return None;
        }
        Change::TopicCreated { name, partitions, replicas } => {
            let partitions = count(*partitions, "partition");
            let shape = format!("{partitions} and replication factor {replicas}");
            ("topic", false, format!("Topic {name} was created with {shape}."))
        }
        Change::TopicDeleted(name) => ("topic", false, format!("Topic {name} was deleted.")),
        Change::TopicUndeleted(name) => (
            "topic",
            false,
            format!("Topic {name} was undeleted; its replicas compare their logs."),
        ),
        Change::PartitionsAdded(name, to) => {
            ("topic", false, format!("Topic {name} grew to {}.", count(*to, "partition")))
        }
        Change::Configured(resource, values) => {
            let (owner, may_see_values) = owner(resource, viewer)?;
            let values = values.iter().map(|(key, value)| match value {
                Some(value) => format!("{key}={value}"),
                None => format!("{key} was reset"),
            });
            let values = if may_see_values {
                format!(": {}", words::list(values, "and"))
            } else {
                String::new()
            };
            ("config", false, format!("The configuration of {owner} changed{values}."))
        }
        Change::Partitions(change) => {
            let (kind, is_bad, statement) = of_partitions(*change, event.count);
            let named =
                event.named.iter().map(|(_, id)| id).filter(|id| viewer.may_name_topic(&id.topic));
            let names = words::partitions(named, event.count).map(|names| format!(": {names}"));
            (kind, is_bad, format!("{statement}{}.", names.unwrap_or_default()))
        }
    };
    Some(Described { kind, is_bad, text })
}

const fn of_broker(change: BrokerChange) -> &'static str {
    match change {
        BrokerChange::Joined => "joined the cluster",
        BrokerChange::Restarted => "restarted",
        BrokerChange::Stopping => "began to stop",
        BrokerChange::Fenced => "was fenced",
        BrokerChange::Unfenced => "is up",
        BrokerChange::ReadOnly => {
            "became read-only: it cannot write, or other brokers cannot reach it"
        }
        BrokerChange::Writable => "accepts records again",
        BrokerChange::Removed => "was removed from the cluster",
    }
}

fn of_partitions(change: PartitionChange, number: usize) -> (&'static str, bool, String) {
    let some = count(number, "partition");
    let their = agree(number, "its", "their");
    match change {
        PartitionChange::LeaderMoved(from) => {
            ("leader", false, format!("The leadership of {some} moved away from broker {from}"))
        }
        PartitionChange::LeaderLost => ("leader", true, format!("{some} lost {their} leader")),
        PartitionChange::LeaderElected => ("leader", false, format!("{some} got a leader again")),
        PartitionChange::LeftIsr(id) => {
            ("ISR", true, format!("Broker {id} left the ISR of {some}"))
        }
        PartitionChange::JoinedIsr(id) => {
            ("ISR", false, format!("Broker {id} joined the ISR of {some}"))
        }
        PartitionChange::MoveBegan => {
            ("reassignment", false, format!("The reassignment of {some} began"))
        }
        PartitionChange::MoveEnded => {
            ("reassignment", false, format!("The reassignment of {some} ended"))
        }
    }
}

/// Names the owner of a configuration, and says whether the viewer may see its values. Returns
/// `None` if it may not be named.
fn owner(resource: &ConfigResource, viewer: &Viewer) -> Option<(String, bool)> {
    let name = &*resource.name;
    let cluster = (ResourceType::Cluster, CLUSTER_NAME);
    let (owner, (resource_type, resource_name)) = match resource.kind {
        ResourceKind::Topic => (format!("topic {name}"), (ResourceType::Topic, name)),
        ResourceKind::Group => (format!("group {name}"), (ResourceType::Group, name)),
        ResourceKind::Broker if name.is_empty() => ("all brokers".to_owned(), cluster),
        ResourceKind::Broker => (format!("broker {name}"), cluster),
        ResourceKind::ClientMetrics => ("a client metrics subscription".to_owned(), cluster),
    };
    let may = |operation| viewer.may(operation, resource_type, resource_name);
    may(Operation::Describe).then(|| (owner, may(Operation::DescribeConfigs)))
}

fn index(requests: &[(u64, Requested)]) -> Requests<'_> {
    let mut index = Requests::new();
    for (age_ms, Requested { principal, action, name }) in requests {
        let request = (Duration::from_millis(*age_ms), &**principal);
        index.entry((*action, name.as_deref())).or_default().push(request);
    }
    index
}

/// Returns the principal that asked for a change, if exactly one was authorized for it at about
/// that time.
fn requester<'a>(change: &'a Change, age: Duration, requests: &Requests<'a>) -> Option<&'a str> {
    let (action, name) = match change {
        Change::TopicCreated { name, .. } => (Action::CreateTopic, Some(name.as_str())),
        Change::TopicDeleted(name) => (Action::DeleteTopic, Some(name.as_str())),
        Change::PartitionsAdded(name, _) => (Action::AddPartitions, Some(name.as_str())),
        Change::Configured(
            ConfigResource { kind: ResourceKind::Topic | ResourceKind::Group, name },
            _,
        ) => (Action::Configure, Some(&**name)),
        Change::Configured(..) => (Action::Configure, None),
        Change::Partitions(PartitionChange::MoveBegan) => (Action::Reassign, None),
        _ => return None,
    };
    let matching = requests.get(&(action, name))?.iter();
    let matching = matching.filter(|(request_age, _)| request_age.abs_diff(age) <= REQUEST_WINDOW);
    let principals: BTreeSet<&str> = matching.map(|(_, principal)| *principal).collect();
    principals.first().copied().filter(|_| principals.len() == 1)
}
