//! `/topics`: the topics of the cluster, with their traffic and their size on this broker.

use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use protocol::ids::TopicName;
use serde::Deserialize;

use super::layout::{in_path, layout, scrolling_table, starting};
use super::numbers;
use crate::console::history::{History, Rates};
use crate::console::state::Console;
use crate::node::Broker;

/// A row in the list of topics.
pub(super) struct Listed {
    pub(super) name: TopicName,
    pub(super) is_internal: bool,
    pub(super) partitions: usize,
    /// The number of readable records on this broker.
    pub(super) records: i64,
    /// The size of its logs on this broker.
    pub(super) bytes: u64,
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
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum Sort {
    #[default]
    Name,
    Partitions,
    Records,
    Size,
    In,
    Out,
    /// An unknown value.
    #[serde(other)]
    Unknown,
}

/// Returns all topics, sorted by name.
pub(super) fn survey(broker: &Broker, history: &History) -> Vec<Listed> {
    let (image, topics) = (broker.image(), broker.partitions.registry.topics());
    let listed = image.topics().iter().map(|topic| {
        let hosted = topics.by_id(topic.id);
        let (mut records, mut bytes) = (0, 0);
        for hosted in hosted.into_iter().flat_map(|hosted| hosted.partitions.iter().flatten()) {
            let Ok(partition) = hosted.lock() else { continue };
            let offsets = partition.offsets();
            records += offsets.high_watermark.get() - offsets.start.get();
            bytes += partition.log().size_bytes();
        }
        let rates = history.topic(&topic.name).map(|track| track.now()).unwrap_or_default();
        Listed {
            name: topic.name.clone(),
            is_internal: topic.name.is_internal(),
            partitions: topic.partitions.len(),
            records,
            bytes,
            rates,
        }
    });
    listed.collect()
}

pub(super) async fn page(State(console): State<Console>, Query(params): Query<Params>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let all = survey(broker, &console.history.lock());
    let wants_internal = params.internal.is_some();
    let mut shown: Vec<&Listed> = all
        .iter()
        .filter(|topic| wants_internal || !topic.is_internal)
        .filter(|topic| topic.name.contains(&params.q))
        .collect();
    order(&mut shown, params.sort);
    let content = html! {
        h1 { "Topics" }
        form.filter method="get" {
            input type="search" name="q" value=(params.q) placeholder="Part of a name" aria-label="Part of a name";
            label { input type="checkbox" name="internal" value="1" checked[wants_internal]; " include internal topics" }
            button { "Show" }
        }
        @if shown.is_empty() {
            p { "No topic matches. " a href="/topics?internal=1" { "Show all " (all.len()) } }
        } @else {
            (table(&shown, Some(&params)))
            @if broker.image().brokers().len() > 1 {
                p.quiet { "Records, sizes and traffic are those on broker " (broker.node_id) "." }
            }
        }
    };
    layout("Topics", "/topics", &content).into_response()
}

/// Sorts the topics: in ascending order by name, or in descending order by a numeric column.
fn order(topics: &mut [&Listed], by: Sort) {
    match by {
        Sort::Name | Sort::Unknown => topics.sort_by(|a, b| a.name.cmp(&b.name)),
        Sort::Partitions => topics.sort_by_key(|topic| std::cmp::Reverse(topic.partitions)),
        Sort::Records => topics.sort_by_key(|topic| std::cmp::Reverse(topic.records)),
        Sort::Size => topics.sort_by_key(|topic| std::cmp::Reverse(topic.bytes)),
        Sort::In => topics.sort_by(|a, b| b.rates.bytes_in.total_cmp(&a.rates.bytes_in)),
        Sort::Out => topics.sort_by(|a, b| b.rates.bytes_out.total_cmp(&a.rates.bytes_out)),
    }
}

/// Renders the table. If there are query parameters, its headings are links that change the order.
pub(super) fn table(topics: &[&Listed], params: Option<&Params>) -> Markup {
    let heading = |name: &str, key: &str, sort: Sort, class: &str| {
        let (now, others) = match params {
            Some(params) => (params.sort == sort, others(params)),
            None => (false, String::new()),
        };
        let order = if sort == Sort::Name { "ascending" } else { "descending" };
        html! {
            th scope="col" class=(class) aria-sort=[now.then_some(order)] {
                @if params.is_some() { a href={ "/topics?sort=" (key) (others) } { (name) } } @else { (name) }
            }
        }
    };
    let head = html! {
        (heading("Topic", "name", Sort::Name, ""))
        (heading("Partitions", "partitions", Sort::Partitions, "number"))
        (heading("Records", "records", Sort::Records, "number wide"))
        (heading("Size", "size", Sort::Size, "number"))
        (heading("In", "in", Sort::In, "number"))
        (heading("Out", "out", Sort::Out, "number wide"))
    };
    let body = html! {
        @for topic in topics {
            tr {
                td { a href={ "/topics/" (in_path(&topic.name)) } { (topic.name) } }
                td.number { (topic.partitions) }
                td.number.wide { (numbers::whole(topic.records)) }
                td.number { (numbers::bytes(topic.bytes as f64)) }
                td.number { (numbers::bytes_per_second(topic.rates.bytes_in)) }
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
        others.push_str(&format!("&q={}", in_path(&params.q)));
    }
    if params.internal.is_some() {
        others.push_str("&internal=1");
    }
    others
}
