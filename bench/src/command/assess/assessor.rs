//! The assessor, which runs the trials of one cluster and evaluates them.

use std::collections::BTreeSet;
use std::time::Duration;

use cli::{BrokerArgs, Failure, Signals};
use client::offsets::OffsetAt;
use protocol::ids::NodeId;
use serde_json::Value;

use super::scratch_topic::ScratchTopic;
use super::search::Search;
use super::snapshot::BrokerSnapshot;
use super::status::TrialStatus;
use super::trial::{Trial, TrialObserver};
use super::{Assess, interrupted};
use crate::assessment::{Assessment, AtHalf, Cause, Limit, RecordCounts, Setup, Step};
use crate::clock::ms;
use crate::command::args::ProducerArgs;
use crate::command::consume::consumer_options;
use crate::command::session::{Session, run_id};
use crate::engine::{self, Outcome, Plan, Reading, Subscription, Writing};
use crate::machine::{Environment, Load};
use crate::quantity::Rate;
use crate::result::document;
use crate::screen::Progress;

/// The maximum number of trials in a search, including those that are repeated.
const STEPS_MAX: usize = 14;
/// The share of the time that the search takes. The trial at half of the rate takes the rest.
const SEARCH_SHARE: f64 = 0.75;
/// The shortest trial, with its warm-up.
const TRIAL_MIN: Duration = Duration::from_millis(300);
/// The time for which producers and consumers wait for a broker. A failover takes less.
const TIMEOUT: Duration = Duration::from_secs(45);
/// The time for which an interrupted test waits for its topic to be created, so that it can remove
/// it.
const CREATION_WAIT: Duration = Duration::from_secs(5);
const PARTITIONS_PER_BROKER: usize = 4;
/// The maximum overhead of a record on disk: a batch header and the record's own fields.
const RECORD_OVERHEAD: f64 = 72.0;

/// The assessment of one cluster, in progress.
pub(super) struct Assessor<'a> {
    arguments: &'a Assess,
    pub(super) name: String,
    /// The flags with which a command reaches the cluster.
    flags: String,
    session: Session,
    /// The parts of a plan that all trials share.
    template: Plan,
    environment: Environment,
    setup: Setup,
    /// The latest snapshot.
    snapshot: BrokerSnapshot,
    /// The brokers that have led a partition.
    leaders: BTreeSet<NodeId>,
    /// The brokers that have disappeared.
    lost: BTreeSet<NodeId>,
    record_counts: RecordCounts,
    steps: Vec<Step>,
    /// Each rate that was missed, with the limit that its trial shows.
    missed: Vec<(f64, Option<Limit>)>,
}

impl<'a> Assessor<'a> {
    /// Connects to a cluster. Fails if its disks are too full for a test.
    pub(super) async fn connect(
        arguments: &'a Assess,
        brokers: &BrokerArgs,
    ) -> Result<Self, Failure> {
        let session = Session::open(brokers).await?;
        let snapshot = BrokerSnapshot::of(&session.cluster).await?;
        let partitions = snapshot.brokers.len().max(1) * PARTITIONS_PER_BROKER;
        let template = template(arguments, &session, partitions)?;
        let environment = session.environment(&template).await?;
        let setup = Setup {
            brokers: snapshot.brokers.len(),
            partitions,
            replicas: replicas(arguments, &snapshot),
            acks: environment.client_config.get("acks").cloned().unwrap_or_default(),
            record_bytes: session.describe("", &template).message_size,
        };
        let assessor = Self {
            arguments,
            name: brokers.cluster_name()?,
            flags: brokers.flags()?,
            session,
            template,
            environment,
            setup,
            snapshot,
            leaders: BTreeSet::new(),
            lost: BTreeSet::new(),
            record_counts: RecordCounts::default(),
            steps: Vec::new(),
            missed: Vec::new(),
        };
        assessor.records_max()?;
        Ok(assessor)
    }

