//! The migration: the clients of both clusters, and the operator who moves them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::Error;
use client::admin::{Admin, LinkAction, LinkChange, LinkSpec};
use client::offsets::Isolation;
use client::producer::Compression;
use futures::future::join;
use protocol::link::LinkState;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::{Pair, invariants};
use crate::sim::check::{Generations, Group};
use crate::sim::clients::{
    COPIERS, GROUP, Member, Reader, SUBSCRIBERS, copy, elect_uncleanly, subscribe, write,
    write_while,
};
use crate::sim::history::Event;
use crate::sim::nemesis::FaultCounts;
use crate::sim::plan::{COPIES, EVENTS, Guarantee, METRICS, Plan, WriterPlan};
use crate::sim::topics::{events, make_topics};
use crate::sim::workload::{Found, READER, drained, last_records, read};
use crate::sim::world::{PORT, World};

const LINK: &str = "old";

/// The time limit for each step of the migration, including the faults that delay it.
pub(super) const TIMEOUT: Duration = Duration::from_secs(150);

/// The number of attempts that a command may need until it reports a writer at the source.
const REFUSAL_ATTEMPTS: u32 = 3;

/// The writers that connect to the source, and those that replace them here.
const OLD_WRITERS: [(u32, Guarantee); 2] = [(0, Guarantee::Once), (5, Guarantee::AtLeastOnce)];
const NEW_WRITERS: [(u32, Guarantee); 2] = [(1, Guarantee::Once), (2, Guarantee::AtLeastOnce)];
/// A source with `min.acks=1` may lose the records of this writer.
const METRICS_WRITER: (u32, Guarantee) = (3, Guarantee::UntilPowerCut);
/// The writer that starts at the source after the switch.
const LATE_WRITER: (u32, Guarantee) = (4, Guarantee::Once);

/// The ids of the members of each group: two at the source, and two that replace them here.
const MEMBER_IDS: [u32; 4] = [10, 11, 12, 13];
const SUBSCRIBER_IDS: [u32; 4] = [20, 21, 22, 23];
/// The ids of the other clients.
const OPERATOR: u32 = 70;
const COPIER: u32 = 80;

/// Returns the delivery guarantees of the writers of `events`.
pub(super) fn guarantees() -> BTreeMap<u32, Guarantee> {
    NEW_WRITERS.into_iter().chain(OLD_WRITERS).collect()
}

/// Returns the groups. Each has members in both clusters.
pub(super) fn groups(plan: &Plan) -> Vec<Group> {
    let all = [(GROUP, MEMBER_IDS, plan.members), (SUBSCRIBERS, SUBSCRIBER_IDS, plan.subscribers)];
    let generations = Generations::PerCluster;
    let commit_policy = plan.commit_policy;
    let used = all.into_iter().filter(|(.., count)| *count > 0);
    used.map(|(name, ids, _)| Group { name, members: ids.to_vec(), generations, commit_policy })
        .collect()
}

/// A migration in progress.
pub(super) struct Migration {
    pair: Pair,
    plan: Plan,
    admin: Admin,
    rng: SmallRng,
    /// True once the writers here should stop.
    stopped: watch::Sender<bool>,
    /// The number of changes and refusals of each kind.
    counts: FaultCounts,
}

impl Migration {
    /// Creates the topics at the source, and the link. Reports a violation and returns `None` if
    /// that fails.
    pub(super) async fn begin(pair: &Pair, plan: &Plan) -> Option<Self> {
        let Pair { source, target, .. } = pair;
        let admin = Admin::new(target.cluster(OPERATOR));
        let brokers = source.shape.brokers().into_iter();
        let bootstrap: Vec<_> = brokers.map(|id| format!("{}:{PORT}", source.host(id))).collect();
        let spec = LinkSpec {
            name: LINK.into(),
            bootstrap: bootstrap.join(","),
            topics: moving(plan),
            replication_factor: i16::try_from(target.shape.replicas()).ok(),
            ..LinkSpec::default()
        };
        let created: Result<(), Error> = async {
            make_topics(&Admin::new(source.cluster(OPERATOR)), plan.retention).await?;
            // The metrics topic has its own link, because it is only copied.
            let metrics = LinkSpec {
                name: METRICS.into(),
                topics: vec![METRICS.into()],
                groups: vec![METRICS.into()],
                ..spec.clone()
            };
            admin.create_link(metrics).await?;
            admin.create_link(spec).await
        }
        .await;
        created
            .map_err(|error| target.record_violation(format!("cannot create the link: {error}")))
            .ok()?;
        let rng = SmallRng::seed_from_u64(target.seed_of(8_000));
        Some(Self {
            pair: pair.clone(),
            plan: plan.clone(),
            admin,
            rng,
            stopped: watch::Sender::new(false),
            counts: FaultCounts::new(),
        })
    }

