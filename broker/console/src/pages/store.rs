//! The sections about the object store. They are empty if the cluster has none.

use maud::{Html, html};
use protocol::extension::{DescribeUploads, PartitionUploads, StoreState};
use server::Broker;

use super::layout::scrolling_table;
use super::numbers;
use super::widgets::{or_dash, size, tile};
use crate::query::ClusterQuery;
use crate::snapshot::ClusterSnapshot;

/// Renders the totals of the brokers that have reported.
pub(super) fn of_cluster(snapshot: &ClusterSnapshot) -> Html {
    let usages = snapshot.reports().filter_map(|report| report.usage.as_ref());
    let states = Vec::from_iter(usages.filter_map(|usage| usage.store_state()));
    if states.is_empty() {
        return Html::default();
    }
    let sum = |get: fn(&StoreState) -> i64| states.iter().map(|state| get(state)).sum::<i64>();
    let age_ms = states.iter().filter_map(|state| state.backup_age_ms).min();
    let age = age_ms.map(|ms| format!("{} ago", numbers::milliseconds(ms)));
    html! {
        h2 { "Object store" }
        dl.tiles {
            (tile("Newest backup", or_dash(age)))
            (sizes(sum(|state| state.local_bytes), Some(sum(|state| state.remote_bytes)), sum(|state| state.lag_bytes)))
        }
    }
}

/// Renders the totals and the partitions of a topic, as far as their leaders respond.
pub(super) async fn of_topic(broker: &Broker, cluster_query: &ClusterQuery, topic: &str) -> Html {
    if broker.config().remote.store_url.is_none() {
        return Html::default();
    }
    let request = DescribeUploads { topics: vec![topic.to_owned()] };
    let reported = cluster_query.ask_all(&request, "describe the uploads").await;
    let mut all = Vec::from_iter(reported.into_iter().map(|(_, partition)| partition));
    if all.is_empty() {
        return Html::default();
    }
    all.sort_by_key(|uploads| uploads.partition);
    all.dedup_by_key(|uploads| uploads.partition);
    let local_bytes: i64 = all.iter().map(|uploads| uploads.local_bytes).sum();
    let remote_bytes: Option<i64> = all.iter().map(|uploads| uploads.remote_bytes).sum();
    let lag_bytes: i64 = all.iter().map(|uploads| uploads.lag_bytes).sum();
    let backed_up = if all.iter().all(|uploads| uploads.is_backed_up) { "yes" } else { "no" };
    html! {
        h2 { "Object store" }
        dl.tiles { (tile("Backed up", backed_up)) (sizes(local_bytes, remote_bytes, lag_bytes)) }
        (partitions(&all))
    }
}

fn sizes(local_bytes: i64, remote_bytes: Option<i64>, lag_bytes: i64) -> Html {
    html! {
        (tile("On the leaders", numbers::bytes(local_bytes as f64)))
        (tile("In the store", size(remote_bytes.map(i64::unsigned_abs))))
        (tile("Upload lag", lag(remote_bytes, lag_bytes)))
    }
}

/// Renders the size of the records that wait, and the share of those that are uploaded.
fn lag(remote_bytes: Option<i64>, lag_bytes: i64) -> Html {
    let share = |done: i64| (100.0 * done as f64 / (done as f64 + lag_bytes as f64)).floor();
    let percent = remote_bytes.filter(|_| lag_bytes > 0).map(share);
    html! {
        (numbers::bytes(lag_bytes as f64))
        @if let Some(percent) = percent {
            " " meter min="0" max="100" value=(percent) aria-hidden="true" {}
            " " (percent) "\u{a0}% done"
        }
    }
}

fn partitions(all: &[PartitionUploads]) -> Html {
    let head = html! {
        th.number scope="col" { "Partition" }
        th.number.wide scope="col" { "Local start" }
        th.number.wide scope="col" { "Uploaded to" }
        th.number scope="col" { "In the store" }
        th.number scope="col" { "Upload lag" }
    };
    let body = html! {
        @for uploads in all {
            tr {
                td.number { (uploads.partition) }
                td.number.wide { (numbers::whole(uploads.local_start)) }
                td.number.wide { (or_dash(uploads.remote_end.map(numbers::whole))) }
                td.number { (size(uploads.remote_bytes.map(i64::unsigned_abs))) }
                td.number { (lag(uploads.remote_bytes, uploads.lag_bytes)) }
            }
        }
    };
    scrolling_table("Partitions in the object store", &head, &body)
}