    /// Returns whether both would test the same brokers, through the same listeners.
    pub(super) fn has_same_target_as(&self, other: &Self) -> bool {
        self.session.reachable == other.session.reachable
    }

    /// Runs all trials. Returns the assessment, and the result of the last trial.
    pub(super) async fn assess(
        mut self,
        signals: &mut Signals,
    ) -> Result<(Assessment, Value), Failure> {
        let mut progress = Progress::new(&self.name);
        let (found, mut last) = Box::pin(self.search(&mut progress, signals)).await?;
        let mut at_half = None;
        if let Some(rate) = found.filter(|_| self.record_counts.errors == 0).map(|rate| rate / 2.0)
        {
            let length = self.arguments.duration.0.mul_f64(1.0 - SEARCH_SHARE).max(TRIAL_MIN);
            progress.begin(rate, "measuring the latencies", SEARCH_SHARE..1.0);
            last = Box::pin(self.try_rate(rate, length, &progress, signals)).await?;
            if last.has_broker_change {
                last = Box::pin(self.try_rate(rate, length, &progress, signals)).await?;
            }
            let stats = &last.outcome.total.stats;
            let load = last.evidence.load.clone();
            at_half = Some(AtHalf::new(rate, &stats.response, &stats.end_to_end, load));
        }
        let assessment = Assessment {
            notes: self.notes(at_half.as_ref().map(|_| &last.status)),
            limit: self.limit(found),
            cluster: self.name,
            setup: self.setup,
            sustainable_rate: found,
            p99_limit_ms: ms(self.arguments.p99.0),
            at_half,
            record_counts: self.record_counts,
            lost_brokers: self.lost.iter().map(|id| id.get()).collect(),
            steps: self.steps,
        };
        let mut run_info = self.session.describe("assessment", &last.plan);
        run_info.partitions = assessment.setup.partitions;
        self.environment.client_config = last.plan.settings();
        Ok((assessment, document(&run_info, &last.outcome, &self.environment)))
    }

    /// Searches for the highest sustainable rate. Returns it, and the last trial.
    async fn search(
        &mut self,
        progress: &mut Progress,
        signals: &mut Signals,
    ) -> Result<(Option<f64>, Trial), Failure> {
        let share = SEARCH_SHARE / STEPS_MAX as f64;
        let length = self.arguments.duration.0.mul_f64(share).max(TRIAL_MIN);
        let mut search = Search::up_to(self.max_rate());
        let mut last = None;
        let mut has_retried = false;
        while self.steps.len() < STEPS_MAX && self.record_counts.errors == 0 {
            // A trial that lacks disk space is shortened, but only to a third.
            search.stay_below(self.records_max()? / (length / 3).max(TRIAL_MIN).as_secs_f64());
            let Some(rate) = search.next() else { break };
            let done = share * self.steps.len() as f64;
            progress.begin(rate, "trying", done..done + share);
            let trial = Box::pin(self.try_rate(rate, length, progress, signals)).await?;
            let step = trial.step();
            progress.finish(&step);
            self.steps.push(step);
            match trial.status {
                TrialStatus::Sustained | TrialStatus::NotReached | TrialStatus::TooSlow
                    if trial.has_broker_change => {}
                TrialStatus::Sustained => search.record(rate, true),
                // One pause of a broker should not end the search far below the limit.
                TrialStatus::TooSlow if self.missed.is_empty() && !has_retried => {
                    has_retried = true;
                }
                _ => {
                    search.record(rate, false);
                    self.missed.push((rate, Limit::shown_by(&trial.evidence)));
                }
            }
            last = Some(trial);
        }
        Ok((search.found(), last.expect("a search tries at least one rate")))
    }

