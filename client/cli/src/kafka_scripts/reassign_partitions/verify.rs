//! `--verify` and `--list`: showing the progress of reassignments.

use client::cluster::{ClusterView, TopicSelection};
use protocol::ids::{NodeId, TopicPartition};

use super::assignment::Assignment;
use super::options::{PRESERVE_THROTTLES, REASSIGNMENT_JSON_FILE};
use super::{log_dirs, throttles};
use crate::kafka_scripts::{JavaException, LazyAdmin, Output, Parsed, broker_ids, json};

/// Shows whether each partition in the file has its new replicas. Removes throttles when all
/// reassignments have ended.
pub(super) async fn verify(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let text = json::file(&parsed.value(REASSIGNMENT_JSON_FILE)?.unwrap_or_default())?;
    let file = Assignment::read(&text)?;
    let targets = file.replicas();
    let ongoing = super::ongoing(client, output).await?;
    let view = client.admin.cluster().refresh(TopicSelection::All).await?;
    output.line("Status of partition reassignment:");
    for (id, target) in &targets {
        output.line(if ongoing.contains_key(id) {
            format!("Reassignment of partition {id} is still in progress.")
        } else {
            outcome(&view, id, target)
        });
    }
    let locations = log_dirs::locations(client, file.log_dirs.keys().cloned()).await?;
    let progress = file.log_dirs.iter().filter_map(|(replica, wanted)| {
        Some(log_dirs::progress(replica, locations.get(replica)?, wanted))
    });
    let (messages, done): (Vec<String>, Vec<bool>) = progress.unzip();
    output.line(messages.join("\n"));
    let is_complete = ongoing.is_empty() && done.iter().all(|done| *done);
    if is_complete && !parsed.has(PRESERVE_THROTTLES) {
        throttles::clear(client, &targets, output).await
    } else {
        Ok(())
    }
}

/// Returns the result for a partition without a current reassignment.
fn outcome(view: &ClusterView, id: &TopicPartition, target: &[NodeId]) -> String {
    let current = view.partition(id).map_or(&[][..], |partition| &partition.replicas);
    if current == target {
        return format!("Reassignment of partition {id} is completed.");
    }
    let [current, target] = [current, target].map(broker_ids::joined);
    format!(
        "There is no active reassignment of partition {id}, but replica set is {current} rather than {target}."
    )
}

/// Lists all current reassignments.
pub(super) async fn list(client: &LazyAdmin, output: &mut Output) -> Result<(), JavaException> {
    let ongoing = super::ongoing(client, output).await?;
    if ongoing.is_empty() {
        output.line("No partition reassignments found.");
        return Ok(());
    }
    output.line("Current partition reassignments:");
    for (id, moving) in ongoing {
        let named = |what: &str, ids: &[NodeId]| match ids {
            [] => String::new(),
            ids => format!(" {what}: {}.", broker_ids::joined(ids)),
        };
        let replicas = named("replicas", &moving.replicas);
        let [adding, removing] =
            [named("adding", &moving.adding), named("removing", &moving.removing)];
        output.line(format!("{id}:{replicas}{adding}{removing}"));
    }
    Ok(())
}
