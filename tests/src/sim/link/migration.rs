//! The migration: the clients of both clusters, and the operator who moves them.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Error;
use client::admin::{Admin, LinkAction, LinkChange, LinkSpec};
use client::offsets::Isolation;
use client::producer::Compression;
use futures::future::join;
use protocol::ids::LeaderEpoch;
use protocol::link::LinkState;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{Pair, laws};
use crate::sim::check::{Generations, Group};
use crate::sim::clients::{
    COPIERS, GROUP, Member, Reader, SUBSCRIBERS, copy, elect_uncleanly, subscribe, write,
    write_while,
};
use crate::sim::history::Event;
use crate::sim::nemesis::FaultCounts;
use crate::sim::plan::{COPIES, EVENTS, JOURNAL, Plan, Promise, WriterPlan};
use crate::sim::topics::{events, make_topics};
use crate::sim::workload::{Found, READER, drained, last_records, read};
use crate::sim::world::{PORT, World};

const LINK: &str = "old";

/// The time limit for each step of the migration, including the faults that delay it.
pub(super) const PATIENCE: Duration = Duration::from_secs(150);

/// The number of switches that may be needed until one reports a direct writer.
const INTRUSION_ATTEMPTS: u32 = 3;

/// The writers that connect to the source, and those that connect here.
const OLD_WRITER: (u32, Promise) = (0, Promise::Once);
const NEW_WRITERS: [(u32, Promise); 2] = [(1, Promise::Once), (2, Promise::AtLeastOnce)];
/// The source may lose the records of this writer.
const JOURNAL_WRITER: (u32, Promise) = (3, Promise::UntilPowerCut);
/// The first of the two writers that the source gains at the end.
const INTRUDER: (u32, Promise) = (4, Promise::Once);

/// The ids of the members of each group: one at the source, one that starts here, and one that replaces the first.
const MEMBER_IDS: [u32; 3] = [10, 11, 12];
const SUBSCRIBER_IDS: [u32; 3] = [20, 21, 22];
/// The ids of the other clients.
const OPERATOR: u32 = 70;
const COPIER: u32 = 80;

/// Returns the delivery guarantees of the writers of `events`.
pub(super) fn promises() -> BTreeMap<u32, Promise> {
    NEW_WRITERS.into_iter().chain([OLD_WRITER]).collect()
}

