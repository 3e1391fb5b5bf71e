//! `/clients`: who writes and reads how much, and how the quotas are used.

use client::admin::merge_clients;
use maud::{Html, html};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::extension::{ClientActivity, DescribeQuotaUsage, ListClients, QuotaUsage};
use protocol::ids::NodeId;

use super::context::{PageContext, PageError, with_notes};
use super::controls::badge;
use super::layout::scrolling_table;
use super::record_query::repeat;
use super::{numbers, paging};
use crate::query::ClusterQuery;
use crate::sessions;

/// The maximum number of topics that a row names.
const TOPICS_MAX: usize = 3;

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let fields = &context.fields;
    let substring = fields.text("q").trim();
    let wants_all = fields.get("all").is_some();
    let mut all = of_topic(&cluster_query, fields.get("topic").map(str::trim)).await;
    all.retain(|activity| {
        (wants_all || activity.is_notable())
            && [&activity.client_id, &activity.principal, &activity.address, &activity.software]
                .iter()
                .any(|name| name.contains(substring))
    });
    let mut usage = if context.may(Operation::DescribeConfigs, ResourceType::Cluster, CLUSTER_NAME)
    {
        cluster_query.ask_all(&DescribeQuotaUsage {}, "describe the use of quotas").await
    } else {
        Vec::new()
    };
    usage.sort_by(|(_, one), (_, other)| share(other).total_cmp(&share(one)));
    let address = |list| format!("/clients?{}{list}=", repeat(fields, &["q", "topic", "all"]));
    let (clients, client_links) = paging::page(&all, fields.text("page"), &address("page"));
    let (usage, quota_links) = paging::page(&usage, fields.text("quotas"), &address("quotas"));
    let content = html! {
        h1 { "Clients" }
        form.filter method="get" role="search" {
            input type="search" name="q" value=(substring) placeholder="Client id, user or address" aria-label="Part of a client id, a user or an address";
            input type="search" name="topic" value=(fields.text("topic")) placeholder="Topic" aria-label="Topic";
            label { input type="checkbox" name="all" value="1" checked[wants_all]; " Show clients without records" }
            button { "Filter" }
        }
        (table(clients))
        (client_links)
        p.quiet { "Rates cover the last 10 to 15 seconds. A client stays in the list for ten minutes after its last request." }
        @if !usage.is_empty() { h2 { "Quotas" } (quotas(usage)) (quota_links) }
    };
    Ok(with_notes(&cluster_query, "Clients", "/clients", &content))
}

/// Returns the clients of a topic, or all clients, the busiest first. The console comes last, since
/// opening a topic's page makes it busy.
pub(super) async fn of_topic(
    cluster_query: &ClusterQuery,
    topic: Option<&str>,
) -> Vec<ClientActivity> {
    let reports = cluster_query.ask_all(&ListClients {}, "list the clients").await;
    let mut clients = merge_clients(reports.into_iter().map(|(_, client)| client), topic);
    clients.sort_by_key(|client| client.client_id == sessions::CLIENT_ID);
    clients
}

pub(super) fn table(clients: &[ClientActivity]) -> Html {
    if clients.is_empty() {
        return html! { p.quiet { "There are no clients to show." } };
    }
    let head = html! {
        th scope="col" { "Client" }
        th scope="col" { "User and address" }
        th.wide scope="col" { "Topics" }
        th.number scope="col" { "In" }
        th.number scope="col" { "Out" }
        th.number.wide scope="col" { "Last write" }
        th.number.wide scope="col" { "Throttled" }
        th.wide scope="col" { "Last error" }
    };
    let body = html! {
        @for activity in clients {
            tr {
                td.name { span.unbroken { (activity.client_id) } @if activity.is_throttled { " " (badge("throttled")) } div.quiet { (activity.software) } }
                td.name.user { (activity.principal) div.quiet { (activity.address) } }
                td.name.wide {
                    @for (at, topic) in activity.topics.iter().take(TOPICS_MAX).enumerate() { @if at > 0 { ", " } span.unbroken { (topic.name()) } }
                    @if activity.topics.len() > TOPICS_MAX { " and " (activity.topics.len() - TOPICS_MAX) " more" }
                }
                @for rate in <[i64; 2]>::from(activity.bytes()) { td.number { (numbers::bytes_per_second(rate as f32)) } }
                td.number.wide { @match activity.last_write_ms { Some(ms) => { (numbers::milliseconds(ms)) " ago" } None => "–" } }
                td.number.wide { (super::groups::time(Some(activity.throttled_ms).filter(|ms| *ms > 0))) }
                td.name.wide { @match &activity.last_error { Some(error) => { (error) div.quiet { (numbers::milliseconds(error.age_ms)) " ago" } } None => "–" } }
            }
        }
    };
    scrolling_table("Clients", &head, &body)
}

fn share(usage: &QuotaUsage) -> f64 {
    let (limit, used) = usage.limit_and_use();
    used / limit
}

fn quotas(usage: &[(NodeId, QuotaUsage)]) -> Html {
    let head = html! {
        th scope="col" { "Applies to" }
        th scope="col" { "Quota" }
        th.number.wide scope="col" { "Broker" }
        th.number scope="col" { "Used" }
        th.number scope="col" { "Limit" }
        th.wide scope="col" { "Share" }
        th.number.wide scope="col" { "Throttled" }
    };
    let body = html! {
        @for (broker, quota) in usage {
            @let (limit, used) = quota.limit_and_use();
            tr {
                td.name { (quota.entity()) }
                td { code { (quota.key) } }
                td.number.wide { (broker) }
                @for value in [used, limit] { td.number { @if quota.key.contains("byte") { (numbers::bytes(value)) } @else { (value) } } }
                td.wide { meter min="0" max="1" low="0.8" high="0.95" optimum="0" value=(share(quota)) { ((100.0 * share(quota)).round()) " %" } }
                td.number.wide { (super::groups::time(Some(quota.throttled_ms).filter(|ms| *ms > 0))) }
            }
        }
    };
    scrolling_table("Quotas", &head, &body)
}
