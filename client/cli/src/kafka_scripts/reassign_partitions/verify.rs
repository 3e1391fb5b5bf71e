//! `--verify` and `--list`: showing the progress of reassignments.

use client::cluster::{ClusterView, Wanted};
use protocol::ids::{NodeId, TopicPartition};

use super::assignment::Assignment;
use super::options::{PRESERVE_THROTTLES, REASSIGNMENT_JSON_FILE};
use super::{log_dirs, throttles};
use crate::kafka_scripts::{Link, Parsed, Screen, Thrown, broker_ids, json};

/// Shows whether each partition in the file has its new replicas. Removes throttles when all reassignments have ended.
pub(super) async fn verify(
    parsed: &Parsed,
    link: &Link,
    screen: &mut Screen,
) -> Result<(), Thrown> {
    let text = json::file(&parsed.value(REASSIGNMENT_JSON_FILE)?.unwrap_or_default())?;
    let file = Assignment::read(&text)?;
    let targets = file.replicas();
    let ongoing = super::ongoing(link, screen).await?;
    let view = link.admin.cluster().refresh(Wanted::All).await?;
    screen.line("Status of partition reassignment:");
    for (id, target) in &targets {
        screen.line(match ongoing.contains_key(id) {
            true => format!("Reassignment of partition {id} is still in progress."),
            false => outcome(&view, id, target),
        });
    }
    let locations = log_dirs::locations(link, file.log_dirs.keys().cloned()).await?;
    let progress = file.log_dirs.iter().filter_map(|(replica, wanted)| {
        Some(log_dirs::progress(replica, locations.get(replica)?, wanted))
    });
    let (messages, done): (Vec<String>, Vec<bool>) = progress.unzip();
    screen.line(messages.join("\n"));
    let is_over = ongoing.is_empty() && done.iter().all(|done| *done);
    match is_over && !parsed.has(PRESERVE_THROTTLES) {
        true => throttles::clear(link, &targets, screen).await,
        false => Ok(()),
    }
}

/// Returns the result for a partition without a current reassignment.
fn outcome(view: &ClusterView, id: &TopicPartition, target: &[NodeId]) -> String {
    let held = view.partition(id).map_or(&[][..], |partition| &partition.replicas);
    if held == target {
        return format!("Reassignment of partition {id} is completed.");
    }
    let [held, target] = [held, target].map(broker_ids::joined);
    format!(
        "There is no active reassignment of partition {id}, but replica set is {held} rather than {target}."
    )
}

/// Lists all current reassignments.
pub(super) async fn list(link: &Link, screen: &mut Screen) -> Result<(), Thrown> {
    let ongoing = super::ongoing(link, screen).await?;
    if ongoing.is_empty() {
        screen.line("No partition reassignments found.");
        return Ok(());
    }
    screen.line("Current partition reassignments:");
    for (id, moving) in ongoing {
        let named = |what: &str, ids: &[NodeId]| match ids {
            [] => String::new(),
            ids => format!(" {what}: {}.", broker_ids::joined(ids)),
        };
        let replicas = named("replicas", &moving.replicas);
        let [adding, removing] =
            [named("adding", &moving.adding), named("removing", &moving.removing)];
        screen.line(format!("{id}:{replicas}{adding}{removing}"));
    }
    Ok(())
}