    /// Runs a trial on a new topic, and removes the topic however the trial ends. A further signal
    /// abandons the removal.
    async fn try_rate(
        &mut self,
        rate: f64,
        length: Duration,
        progress: &Progress,
        signals: &mut Signals,
    ) -> Result<Trial, Failure> {
        let length = length.min(Duration::from_secs_f64(self.records_max()? / rate));
        let run = run_id();
        let topic = ScratchTopic::of_run(&self.session.cluster, &self.flags, run);
        let plan = Plan { run, topics: vec![topic.name.clone()], ..self.plan(rate, length) };
        let created = Box::pin(self.create(&topic, signals)).await;
        let exists = created.is_ok();
        let measured = match created {
            Ok(()) => tokio::select! {
                biased;
                _ = signals.next() => Err(interrupted()),
                measured = Box::pin(self.measure(&plan, progress)) => measured,
            },
            Err(failure) => Err(failure),
        };
        let removed = tokio::select! {
            removed = Box::pin(topic.remove()) => removed,
            _ = signals.next(), if measured.is_err() => Err(topic.removal_failure(interrupted())),
        };
        // If the creation failed, its reason matters more. A failed removal probably has the same
        // cause.
        if exists {
            removed?;
        }
        let (measured, after) = measured?;
        let before = self.replace_snapshot(after);
        let trial =
            Trial::evaluate(plan, measured, [&before, &self.snapshot], self.arguments.p99.0);
        self.record_counts.add(&trial.outcome);
        // Let a quota recover, or the next trial would be throttled for this one.
        tokio::time::sleep(self.snapshot.throttled_since(&before).min(length)).await;
        self.replace_snapshot(BrokerSnapshot::of(&self.session.cluster).await?);
        Ok(trial)
    }

    /// Records the brokers that have disappeared since the previous snapshot, and returns that one.
    fn replace_snapshot(&mut self, snapshot: BrokerSnapshot) -> BrokerSnapshot {
        self.lost.extend(self.snapshot.brokers.difference(&snapshot.brokers));
        std::mem::replace(&mut self.snapshot, snapshot)
    }

    async fn create(&self, topic: &ScratchTopic, signals: &mut Signals) -> Result<(), Failure> {
        let partitions = i32::try_from(self.setup.partitions).unwrap_or(i32::MAX);
        let replicas = i16::try_from(replicas(self.arguments, &self.snapshot)).unwrap_or(i16::MAX);
        let mut creation = Box::pin(topic.create(partitions, replicas));
        tokio::select! {
            biased;
            _ = signals.next() => {
                // Otherwise the deletion could overtake the creation.
                let _ = tokio::time::timeout(CREATION_WAIT, creation).await;
                Err(interrupted())
            }
            created = &mut creation => created,
        }
    }

    /// Runs a plan, and then takes a snapshot of the brokers.
    async fn measure(
        &mut self,
        plan: &Plan,
        progress: &Progress,
    ) -> Result<((Outcome, Load), BrokerSnapshot), Failure> {
        let Session { cluster, signals, local_brokers, .. } = &mut self.session;
        let view = cluster.view();
        let topics = plan.topics.iter().filter_map(|name| view.topics.get(name));
        self.leaders.extend(
            topics.flat_map(|topic| &topic.partitions).filter_map(|partition| partition.leader),
        );
        let mut observer = TrialObserver::new(plan, local_brokers, progress);
        let outcome = engine::run(plan, local_brokers, signals, &mut observer).await?;
        Ok(((outcome, observer.load), BrokerSnapshot::of(cluster).await?))
    }

    /// Returns the plan of a trial that takes `length`, of which a sixth is its warm-up.
    fn plan(&self, rate: f64, length: Duration) -> Plan {
        let mut plan = self.template.clone();
        plan.warmup = length / 6;
        plan.duration = Some(length - plan.warmup);
        plan.interval = (length / 72).max(Duration::from_millis(100));
        if let Some(writing) = &mut plan.writing {
            writing.rate = Rate::PerSecond(rate);
            // A longer queue would only hold records that are too late anyway, and an overloaded
            // cluster would take long to drain it.
            let queued = rate * self.record_bytes() * plan.grace.as_secs_f64() * 2.0;
            let least = writing.options.request_bytes;
            writing.options.buffer_bytes =
                (queued as usize / writing.producers).min(256 << 20).max(least);
        }
        plan
    }

