//! The session: runs a plan, shows its progress, and writes its results.

use std::io::Write;
use std::time::Duration;

use cli::{BrokerArgs, Failure, Signals};
use client::cluster::{Broker, ConnectionType, TopicSelection};
use client::{Address, Cluster, ClusterOptions};
use futures::future::join_all;
use rand::RngExt;

use super::outputs::Outputs;
use crate::engine::{self, End, Outcome, Plan};
use crate::machine::{Environment, LocalBrokers};
use crate::result::{RunInfo, document};
use crate::screen::print_summary;

/// The time limit for a first connection to each broker. The run starts even if some do not
/// respond.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A connection to the cluster to be measured.
pub(super) struct Session {
    pub(super) cluster: Cluster,
    pub(super) signals: Signals,
    pub(super) local_brokers: LocalBrokers,
    /// The addresses of the brokers that have responded.
    pub(super) reachable: Vec<Address>,
}

impl Session {
    /// Connects to the cluster.
    pub(super) async fn open(brokers: &BrokerArgs) -> Result<Self, Failure> {
        let cluster = brokers.cluster()?;
        let signals = Signals::new();
        // If no broker is there at all, fail at once.
        cluster.any().await?;
        let view = cluster.retrying(|| cluster.refresh(TopicSelection::Brokers)).await?;
        let connect = async |broker: &Broker| {
            let connection = cluster.node(broker.id, ConnectionType::Ordinary);
            tokio::time::timeout(CONNECT_TIMEOUT, connection).await.ok()?.ok()?;
            Some(broker.address.clone())
        };
        let reachable = join_all(view.brokers.values().map(connect)).await;
        let reachable = reachable.into_iter().flatten().collect();
        Ok(Self { cluster, signals, local_brokers: LocalBrokers::of(&view), reachable })
    }

    /// Returns the options with which each producer and consumer connects. They name all brokers,
    /// since the given one may die.
    pub(super) fn options(&self) -> ClusterOptions {
        let mut options = self.cluster.options().clone();
        options.bootstrap.extend(self.reachable.iter().cloned());
        options
    }

    /// Collects the environment of a run: the machine, the cluster, and the topic and client
    /// settings.
    pub(super) async fn environment(&self, plan: &Plan) -> Result<Environment, Failure> {
        let here = Environment::of_this_machine();
        let mut all = here.with_cluster(&self.cluster, &plan.topics, &self.local_brokers).await?;
        all.client_config = plan.settings();
        Ok(all)
    }

    /// Describes a run of this plan, which has one topic.
    pub(super) fn describe(&self, workload: &str, plan: &Plan) -> RunInfo {
        let view = self.cluster.view();
        let writing = plan.writing.as_ref();
        let topic = plan.topics.first().and_then(|name| view.topics.get(name));
        RunInfo {
            workload: workload.into(),
            driver: "Kafka".into(),
            message_size: writing.map_or(0, |writing| writing.workload.mean_size() as u64),
            topics: 1,
            partitions: topic.map_or(0, |topic| topic.partitions.len()),
            producers_per_topic: writing.map_or(0, |writing| writing.producers),
            consumers_per_topic: plan.reading.as_ref().map_or(0, |reading| reading.consumers),
            target_rate: writing.and_then(|writing| writing.rate.per_second()),
        }
    }

    /// Runs a plan, prints the summary, and writes the result files.
    pub(super) async fn run_plan(
        &mut self,
        plan: &Plan,
        run_info: &RunInfo,
        outputs: &Outputs,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let environment = self.environment(plan).await?;
        let view = self.cluster.view();
        let partitions = plan
            .topics
            .iter()
            .filter_map(|name| view.topics.get(name))
            .flat_map(|topic| &topic.partitions);
        let leaders: std::collections::BTreeSet<_> =
            partitions.filter_map(|partition| partition.leader).collect();
        if leaders.len() < view.brokers.len() {
            eprintln!(
                "note: only {} of {} brokers lead a partition of this run; more partitions would load them all",
                leaders.len(),
                view.brokers.len()
            );
        }
        let mut observer = outputs.observer()?;
        let brokers = &self.local_brokers;
        let outcome = engine::run(plan, brokers, &mut self.signals, &mut observer).await?;
        drop(observer);
        if let End::Aborted(code) = outcome.end {
            std::process::exit(code.into());
        }
        print_summary(out, &outcome, brokers)?;
        out.flush()?;
        outputs.write(&document(run_info, &outcome, &environment))?;
        check_outcome(&outcome)
    }
}

/// Fails if the run lost records, could not write or read some, or found nothing to verify.
fn check_outcome(outcome: &Outcome) -> Result<(), Failure> {
    let stats = &outcome.total.stats;
    if let Some(integrity) = outcome.integrity.filter(|integrity| !integrity.is_clean()) {
        return Err(Failure::failed("the records read do not match the records written")
            .because(integrity.to_string()));
    }
    if !stats.errors.is_empty() {
        let errors = stats.errors.iter().map(|(reason, count)| format!("{count} x {reason}"));
        return Err(Failure::failed(format!("there were {} errors", stats.error_count()))
            .because(errors.collect::<Vec<_>>().join("; ")));
    }
    match outcome.integrity {
        Some(integrity) if integrity.verified == 0 => Err(Failure::failed("nothing was verified")
            .because("none of the records read were written with `--verify`")),
        _ => Ok(()),
    }
}

/// Returns a random ID for a run, which is embedded in its records.
pub(super) fn run_id() -> u64 {
    rand::rng().random()
}