/// Returns the groups. Each has members in both clusters.
pub(super) fn groups(plan: &Plan) -> Vec<Group> {
    let all = [(GROUP, MEMBER_IDS, plan.members), (SUBSCRIBERS, SUBSCRIBER_IDS, plan.subscribers)];
    let (generations, conduct) = (Generations::PerCluster, plan.conduct);
    let used = all.into_iter().filter(|(.., count)| *count > 0);
    used.map(|(name, ids, _)| Group { name, members: ids.to_vec(), generations, conduct }).collect()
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
    /// Creates the topics at the source, and the link. Reports a violation and returns `None` if that fails.
    pub(super) async fn begin(pair: &Pair, plan: &Plan) -> Option<Self> {
        let Pair { source, here, .. } = pair;
        let admin = Admin::new(here.cluster(OPERATOR));
        let brokers = source.shape.brokers().into_iter();
        let bootstrap: Vec<_> = brokers.map(|id| format!("{}:{PORT}", source.host(id))).collect();
        let spec = LinkSpec {
            name: LINK.into(),
            bootstrap: bootstrap.join(","),
            topics: moving(plan),
            replication_factor: i16::try_from(here.shape.replicas()).ok(),
            ..LinkSpec::default()
        };
        let created: Result<(), Error> = async {
            make_topics(&Admin::new(source.cluster(OPERATOR)), plan.retention).await?;
            // The journal has its own link, because it is only copied.
            let journal = LinkSpec {
                name: JOURNAL.into(),
                topics: vec![JOURNAL.into()],
                groups: vec![JOURNAL.into()],
                ..spec.clone()
            };
            admin.create_link(journal).await?;
            admin.create_link(spec).await
        }
        .await;
        created.map_err(|error| here.broken(format!("cannot create the link: {error}"))).ok()?;
        let rng = SmallRng::seed_from_u64(here.seed_of(8_000));
        Some(Self {
            pair: pair.clone(),
            plan: plan.clone(),
            admin,
            rng,
            stopped: watch::Sender::new(false),
            counts: FaultCounts::new(),
        })
    }

    /// Moves the clients, and checks the result once the faults have ended (`calm`). Returns the logs here, and the counts of the changes.
    pub(super) async fn run(mut self, calm: &Notify) -> (Found, FaultCounts) {
        let (here, until) = (self.pair.here.clone(), Instant::now() + self.plan.length);
        // Dropping a set ends its tasks.
        let (mut on_call, mut writers, mut members) =
            (JoinSet::new(), JoinSet::new(), JoinSet::new());
        on_call.spawn(elect_uncleanly(self.pair.source.clone()));
        on_call.spawn(elect_uncleanly(here.clone()));
        writers.spawn(write(self.pair.source.clone(), writer(JOURNAL_WRITER, JOURNAL), until));
        let done = watch::Sender::new(false);
        Box::pin(self.move_clients(&mut writers, &mut members, &done)).await;
        let mut reader = Reader::new(&here, READER, events(EVENTS), Isolation::ReadUncommitted);
        let reading = reader.read_for(until.saturating_duration_since(Instant::now()));
        Box::pin(join(reading, self.switch_until(until))).await;

        calm.notified().await;
        sleep(Duration::from_secs(1)).await;
        self.stopped.send_replace(true);
        finish(&here, "a writer", &mut writers).await;
        let written = Box::pin(laws::converge(&self.pair, &mut self.counts)).await;
        let mut found = Found { written, ..Found::default() };
        let mut last = last_records(&found.written);
        if !reader.read_to(&last, PATIENCE).await {
            here.broken("a reader does not reach the ends of the logs");
        }
        // Forwarded commits have no leader epoch.
        last.iter_mut().for_each(|(_, place)| place.epoch = LeaderEpoch::NONE);
        let copiers = (self.plan.copiers > 0).then_some(COPIERS);
        for group in groups(&self.plan).into_iter().map(|group| group.name).chain(copiers) {
            if timeout(PATIENCE, drained(&self.admin, group, &last)).await.is_err() {
                here.broken(format!("group {group} does not commit the ends of the logs"));
            }
        }
        if self.plan.copiers > 0 {
            let copies = events(COPIES).collect();
            let copies = Box::pin(read(&here, &self.admin, copies, Isolation::ReadCommitted)).await;
            found.copied = copies.unwrap_or_default();
        }
        done.send_replace(true);
        finish(&here, "a member", &mut members).await;
        // Transactions prevent a switch back in any case.
        if self.plan.copiers == 0 {
            Box::pin(self.intrude()).await;
        }
        (found, self.counts)
    }

    /// Starts clients at the source, joins the link, and starts clients here. Both kinds work together until the old ones stop.
    async fn move_clients(
        &mut self,
        writers: &mut JoinSet<()>,
        members: &mut JoinSet<()>,
        done: &watch::Sender<bool>,
    ) {
        let [source, here] =
            [&self.pair.source, &self.pair.here].map(|it| self.pair.for_clients(it));
        let (mut old, is_moved) = (JoinSet::new(), watch::Sender::new(false));
        let moved_at = Instant::now() + self.plan.length / 3;
        old.spawn(write(source.clone(), writer(OLD_WRITER, EVENTS), moved_at));
        self.begin_members(&source, 0, &mut old, &is_moved);
        sleep(self.rng.random_range(Duration::ZERO..self.plan.length / 4)).await;
        self.reach(LinkAction::Join, LinkState::Joined).await;
        for one in NEW_WRITERS {
            let stopped = self.stopped.subscribe();
            writers
                .spawn(write_while(here.clone(), writer(one, EVENTS), move || !*stopped.borrow()));
        }
        self.begin_members(&here, 1, members, done);
        if self.plan.copiers > 0 {
            members.spawn(copy(here.clone(), COPIER, done.subscribe()));
        }
        sleep_until(moved_at).await;
        is_moved.send_replace(true);
        finish(&here, "a client of the source", &mut old).await;
        self.begin_members(&here, 2, members, done);
    }

    /// Starts the `nth` member of each group.
    fn begin_members(
        &self,
        side: &World,
        nth: usize,
        tasks: &mut JoinSet<()>,
        done: &watch::Sender<bool>,
    ) {
        let Plan { members, subscribers, is_cooperative, conduct, .. } = self.plan;
        if members > 0 {
            let id = MEMBER_IDS[nth];
            tasks.spawn(Member::work(side.clone(), id, is_cooperative, conduct, done.subscribe()));
        }
        if subscribers > 0 {
            tasks.spawn(subscribe(side.clone(), SUBSCRIBER_IDS[nth], conduct, done.subscribe()));
        }
    }

    /// Switches and switches back, and continues to do so until the deadline. Transactions rule out switching back.
    async fn switch_until(&mut self, until: Instant) {
        self.reach(LinkAction::Switch, LinkState::Switched).await;
        let steps = [
            (LinkAction::SwitchBack, LinkState::Joined),
            (LinkAction::Switch, LinkState::Switched),
        ];
        for (number, (action, state)) in steps.into_iter().cycle().enumerate() {
            sleep(self.rng.random_range(Duration::ZERO..Duration::from_secs(4))).await;
            if self.plan.copiers > 0 || (number > 0 && Instant::now() >= until) {
                return;
            }
            self.reach(action, state).await;
        }
    }

    /// Repeats a change until the topics are in its state. Faults may make it fail, but not forever.
    async fn reach(&mut self, action: LinkAction, state: LinkState) {
        let limit = Instant::now() + PATIENCE;
        while self.pair.state() != Some(state) {
            let Err(why) = self.change(action).await else { continue };
            if Instant::now() >= limit {
                return self.pair.here.broken(format!("cannot {action}: {why}"));
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// Requests a change. The error has the failed checks.
    async fn change(&mut self, action: LinkAction) -> Result<(), String> {
        let change = LinkChange { link: LINK.into(), action, ..LinkChange::default() };
        self.pair.here.note(Event::Struck(format!("the operator requests: {action}")));
        let checks = Box::pin(self.admin.change_link(change)).await;
        let outcome = checks.map_err(|error| error.to_string()).and_then(|checks| {
            let failed = checks.into_iter().filter(|check| !check.passed);
            let failed: Vec<String> = failed.map(|check| check.text).collect();
            if failed.is_empty() { Ok(()) } else { Err(failed.join(" ")) }
        });
        self.pair.here.note(Event::Struck(format!("{action}: {outcome:?}")));
        let kind = match (&outcome, action) {
            (Err(_), _) => "failed change",
            (Ok(()), LinkAction::Switch) => "switch",
            (Ok(()), LinkAction::SwitchBack) => "switch back",
            (Ok(()), _) => "join",
        };
        *self.counts.entry(kind).or_default() += 1;
        outcome
    }

    /// Lets a client write to the source directly. A switch in either direction must then change nothing, and name that as the reason.
    async fn intrude(&mut self) {
        let (source, state) = (self.pair.source.clone(), self.pair.state());
        let (action, reason, kind) = match state {
            Some(LinkState::Joined) => {
                (LinkAction::Switch, "write to the source directly", "writer before a switch")
            }
            _ => (LinkAction::SwitchBack, "has written to the source", "writer after a switch"),
        };
        // The source has the first records before the switch begins, and gains more while it runs.
        let plan = writer(INTRUDER, EVENTS);
        Box::pin(write(source.clone(), plan.clone(), Instant::now() + Duration::from_secs(1)))
            .await;
        let mut intruder = JoinSet::new();
        intruder
            .spawn(write_while(source.clone(), WriterPlan { id: plan.id + 1, ..plan }, || true));
        // Another check may fail before the link has noticed the writer.
        for attempt in 1..=INTRUSION_ATTEMPTS {
            let (outcome, now) = (self.change(action).await, self.pair.state());
            match &outcome {
                Err(why) if now == state && why.contains(reason) => break,
                Err(_) if now == state && attempt < INTRUSION_ATTEMPTS => {}
                _ => {
                    return source.broken(format!(
                        "{action} with a direct writer: {outcome:?}, from {state:?} to {now:?}"
                    ));
                }
            }
        }
        self.counts.insert(kind, 1);
    }
}

/// Returns the topics whose clients move.
fn moving(plan: &Plan) -> Vec<String> {
    let topics = [Some(EVENTS), (plan.copiers > 0).then_some(COPIES)];
    topics.into_iter().flatten().map(str::to_owned).collect()
}

fn writer((id, promise): (u32, Promise), topic: &'static str) -> WriterPlan {
    let compression = if id.is_multiple_of(2) { Compression::None } else { Compression::Lz4 };
    WriterPlan { id, topic, promise, compression, burst: 2, padding: 40, retention: None }
}

/// Waits until the clients have ended, and reports a violation if they do not.
async fn finish(world: &World, what: &str, clients: &mut JoinSet<()>) {
    let ended = async { while clients.join_next().await.is_some() {} };
    if timeout(PATIENCE, ended).await.is_err() {
        world.broken(format!("{what} hangs"));
    }
}
