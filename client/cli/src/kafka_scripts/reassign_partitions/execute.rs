//! `--execute` and `--cancel`: starting and cancelling reassignments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::{Reassignment, ReplicationFactor, Target};
use client::cluster::{ClusterView, TopicSelection};
use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicPartition};

use super::assignment::{self, Assignment, Replicas, failed};
use super::options::{
    ADDITIONAL, KEEP_FACTOR, LOG_DIRS_THROTTLE, PRESERVE_THROTTLES, REASSIGNMENT_JSON_FILE,
    THROTTLE, TIMEOUT,
};
use super::throttles::{self, plural};
use super::{existing, log_dirs, replicas_of};
use crate::kafka_scripts::java::join;
use crate::kafka_scripts::{
    JavaException, LazyAdmin, Output, Parsed, broker_ids, hash_order, json, partition_hash,
};

const ONGOING: &str = "Cannot execute because there is an existing partition assignment.  Use --additional to override this \
                         and create a new partition assignment in addition to the existing one. The --additional flag can \
                         also be used to change the throttle by resubmitting the current reassignment.";
const VERIFY_LATER: &str = "Warning: You must run --verify periodically, until the reassignment completes, to ensure the \
                            throttle is removed.";

/// Starts the reassignments in the file, and prints the current assignment for a rollback.
pub(super) async fn execute(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let text = json::file(&parsed.value(REASSIGNMENT_JSON_FILE)?.unwrap_or_default())?;
    let rates = Rates::of(parsed)?;
    let timeout = timeout(parsed)?;
    let file = Assignment::read(&text)?;
    let targets = file.validated()?;
    let ongoing = super::ongoing(client, output).await?;
    if !parsed.has(ADDITIONAL) && !ongoing.is_empty() {
        return Err(JavaException::terse(ONGOING));
    }
    let view = client.admin.cluster().refresh(TopicSelection::All).await?;
    check_brokers(&view, &targets)?;
    let current = current(&view, &targets)?;
    let dirs = log_dirs::current(client, replicas_of(&current, &view)).await?;
    output.line("Current partition replica assignment\n");
    output.line(assignment::to_json(&current, &dirs));
    output.line("\nSave this to use as the --reassignment-json-file option during rollback");
    rates.set(client, &Moves { ongoing, current, targets: &targets, file: &file }, output).await?;
    let factor = if parsed.has(KEEP_FACTOR) {
        ReplicationFactor::MustStay
    } else {
        ReplicationFactor::MayChange
    };
    let wanted = targets.iter().map(|(id, replicas)| (id.clone(), Some(replicas.clone())));
    change(client, wanted.collect(), factor, |_| "Error reassigning partition(s):".into()).await?;
    let count = plural(targets.len());
    let names = join(targets.keys(), ",");
    output.line(format!("Successfully started partition reassignment{count} for {names}"));
    log_dirs::start_moves(client, file.log_dirs, timeout, output).await
}

fn timeout(parsed: &Parsed) -> Result<Duration, JavaException> {
    let millis: i64 = parsed.number(TIMEOUT)?.unwrap_or_default();
    Ok(Duration::from_millis(millis.try_into().unwrap_or(0)))
}

/// The requested and current reassignments.
struct Moves<'a> {
    ongoing: BTreeMap<TopicPartition, Reassignment>,
    current: Replicas,
    targets: &'a Replicas,
    file: &'a Assignment,
}

/// The throttles on the command line, in bytes per second.
struct Rates {
    between_brokers: Option<i64>,
    between_log_dirs: Option<i64>,
}

impl Rates {
    fn of(parsed: &Parsed) -> Result<Self, JavaException> {
        let rate = |option| -> Result<Option<i64>, JavaException> {
            Ok(parsed.number(option)?.filter(|rate| *rate >= 0))
        };
        Ok(Self { between_brokers: rate(THROTTLE)?, between_log_dirs: rate(LOG_DIRS_THROTTLE)? })
    }

