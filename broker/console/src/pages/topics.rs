//! `/topics`: the topics of the cluster, with their health, their size and their traffic.

use std::collections::BTreeMap;

use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use client::health::Condition;
use maud::{Html, html};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::ids::TopicName;
use serde::Deserialize;

use super::layout::{layout, percent_encode, scrolling_table, starting};
use super::viewer::Viewer;
use super::widgets::{health, or_dash, overloaded, size};
use super::{numbers, paging, words};
use crate::history::Rates;
use crate::snapshot::{ClusterSnapshot, Member};
use crate::state::{Console, SNAPSHOT_WAIT};

/// A row in the list of topics.
pub(super) struct TopicRow {
    pub(super) name: TopicName,
    /// The worst condition among its partitions.
    condition: Option<Condition>,
    pub(super) partitions: usize,
    replicas: usize,
    /// The number of readable records; `None` if no broker with a replica has reported.
    records: Option<i64>,
    /// The size of all its replicas.
    pub(super) bytes: Option<u64>,
    pub(super) rates: Rates,
}

/// The query parameters.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Params {
    #[serde(default)]
    q: String,
    #[serde(default)]
    sort: Sort,
    #[serde(default)]
    internal: Option<String>,
    #[serde(default)]
    page: String,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum Sort {
    #[default]
    Name,
    Health,
    Partitions,
    Records,
    Size,
    In,
    Out,
    /// An unknown value.
    #[serde(other)]
    Unknown,
}

/// Returns the topics that the viewer may see, sorted by name.
pub(super) fn list(snapshot: &ClusterSnapshot, viewer: &Viewer) -> Vec<TopicRow> {
    let mut worst = BTreeMap::new();
    for unhealthy in &snapshot.unhealthy {
        worst.entry(&unhealthy.id.topic).or_insert(unhealthy.condition);
    }
    let visible = snapshot.image.topics().iter().filter(|topic| viewer.may_name_topic(&topic.name));
    let listed = visible.map(|topic| {
        let name = topic.name.as_str();
        let mut rates = Rates::default();
        for one in snapshot.reports().filter_map(|report| report.topic_rates.get(name)) {
            rates += *one;
        }
        let usages =
            || snapshot.reports().filter_map(|report| report.usage.as_ref()?.topics.get(name));
        TopicRow {
            name: topic.name.clone(),
            condition: worst.get(&topic.name).copied(),
            partitions: topic.partitions.len(),
            replicas: topic.replication_factor(),
            records: usages().map(|usage| usage.records).reduce(i64::saturating_add),
            bytes: usages().map(|usage| usage.bytes).reduce(u64::saturating_add),
            rates,
        }
    });
    listed.collect()
}

pub(super) async fn page(
    State(console): State<Console>,
    Query(params): Query<Params>,
    viewer: Viewer,
) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let Some(snapshot) = console.snapshot(SNAPSHOT_WAIT).await else { return overloaded() };
    let all = snapshot.work(broker, || list(&snapshot, &viewer));
    let wants_internal = params.internal.is_some();
    let mut shown: Vec<&TopicRow> = all
        .iter()
        .filter(|topic| wants_internal || !topic.name.is_internal())
        .filter(|topic| topic.name.contains(&params.q))
        .collect();
    order(&mut shown, params.sort);
    let is_unknown =
        |member: &&Member| member.report.as_ref().is_none_or(|report| report.usage.is_none());
    let unknown: Vec<_> =
        snapshot.members.iter().filter(is_unknown).map(|member| member.id).collect();
    let sort = format!("{:?}", params.sort).to_lowercase();
    let (rows, links) = paging::page(
        &shown,
        &params.page,
        &format!("/topics?sort={sort}{}&page=", others(&params)),
    );
    let content = html! {
        div.title { h1 { "Topics" } a.button.primary href="/new-topic" { "Create a topic" } }
        @if !snapshot.image.trash().is_empty() && viewer.may(Operation::Alter, ResourceType::Cluster, CLUSTER_NAME) {
            p { a href="/deleted-topics" { "Deleted topics that can be undeleted" } }
        }
        form.filter method="get" {
            input type="search" name="q" value=(params.q) placeholder="Part of a name" aria-label="Part of a name";
            label { input type="checkbox" name="internal" value="1" checked[wants_internal]; " Show internal topics" }
            button { "Filter" }
        }
        @if shown.is_empty() {
            p { "No topic matches. " a href="/topics?internal=1" { "Show all " (all.len()) } }
        } @else {
            (table(rows, Some(&params)))
            (links)
            p.quiet {
                (words::count(shown.len(), "topic")) ". Sizes include all replicas."
                @if !unknown.is_empty() {
                    " The figures leave out " (words::agree(unknown.len(), "broker ", "brokers "))
                    (words::list(&unknown, "and")) ", which gave no report."
                }
            }
        }
    };
    layout("Topics", "/topics", &content).into_response()
}

