//! Shows the warnings of [`client::warnings`], for the facts in a snapshot.

use std::time::Duration;

use client::warnings::{
    Advertised, Certificate, Clock, Disk, Facts, Listener, Load, Replication, Store, Topic, Warning,
};
use engine::metadata::ConfigValues;
use maud::{Html, html};
use protocol::replication::effective_min_in_sync;
use server::Broker;

use super::findings::with_code;
use super::viewer::Viewer;
use super::words::count;
use crate::report::Report;
use crate::snapshot::{ClusterSnapshot, Member};

/// Renders the warnings. Some may be accepted risks, so they are collapsed unless one is critical,
/// or the loss of one disk would lose a topic.
pub(super) fn section(broker: &Broker, snapshot: &ClusterSnapshot, viewer: &Viewer) -> Html {
    let facts = facts(broker, snapshot, viewer);
    let warnings = facts.warnings();
    let Some(first) = warnings.first() else { return html! {} };
    html! {
        details.finding.degraded open[first.is_critical || facts.has_single_replicas()] {
            summary { strong { (count(warnings.len(), "warning")) } ": " (subjects(&warnings)) }
            ul {
                @for Warning { subject, detail, advice, .. } in &warnings {
                    li { strong { (subject) ": " } (detail) ". To fix it: " (with_code(advice)) "." }
                }
            }
        }
    }
}

/// Names the subjects of the first warnings.
fn subjects(warnings: &[Warning]) -> String {
    let mut subjects: Vec<&str> = warnings.iter().map(|warning| &*warning.subject).collect();
    subjects.dedup();
    if subjects.len() > 3 {
        subjects.splice(3.., ["…"]);
    }
    subjects.join(", ")
}

fn facts(broker: &Broker, snapshot: &ClusterSnapshot, viewer: &Viewer) -> Facts {
    let image = &snapshot.image;
    let inherited = broker.settings().topic(&ConfigValues::new()).min_insync_replicas;
    let visible = image.topics().iter().filter(|topic| viewer.may_name_topic(&topic.name));
    let topics = visible.map(|topic| {
        let own = image.configs().of_topic(&topic.name);
        let own =
            own.map(|_| broker.partitions().resolve_topic(image, &topic.name).min_insync_replicas);
        let factor = topic.replication_factor();
        let min_in_sync = effective_min_in_sync(own.unwrap_or(inherited), factor);
        let replication = Replication { factor, min_in_sync: usize::try_from(min_in_sync).ok() };
        Topic { name: topic.name.to_string(), replication }
    });
    let hosts =
        image.brokers().iter().filter_map(|node| Some((node.id, &node.endpoints.first()?.host)));
    let hosts: Vec<_> = hosts.collect();
    let peers: Vec<String> = hosts.iter().map(|(_, host)| host.to_string()).collect();
    let advertised = hosts.iter().map(|(id, host)| Advertised {
        owner: format!("broker {id}"),
        host: host.to_string(),
        peers: peers.clone(),
    });
    let mut facts = Facts {
        brokers: snapshot.members.len(),
        topics: topics.collect(),
        advertised: advertised.collect(),
        ..Facts::default()
    };
    for member in &snapshot.members {
        facts
            .loads
            .push(Load { owner: format!("broker {}", member.id), replicas: member.replicas });
        if let Some(report) = &member.report {
            add_report(&mut facts, member, report, snapshot.taken.get() / 1_000);
        }
    }
    facts
}

fn add_report(facts: &mut Facts, member: &Member, report: &Report, now_seconds: i64) {
    let broker = member.id;
    if report.is_clock_wrong {
        facts.clocks.push(Clock { broker, ahead_ms: report.clock_ahead_ms });
    }
    let store =
        report.usage.as_ref().map(|usage| Store { broker, state: usage.store_state().cloned() });
    facts.stores.extend(store);
    facts.certificates.extend(report.certificates.iter().map(|(listener, expiry)| Certificate {
        owner: format!("listener {listener} of broker {broker}"),
        remaining: Duration::from_secs(expiry.saturating_sub(now_seconds).try_into().unwrap_or(0)),
    }));
    facts.listeners.extend(report.open_listeners.iter().map(|(name, bind_host)| Listener {
        name: format!("{name} of broker {broker}"),
        bind_host: bind_host.clone(),
        authenticates: false,
        has_authorizer: report.has_authorizer,
    }));
    // The diagnosis has already reported the log dirs that are full or have failed.
    let working = report.log_dirs.iter().filter(|dir| dir.failure.is_none() && !dir.is_full);
    facts.disks.extend(working.filter_map(|dir| {
        report.disk(dir).map(|disk| Disk {
            broker,
            path: dir.path.clone(),
            total_bytes: disk.total_bytes,
            usable_bytes: disk.free_bytes,
            growth_bytes_per_day: dir.growth_bytes_per_day,
            saturation_percent: dir.saturation_percent,
        })
    }));
}