    async fn set(
        &self,
        client: &LazyAdmin,
        moves: &Moves<'_>,
        output: &mut Output,
    ) -> Result<(), JavaException> {
        if self.between_brokers.or(self.between_log_dirs).is_some() {
            output.line(VERIFY_LATER);
        }
        if let Some(rate) = self.between_brokers {
            let Moves { ongoing, current, targets, .. } = moves;
            throttles::throttle_replication(client, ongoing, current, targets, rate).await?;
            output.line(format!("The inter-broker throttle limit was set to {rate} B/s"));
        }
        if let Some(rate) = self.between_log_dirs {
            throttles::throttle_log_dir_moves(client, moves.file.log_dirs.keys(), rate).await?;
            output.line(format!("The replica-alter-dir throttle limit was set to {rate} B/s"));
        }
        Ok(())
    }
}

fn check_brokers(view: &ClusterView, targets: &Replicas) -> Result<(), JavaException> {
    let wanted: BTreeSet<NodeId> = targets.values().flatten().copied().collect();
    let wanted = broker_ids::set_order(wanted.into_iter().collect());
    match wanted.iter().find(|id| !view.brokers.contains_key(id)) {
        None => Ok(()),
        Some(unknown) => Err(failed(format!("Unknown broker id {unknown}"))),
    }
}

/// Returns the current replicas of these partitions.
fn current(view: &ClusterView, assignment: &Replicas) -> Result<Replicas, JavaException> {
    let topics: BTreeSet<String> = assignment.keys().map(|id| id.topic.to_string()).collect();
    existing(view, topics.into_iter().collect())?;
    let missing: Vec<_> = assignment.keys().filter(|id| view.partition(id).is_none()).collect();
    if missing.is_empty() {
        let current_replicas =
            |id: &TopicPartition| Some((id.clone(), view.partition(id)?.replicas.clone()));
        return Ok(assignment.keys().filter_map(current_replicas).collect());
    }
    let missing = hash_order(missing, |id| partition_hash(id));
    let message = format!("Unable to find partition: {}", join(missing, ", "));
    Err(JavaException::of_code(ErrorCode::UnknownTopicOrPartition, Some(&message)).in_execution())
}

/// Cancels the current reassignments of the partitions in the file.
pub(super) async fn cancel(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let text = json::file(&parsed.value(REASSIGNMENT_JSON_FILE)?.unwrap_or_default())?;
    let timeout = timeout(parsed)?;
    let file = Assignment::read(&text)?;
    let partitions = file.replicas();
    let mut moving = super::ongoing(client, output).await?;
    moving.retain(|id, _| partitions.contains_key(id));
    if moving.is_empty() {
        output.line("None of the specified partition reassignments are active.");
    } else {
        let cancellations = moving.keys().map(|id| (id.clone(), None)).collect();
        change(client, cancellations, ReplicationFactor::MayChange, |count| {
            format!("Error cancelling partition reassignment{} for:", plural(count))
        })
        .await?;
        let count = plural(moving.len());
        let names = join(moving.keys(), ",");
        output.line(format!("Successfully cancelled partition reassignment{count} for: {names}"));
    }
    let cancellations = log_dirs::moving(client, &file.log_dirs).await?;
    if cancellations.is_empty() {
        // Like Kafka's tool, print this message without a line break.
        output.text("None of the specified partition moves are active.")
    } else {
        log_dirs::start_moves(client, cancellations, timeout, output).await?
    }
    if parsed.has(PRESERVE_THROTTLES) {
        Ok(())
    } else {
        throttles::clear(client, &partitions, output).await
    }
}

/// Sends the reassignments to the controller. Failures are listed below a heading, which `headline`
/// builds from their count.
async fn change(
    client: &LazyAdmin,
    targets: Vec<(TopicPartition, Target)>,
    factor: ReplicationFactor,
    headline: impl Fn(usize) -> String,
) -> Result<(), JavaException> {
    let mut each = client.admin.reassign_each(&targets, factor).await?;
    each.sort_by(|(one, _), (other, _)| one.cmp(other));
    let refused = each.into_iter().filter_map(|(id, done)| {
        let exception = JavaException::from(done.err()?);
        Some(format!("{id}: {}", exception.message()))
    });
    let refused: Vec<String> = refused.collect();
    match refused.len() {
        0 => Ok(()),
        count => Err(JavaException::terse(format!("{}\n{}", headline(count), refused.join("\n")))),
    }
}
