//! `/`: the state of the whole cluster, beginning with the health report.

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};

use super::context::PageContext;
use super::diagnosis::{Finding, Severity, diagnose};
use super::layout::{layout, percent_encode, scrolling_table, starting};
use super::pipelines::{Pipelines, dismissal_form};
use super::topics::TopicRow;
use super::viewer::Viewer;
use super::widgets::{overloaded, tile};
use super::words::count;
use super::{brokers, chart, controls, findings, numbers, store, topics, warnings};
use crate::history::{Rates, Series};
use crate::lag::{self, GroupLag};
use crate::observer::{PeerQuery, answers};
use crate::report::Report;
use crate::snapshot::{ClusterSnapshot, Status};
use crate::state::{Console, SNAPSHOT_WAIT};

/// The maximum number of topics and of groups in the overview. Their own pages show all of them.
const SHOWN: usize = 8;

pub(super) async fn page(
    State(console): State<Console>,
    viewer: Viewer,
    context: PageContext,
) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let (snapshot, lags, facts) = tokio::join!(
        console.snapshot(SNAPSHOT_WAIT),
        answers(&console.observer, broker, &PeerQuery::Lag),
        console.pipelines(SNAPSHOT_WAIT)
    );
    let Some(snapshot) = snapshot else { return overloaded() };
    let found =
        snapshot.work(broker, || diagnose(&snapshot, &|topic| viewer.may_name_topic(topic)));
    let pipelines = Pipelines::evaluate(broker, &facts, &viewer);
    let mut groups = snapshot.work(broker, || lag::combine(&lags));
    groups.retain(|group| viewer.may_name_group(&group.id));
    let mut listed = snapshot.work(broker, || topics::list(&snapshot, &viewer));
    listed.retain(|topic| !topic.name.is_internal());
    let history = Series::sum(snapshot.reports().map(|report| &report.history[..]));
    let content = html! {
        div.title {
            h1 { "Cluster overview" }
            p.quiet { code { (broker.cluster_id()) } ", as seen by node " (snapshot.here) }
        }
        (health_report(&context, &snapshot, found, pipelines))
        (snapshot.work(broker, || warnings::section(broker, &snapshot, &viewer)))
        (tiles(&snapshot, &listed))
        (chart::load(&history))
        h2 { "Brokers" }
        (brokers::table(&snapshot))
        (store::of_cluster(&snapshot))
        h2 { "Busiest topics" }
        (snapshot.work(broker, || busiest(&listed)))
        h2 { "Groups with the most lag" }
        (lagging(&groups[..groups.len().min(SHOWN)]))
    };
    layout("Overview", "/", &content).into_response()
}

fn health_report(
    context: &PageContext,
    snapshot: &ClusterSnapshot,
    of_cluster: Vec<Finding>,
    pipelines: Pipelines,
) -> Html {
    let summary = pipelines.summary.clone();
    let found = pipelines.merged_with(of_cluster);
    html! {
        @if found.iter().all(|finding| finding.severity == Severity::Notice) {
            section.finding.good {
                h2 { "The cluster is healthy." }
                p {
                    @match snapshot.members.len() {
                        1 => "The broker is up",
                        _ => "All brokers are up",
                    }
                    ", and every partition accepts reads and writes. " (summary)
                }
            }
        }
        @for finding in &found { (findings::card(finding, dismissal_form(context, finding))) }
    }
}

/// Renders the totals. They count the topics that the page of topics lists, and their partitions.
fn tiles(snapshot: &ClusterSnapshot, listed: &[TopicRow]) -> Html {
    let partitions: usize = listed.iter().map(|topic| topic.partitions).sum();
    let mut rates = Rates::default();
    for report in snapshot.reports() {
        rates += report.rates;
    }
    let connections: i64 = snapshot.reports().map(|report| report.connections).sum();
    let stored: u64 = snapshot.reports().filter_map(Report::stored_bytes).sum();
    let is_up = |status| !matches!(status, Status::Down | Status::Unresponsive);
    let up = snapshot.members.iter().filter(|member| is_up(member.status)).count();
    html! {
        dl.tiles {
            (tile("Brokers up", format!("{up} of {}", snapshot.members.len())))
            (tile("Topics", numbers::whole(listed.len() as u64)))
            (tile("Partitions", numbers::whole(partitions as u64)))
            (tile("Stored", numbers::bytes(stored as f64)))
            (tile("In", numbers::bytes_per_second(rates.bytes_in)))
            (tile("Out", numbers::bytes_per_second(rates.bytes_out)))
            (tile("Records in", numbers::per_second(rates.records_in)))
            (tile("Connections", numbers::whole(connections)))
        }
    }
}

fn busiest(listed: &[TopicRow]) -> Html {
    let mut busiest = Vec::from_iter(listed);
    let all = count(busiest.len(), "topic");
    busiest
        .sort_by(|a, b| b.rates.bytes_in.total_cmp(&a.rates.bytes_in).then(b.bytes.cmp(&a.bytes)));
    html! {
        @if busiest.is_empty() {
            p { "There are no topics to show. Create one:" }
            pre.command { "sapwood topic create apache_logs -p 8" }
        } @else {
            (topics::table(&busiest[..busiest.len().min(SHOWN)], None))
            @if busiest.len() > SHOWN { p { a href="/topics" { "Show all " (all) } } }
        }
    }
}

fn lagging(groups: &[GroupLag]) -> Html {
    if groups.is_empty() {
        return html! { p.quiet { "No broker reports a consumer group." } };
    }
    let head = html! {
        th scope="col" { "Group" }
        th scope="col" { "State" }
        th.number.wide scope="col" { "Members" }
        th.number.wide scope="col" { "Oldest unread" }
        th.number scope="col" { "Lag" }
    };
    let body = html! {
        @for group in groups {
            tr {
                td.name { a href={ "/groups/" (percent_encode(&group.id)) } { (group.id) } }
                td { (controls::group_badge(&group.state, &group.trend)) }
                td.number.wide { (group.members) }
                td.number.wide { (super::groups::time(group.age_ms)) }
                td.number {
                    @match (group.is_complete, group.lag) {
                        (true, lag) => (numbers::whole(lag)),
                        (false, 0) => "unknown",
                        (false, lag) => { "at least " (numbers::whole(lag)) }
                    }
                }
            }
        }
    };
    scrolling_table("Groups with the most lag", &head, &body)
}