    fn record_bytes(&self) -> f64 {
        self.setup.record_bytes as f64 + RECORD_OVERHEAD
    }

    fn max_rate(&self) -> f64 {
        self.arguments.max.and_then(Rate::per_second).unwrap_or(f64::INFINITY)
    }

    /// Returns the number of records that the next trial may write.
    fn records_max(&self) -> Result<f64, Failure> {
        let usage_max = self.environment.broker_config.get("log.dir.usage.max.percent");
        let usage_max_percent = usage_max.and_then(|percent| percent.parse().ok()).unwrap_or(85);
        let space = self.snapshot.space(self.arguments.space, usage_max_percent)?;
        Ok(space as f64 / self.setup.replicas as f64 / self.record_bytes())
    }

    /// Returns the limit that the lowest missed rate shows. If that rate was only just missed, a
    /// higher one may show more.
    fn limit(&self, found: Option<f64>) -> Limit {
        let shown = self.missed.iter().filter_map(|(rate, limit)| Some((rate, limit.as_ref()?)));
        if let Some((_, limit)) = shown.min_by(|one, other| one.0.total_cmp(other.0)) {
            return limit.clone();
        }
        Limit::without_evidence(match found {
            None => Cause::Latency,
            Some(_) if !self.missed.is_empty() || self.steps.len() >= STEPS_MAX => Cause::Unknown,
            Some(rate) if rate >= self.max_rate() => Cause::MaxRate,
            Some(_) => Cause::Space,
        })
    }

    fn notes(&self, at_half: Option<&TrialStatus>) -> Vec<String> {
        let mut notes = Vec::new();
        let leaders = self.leaders.len();
        let brokers = self.setup.brokers;
        if leaders < brokers && self.lost.is_empty() {
            notes.push(format!("Only {leaders} of {brokers} brokers led a partition of the test."));
        }
        if let Some(status) = at_half.filter(|status| **status != TrialStatus::Sustained) {
            notes.push(format!("Half of the rate was not sustained in a longer run: {status}."));
        }
        if let Some(note) = cli::unoptimized_note() {
            notes.push(note.to_owned());
        }
        notes
    }
}

/// Returns the replication factor of the next topic.
fn replicas(arguments: &Assess, snapshot: &BrokerSnapshot) -> usize {
    let usual = snapshot.brokers.len().clamp(1, 3);
    arguments.replicas.map_or(usual, |given| given.unsigned_abs().into())
}

/// Returns a plan without a topic and a rate. Its readers have no group, so none is left behind.
/// All clusters get the producer and consumer settings of the first one.
fn template(arguments: &Assess, session: &Session, partitions: usize) -> Result<Plan, Failure> {
    // A producer and a consumer keep about two processors busy.
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let clients = (processors / 2).clamp(1, partitions.min(8));
    let mut options = ProducerArgs::default().options(&arguments.brokers)?;
    options.delivery_timeout = TIMEOUT;
    Ok(Plan {
        run: 0,
        cluster: session.options(),
        topics: Vec::new(),
        writing: Some(Writing {
            workload: arguments.records.workload(true)?,
            rate: Rate::Max,
            producers: clients,
            count: None,
            options,
            is_tagged: true,
            transaction_length: None,
        }),
        reading: Some(Reading {
            subscriptions: vec![Subscription::Assigned],
            consumers: clients,
            count: None,
            options: consumer_options(&arguments.brokers, OffsetAt::Start, false)?,
            is_verified: true,
            is_from_start: true,
            idle_timeout: TIMEOUT,
        }),
        warmup: Duration::ZERO,
        duration: None,
        grace: arguments.p99.0.clamp(Duration::from_millis(100), Plan::GRACE),
        interval: Duration::ZERO,
        backlog: None,
        phases: Vec::new(),
    })
}