    /// Moves the clients, and checks the result once `faults_ended` is notified. Returns the
    /// logs here, and the counts of the changes.
    pub(super) async fn run(mut self, faults_ended: &Notify) -> (Found, FaultCounts) {
        let target = self.pair.target.clone();
        let until = Instant::now() + self.plan.length;
        // Dropping a set ends its tasks.
        let mut operator_tasks = JoinSet::new();
        let mut writers = JoinSet::new();
        let mut members = JoinSet::new();
        operator_tasks.spawn(elect_uncleanly(self.pair.source.clone()));
        operator_tasks.spawn(elect_uncleanly(target.clone()));
        let retention = self.plan.retention;
        let metrics = WriterPlan { retention, ..writer(METRICS_WRITER, METRICS) };
        writers.spawn(write(self.pair.source.clone(), metrics, until));
        let done = watch::Sender::new(false);
        let mut reader = Reader::new(&target, READER, events(EVENTS), Isolation::ReadUncommitted);
        let moving = self.move_clients(&mut writers, &mut members, &done);
        let reading = reader.read_for(until.saturating_duration_since(Instant::now()));
        Box::pin(join(reading, moving)).await;

        faults_ended.notified().await;
        sleep(Duration::from_secs(1)).await;
        self.stopped.send_replace(true);
        finish(&target, "a writer", &mut writers).await;
        let written = Box::pin(invariants::converge(&self.pair, &mut self.counts)).await;
        let mut found = Found { written, ..Found::default() };
        let last = last_records(&found.written);
        if !reader.read_to(&last, TIMEOUT).await {
            target.record_violation("a reader does not reach the ends of the logs");
        }
        let copiers = (self.plan.copiers > 0).then_some(COPIERS);
        for group in groups(&self.plan).into_iter().map(|group| group.name).chain(copiers) {
            if timeout(TIMEOUT, drained(&self.admin, group, &last)).await.is_err() {
                target.record_violation(format!(
                    "group {group} does not commit the ends of the logs"
                ));
            }
        }
        if self.plan.copiers > 0 {
            let copies = events(COPIES).collect();
            let copies =
                Box::pin(read(&target, &self.admin, copies, Isolation::ReadCommitted)).await;
            found.copied = copies.unwrap_or_default();
        }
        done.send_replace(true);
        finish(&target, "a member", &mut members).await;
        Box::pin(self.write_after_switch()).await;
        (found, self.counts)
    }

    /// Runs the clients at the source for a while, stops them, switches, and starts them here.
    async fn move_clients(
        &mut self,
        writers: &mut JoinSet<()>,
        members: &mut JoinSet<()>,
        done: &watch::Sender<bool>,
    ) {
        let source = self.pair.for_clients(&self.pair.source);
        let target = self.pair.for_clients(&self.pair.target);
        let mut old_clients = JoinSet::new();
        let are_stopped = watch::Sender::new(false);
        for one in OLD_WRITERS {
            let stopped = are_stopped.subscribe();
            let runs = move || !*stopped.borrow();
            old_clients.spawn(write_while(source.clone(), writer(one, EVENTS), runs));
        }
        self.begin_members(&source, 0..2, &mut old_clients, &are_stopped);
        sleep(self.rng.random_range(self.plan.length / 4..self.plan.length / 2)).await;
        // A fault could stall all clients for so long that they would seem to have stopped.
        if self.plan.faults.is_empty() {
            self.expect_refusal(LinkAction::Switch, "in the last few seconds").await;
            self.counts.insert("writer before a switch", 1);
        }
        are_stopped.send_replace(true);
        finish(&target, "a client of the source", &mut old_clients).await;

        self.switch().await;
        for one in NEW_WRITERS {
            let stopped = self.stopped.subscribe();
            let runs = move || !*stopped.borrow();
            writers.spawn(write_while(target.clone(), writer(one, EVENTS), runs));
        }
        self.begin_members(&target, 2..4, members, done);
        // The faults may have ended by now, and the clients still need some time to work.
        sleep(Duration::from_secs(3)).await;
    }

