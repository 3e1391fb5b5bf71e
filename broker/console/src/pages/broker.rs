//! `/brokers/{id}`: the load, the log dirs and the unhealthy partitions of one broker.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use client::platform::is_loopback;
use maud::{Html, html};
use protocol::ids::{NodeId, TimestampMs};

use super::layout::{layout, missing, scrolling_table};
use super::viewer::Viewer;
use super::widgets::{badge, fullness, or_dash, overloaded, size, tile};
use super::{brokers, chart, numbers, times, widgets};
use crate::history::Series;
use crate::report::{LogDir, Report};
use crate::snapshot::{ClusterSnapshot, Member, Status};
use crate::state::{Console, SNAPSHOT_WAIT};

pub(super) async fn page(
    State(console): State<Console>,
    Path(id): Path<String>,
    viewer: Viewer,
) -> Response {
    let Some(snapshot) = console.snapshot(SNAPSHOT_WAIT).await else { return overloaded() };
    let Some(member) = id.parse().ok().and_then(|id| snapshot.member(NodeId(id))) else {
        return missing("broker", &id, "/brokers");
    };
    let title = format!("Broker {}", member.id);
    let content = html! {
        div.title {
            (widgets::title("/brokers", "Brokers", &title))
            p { (brokers::status(&snapshot, member)) }
            a.button href={ "/settings?broker=" (member.id) } { "Settings" }
        }
        @match &member.report {
            Some(report) => {
                (tiles(member, report))
                (chart::load(&Series::sum([&report.history[..]])))
                h2 { "Log dirs" }
                (log_dirs(report))
            }
            None if matches!(member.status, Status::Down | Status::Unresponsive) => {
                p.quiet { "It does not respond, so its load and its disks are unknown." }
            }
            None => p.quiet { "It gives no report. This node may lack the ClusterAction permission." }
        }
        h2 { "Unhealthy partitions that it affects" }
        (brokers::unhealthy(&snapshot, &viewer, Some(member.id)))
        h2 { "About this broker" }
        (facts(&snapshot, member))
        h2 { "On the command line" }
        pre.command { "sapwood cluster health --can-stop " (member.id) }
    };
    layout(&title, "/brokers", &content).into_response()
}

fn tiles(member: &Member, report: &Report) -> Html {
    html! {
        dl.tiles {
            (tile("Leaders", numbers::whole(member.leaders as u64)))
            (tile("Replicas", numbers::whole(member.replicas as u64)))
            (tile("Not in sync", numbers::whole(member.behind as u64)))
            (tile("Stored", size(report.stored_bytes())))
            (tile("In", numbers::bytes_per_second(report.rates.bytes_in)))
            (tile("Out", numbers::bytes_per_second(report.rates.bytes_out)))
            (tile("Records in", numbers::per_second(report.rates.records_in)))
            (tile("Connections", numbers::whole(report.connections)))
        }
    }
}

fn log_dirs(report: &Report) -> Html {
    let head = html! {
        th scope="col" { "Path" }
        th scope="col" { "State" }
        th.number.wide scope="col" { "Replicas" }
        th.number.wide scope="col" { "Stored" }
        th.number scope="col" { "Free" }
        th.number.wide scope="col" { "Disk size" }
        th.number.wide scope="col" { "Disk used" }
    };
    let body = html! {
        @for dir in &report.log_dirs {
            @let disk = report.disk(dir);
            @let readable = disk.filter(|disk| disk.total_bytes > 0);
            tr {
                td.name { code { (dir.path) } }
                td {
                    @match dir {
                        LogDir { failure: Some(error), .. } => { (badge("critical", "failed")) " " (error) }
                        LogDir { is_hung: true, .. } => (badge("critical", "not responding")),
                        LogDir { is_full: true, .. } => (badge("critical", "full")),
                        _ => (badge("good", "online")),
                    }
                }
                td.number.wide { (or_dash(disk.map(|disk| numbers::whole(disk.replicas as u64)))) }
                td.number.wide { (size(disk.map(|disk| disk.stored_bytes))) }
                td.number { (size(readable.map(|disk| disk.free_bytes))) }
                td.number.wide { (size(readable.map(|disk| disk.total_bytes))) }
                td.number.wide { (fullness(disk)) }
            }
        }
    };
    scrolling_table("Log dirs", &head, &body)
}

fn facts(snapshot: &ClusterSnapshot, member: &Member) -> Html {
    let registered = snapshot.image.brokers().get(member.id);
    let endpoints = registered.map_or(&[][..], |registered| &registered.endpoints);
    html! {
        dl.facts {
            @for at in endpoints {
                dt { "Listener " (at.listener) } dd { code { (at.host) ":" (at.port) } }
            }
            @if let Some(rack) = &member.rack { dt { "Rack" } dd { (rack) } }
            @if let Some(at) = member.fenced_since { dt { "Fenced since" } dd { (times::labelled(at)) } }
            @if let Some(report) = &member.report {
                dt { "Version" } dd { (report.version) }
                dt { "Uptime" } dd { (numbers::duration(Duration::from_secs(report.uptime_seconds))) }
                dt { "Clock" } dd { (clock(report.clock_ahead_ms)) }
                @for (listener, expiry) in &report.certificates {
                    dt { "Certificate of " (listener) }
                    dd { "valid until " (times::labelled(TimestampMs(expiry.saturating_mul(1_000)))) }
                }
                @if let Some((http, at)) = report.http.zip(endpoints.first()) {
                    dt { "Console" } dd { (console_link(http, report.is_https, &at.host)) }
                }
            }
        }
    }
}

fn clock(ahead_ms: i64) -> String {
    let skew = Duration::from_millis(ahead_ms.unsigned_abs());
    let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
    match skew.as_secs() {
        0 => "no other node disagrees".to_owned(),
        _ => format!("{} {direction} the other nodes", numbers::duration(skew)),
    }
}

/// Links to the console of a broker that is advertised at `host`, unless it is only reachable on
/// that machine.
fn console_link(bound: SocketAddr, is_https: bool, host: &str) -> Html {
    let ip =
        if bound.ip().is_unspecified() { host.parse::<IpAddr>().ok() } else { Some(bound.ip()) };
    let port = bound.port();
    let address =
        ip.map_or_else(|| format!("{host}:{port}"), |ip| SocketAddr::new(ip, port).to_string());
    let url = format!("{}://{address}/", if is_https { "https" } else { "http" });
    if bound.ip().is_loopback() && !is_loopback(host) {
        html! { code { (url) } ", only on its own machine" }
    } else {
        html! { a href=(url) { (url) } }
    }
}