/// Sorts the topics: in ascending order by name, the least healthy first, or in descending order by
/// a numeric column.
fn order(topics: &mut [&TopicRow], by: Sort) {
    match by {
        Sort::Name | Sort::Unknown => topics.sort_by(|a, b| a.name.cmp(&b.name)),
        Sort::Health => topics.sort_by_key(|topic| (topic.condition.is_none(), topic.condition)),
        Sort::Partitions => topics.sort_by_key(|topic| std::cmp::Reverse(topic.partitions)),
        Sort::Records => topics.sort_by_key(|topic| std::cmp::Reverse(topic.records)),
        Sort::Size => topics.sort_by_key(|topic| std::cmp::Reverse(topic.bytes)),
        Sort::In => topics.sort_by(|a, b| b.rates.bytes_in.total_cmp(&a.rates.bytes_in)),
        Sort::Out => topics.sort_by(|a, b| b.rates.bytes_out.total_cmp(&a.rates.bytes_out)),
    }
}

/// Renders the table. If there are query parameters, its headings are links that change the order.
pub(super) fn table(topics: &[&TopicRow], params: Option<&Params>) -> Html {
    let heading = |name: &str, key: &str, sort: Sort, class: &str| {
        let (is_current, others) = match params {
            Some(params) => (params.sort == sort, others(params)),
            None => (false, String::new()),
        };
        let order = if sort == Sort::Name { "ascending" } else { "descending" };
        html! {
            th scope="col" class=(class) aria-sort=[is_current.then_some(order)] {
                @if params.is_some() { a href={ "/topics?sort=" (key) (others) } { (name) } } @else { (name) }
            }
        }
    };
    let head = html! {
        (heading("Topic", "name", Sort::Name, ""))
        (heading("Health", "health", Sort::Health, ""))
        (heading("Partitions", "partitions", Sort::Partitions, "number wide"))
        th.number.wide scope="col" { "Replicas" }
        (heading("Records", "records", Sort::Records, "number wide"))
        (heading("Size", "size", Sort::Size, "number"))
        (heading("In", "in", Sort::In, "number wide"))
        (heading("Out", "out", Sort::Out, "number wide"))
    };
    let body = html! {
        @for topic in topics {
            tr {
                td.name { a href={ "/topics/" (percent_encode(&topic.name)) } { (topic.name) } }
                td { (health(topic.condition)) }
                td.number.wide { (numbers::whole(topic.partitions as u64)) }
                td.number.wide { (topic.replicas) }
                td.number.wide { (or_dash(topic.records.map(numbers::whole))) }
                td.number { (size(topic.bytes)) }
                td.number.wide { (numbers::bytes_per_second(topic.rates.bytes_in)) }
                td.number.wide { (numbers::bytes_per_second(topic.rates.bytes_out)) }
            }
        }
    };
    scrolling_table("Topics", &head, &body)
}

/// Returns the other query parameters, to be kept in links that change the order.
fn others(params: &Params) -> String {
    let mut others = String::new();
    if !params.q.is_empty() {
        others.push_str(&format!("&q={}", percent_encode(&params.q)));
    }
    if params.internal.is_some() {
        others.push_str("&internal=1");
    }
    others
}