    /// Starts the members of each group whose ids are at these indexes, and the transactional
    /// copier.
    fn begin_members(
        &self,
        side: &World,
        indexes: Range<usize>,
        tasks: &mut JoinSet<()>,
        done: &watch::Sender<bool>,
    ) {
        let Plan { members, subscribers, copiers, is_cooperative, commit_policy, .. } = self.plan;
        for index in indexes {
            if members > 0 {
                let id = MEMBER_IDS[index];
                tasks.spawn(Member::work(
                    side.clone(),
                    id,
                    is_cooperative,
                    commit_policy,
                    done.subscribe(),
                ));
            }
            if subscribers > 0 {
                tasks.spawn(subscribe(
                    side.clone(),
                    SUBSCRIBER_IDS[index],
                    commit_policy,
                    done.subscribe(),
                ));
            }
        }
        if copiers > 0 {
            tasks.spawn(copy(side.clone(), COPIER, done.subscribe()));
        }
    }

    /// Repeats the switch until the link has switched. Faults may make it fail, but not forever.
    async fn switch(&mut self) {
        let limit = Instant::now() + TIMEOUT;
        while self.pair.state() != Some(LinkState::Switched) {
            let Err(error) = self.change(LinkAction::Switch).await else { break };
            if Instant::now() >= limit {
                return self.pair.target.record_violation(format!("cannot switch: {error}"));
            }
            sleep(Duration::from_secs(1)).await;
        }
        self.counts.insert("switch", 1);
        if self.plan.copiers > 0 {
            self.counts.insert("switch with transactions", 1);
        }
    }

    /// Requests a change. The error has the failed checks.
    async fn change(&mut self, action: LinkAction) -> Result<(), String> {
        let change = LinkChange { link: LINK.into(), action, ..LinkChange::default() };
        self.pair.target.log_event(Event::Note(format!("the operator requests: {action}")));
        let checks = Box::pin(self.admin.change_link(change)).await;
        let outcome = checks.map_err(|error| error.to_string()).and_then(|checks| {
            let failed = checks.into_iter().filter(|check| !check.passed);
            let failed: Vec<String> = failed.map(|check| check.text).collect();
            if failed.is_empty() { Ok(()) } else { Err(failed.join(" ")) }
        });
        self.pair.target.log_event(Event::Note(format!("{action}: {outcome:?}")));
        if outcome.is_err() {
            *self.counts.entry("failed change").or_default() += 1;
        }
        outcome
    }

    /// Requests a change that must fail for this reason, and must leave the link as it is.
    async fn expect_refusal(&mut self, action: LinkAction, reason: &str) {
        let before = self.pair.state();
        // A connection that a fault has broken earlier may make an attempt fail for another reason.
        for _ in 0..REFUSAL_ATTEMPTS {
            let outcome = self.change(action).await;
            let after = self.pair.state();
            match outcome {
                Err(error) if after == before && error.contains(reason) => return,
                Err(_) if after == before => {}
                _ => break,
            }
        }
        self.pair
            .target
            .record_violation(format!("{action} does not report a writer at the source"));
    }

    /// Lets a client write to the source after the switch. The link must then refuse to finish.
    async fn write_after_switch(&mut self) {
        let until = Instant::now() + Duration::from_secs(1);
        Box::pin(write(self.pair.source.clone(), writer(LATE_WRITER, EVENTS), until)).await;
        self.expect_refusal(LinkAction::Finish, "since the switch").await;
        self.counts.insert("writer after a switch", 1);
    }
}

/// Returns the topics whose clients move.
fn moving(plan: &Plan) -> Vec<String> {
    let topics = [Some(EVENTS), (plan.copiers > 0).then_some(COPIES)];
    topics.into_iter().flatten().map(str::to_owned).collect()
}

fn writer((id, guarantee): (u32, Guarantee), topic: &'static str) -> WriterPlan {
    let compression = if id.is_multiple_of(2) { Compression::None } else { Compression::Lz4 };
    WriterPlan { id, topic, guarantee, compression, burst: 2, padding: 40, retention: None }
}

/// Waits until the clients have ended, and reports a violation if they do not.
async fn finish(world: &World, what: &str, clients: &mut JoinSet<()>) {
    let ended = async { while clients.join_next().await.is_some() {} };
    if timeout(TIMEOUT, ended).await.is_err() {
        world.record_violation(format!("{what} hangs"));
    }
}
