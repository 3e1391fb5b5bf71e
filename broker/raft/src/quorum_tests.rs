//! Tests of a quorum of three, on one thread and in virtual time: members die, are cut off and
//! return.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{Endpoint, KNOWN_FEATURES};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, pending};
use parking_lot::Mutex;
use platform::Random;
use protocol::ids::NodeId;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use storage::disk::{Disk, MemDisk, read_file, write_file};
use tokio::time::{sleep, timeout};

use super::test_support::{create, deps, directory, make_log_dir, register, tries_all_cases};
use super::*;

pub(crate) const MEMBERS: [i32; 3] = [1, 2, 3];

/// The simulated network between the controllers. Clones share their state.
#[derive(Clone)]
struct SimulatedNetwork(Arc<Mutex<State>>);

struct State {
    random: SmallRng,
    hosts: BTreeMap<i32, Arc<RaftHost>>,
    /// The controllers without a network connection.
    cut_off: BTreeSet<i32>,
}

impl SimulatedNetwork {
    fn is_connected(&self, from: i32, to: i32) -> bool {
        let state = self.0.lock();
        !state.cut_off.contains(&from) && !state.cut_off.contains(&to)
    }

    async fn transmit(&self, from: i32, to: i32) {
        let millis = self.0.lock().random.random_range(0..5);
        sleep(Duration::from_millis(millis)).await;
        if !self.is_connected(from, to) {
            // A network partition causes no error.
            pending::<()>().await;
        }
    }
}

/// The connection of one controller to the simulated network.
struct SimulatedTransport(i32, SimulatedNetwork);

impl Transport for SimulatedTransport {
    fn call(
        &self,
        to: &Arc<[Endpoint]>,
        _: MessageClass,
        message: Vec<u8>,
    ) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let from = self.0;
        let network = self.1.clone();
        let to = i32::from(to[0].port);
        async move {
            network.transmit(from, to).await;
            let host = network.0.lock().hosts.get(&to).cloned();
            let answer = host.ok_or(io::ErrorKind::ConnectionRefused)?.receive(message).await;
            network.transmit(to, from).await;
            Ok(answer)
        }
        .boxed()
    }

    fn is_refused(&self, to: &Arc<[Endpoint]>) -> BoxFuture<'static, bool> {
        let is_running = self.1.0.lock().hosts.contains_key(&i32::from(to[0].port));
        std::future::ready(!is_running).boxed()
    }
}

/// Three controllers and their disks.
pub(crate) struct Quorum {
    network: SimulatedNetwork,
    pub(crate) disks: BTreeMap<i32, MemDisk>,
    starts: u64,
}

impl Quorum {
    pub(crate) fn new(seed: u64) -> Self {
        let state = State {
            random: SmallRng::seed_from_u64(seed),
            hosts: BTreeMap::new(),
            cut_off: BTreeSet::new(),
        };
        Self {
            network: SimulatedNetwork(Arc::new(Mutex::new(state))),
            disks: BTreeMap::new(),
            starts: 0,
        }
    }

    async fn begin(seed: u64) -> Self {
        let mut quorum = Self::new(seed);
        for id in MEMBERS {
            quorum.open(id).await;
        }
        let hosts = quorum.hosts();
        let random = Random::seeded(seed);
        let joined =
            join_all(hosts.iter().map(|host| host.join_cluster(None, Vec::new(), &random)));
        for joined in joined.await {
            joined.expect("a majority is running");
        }
        register(&quorum.hosts()[0]).await;
        quorum
    }

    async fn open(&mut self, id: i32) {
        self.open_with(id, &MEMBERS, endpoints(id)).await;
    }

    /// Opens the log of a controller with these initial voters and endpoints.
    async fn open_with(&mut self, id: i32, initial_voters: &[i32], endpoints_here: Vec<Endpoint>) {
        let member = |id: &i32| {
            let member = Member {
                node_id: NodeId(*id),
                endpoints: endpoints(*id),
                features: KNOWN_FEATURES.to_vec(),
            };
            (directory(*id as u128), member)
        };
        let options = RaftOptions {
            initial_voters: initial_voters.iter().map(member).collect(),
            snapshot_bytes: 2_000,
            endpoints: endpoints_here,
            controllers: initial_voters.iter().map(|id| endpoints(*id).into()).collect(),
            ..RaftOptions::alone("/log", directory(id as u128), NodeId(id))
        };
        make_log_dir(self.disks.entry(id).or_default());
        self.connect(options).await.expect("the log opens");
    }

    /// Opens a controller's log on its disk, and connects it to the network.
    pub(crate) async fn connect(
        &mut self,
        options: RaftOptions,
    ) -> Result<Arc<RaftHost>, StartError> {
        self.starts += 1;
        let id = options.node_id.get();
        let mut deps = deps();
        deps.platform.random = Random::seeded(self.starts);
        deps.transport = Arc::new(SimulatedTransport(id, self.network.clone()));
        let host = RaftHost::open(self.disks[&id].any(), options, deps).await?;
        self.network.0.lock().hosts.insert(id, Arc::clone(&host));
        Ok(host)
    }

    /// Adds a new node, which knows one address of the cluster.
    async fn join(&mut self, id: i32, role: QuorumRole) {
        let is_controller = role != QuorumRole::Observer;
        let at = if is_controller { endpoints(id) } else { Vec::new() };
        self.open_with(id, &[], at).await;
        let known = ConfiguredController { id: None, endpoints: endpoints(1).into() };
        let options = JoinOptions { controllers: vec![known], may_bootstrap: is_controller, role };
        let host = self.network.0.lock().hosts[&id].clone();
        let options = Arc::new(options);
        if !is_controller {
            let host = Arc::clone(&host);
            let options = Arc::clone(&options);
            tokio::spawn(async move { host.fetch_relayed_messages(&options).await });
        }
        host.join_quorum(&options, Box::pin(async { None })).await.expect("it joins the cluster");
        tokio::spawn(async move { host.maintain_membership(&options).await });
    }

    /// Waits until all members see this many voters and observers.
    async fn wait_for_members(&self, voters: usize, observers: usize) {
        let counts = |host: &Arc<RaftHost>| {
            let quorum = host.quorum();
            (quorum.voters.len(), quorum.observers.len()) == (voters, observers)
        };
        while !self.hosts().iter().all(counts) {
            sleep(Duration::from_millis(100)).await;
        }
    }

    pub(crate) fn hosts(&self) -> Vec<Arc<RaftHost>> {
        self.network.0.lock().hosts.values().cloned().collect()
    }

    /// Kills a member. Its disk loses everything that was not synced.
    pub(crate) async fn kill(&self, id: i32) {
        let host = self.network.0.lock().hosts.remove(&id).expect("it is running");
        self.disks[&id].crash(self.starts);
        host.shutdown().await;
    }

    /// Returns the leader, once all members agree on it.
    async fn leader(&self) -> i32 {
        loop {
            let leaders = self.hosts().into_iter().map(|host| host.leader());
            let leaders: BTreeSet<_> = leaders.collect();
            if let Some(Some(leader)) = leaders.first()
                && leaders.len() == 1
            {
                return leader.get();
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Removes the leader from the voters, and returns its id.
    async fn remove_leader(&self) -> i32 {
        let leader = self.leader().await;
        let host = self.network.0.lock().hosts[&leader].clone();
        let removal = host.remove_voter(NodeId(leader), directory(leader as u128));
        removal.await.expect("other voters remain");
        leader
    }

    /// Creates topics, each through a different member, whose image must contain the topic after
    /// the reply.
    async fn create(&self, names: impl IntoIterator<Item = String>) {
        let hosts = self.hosts();
        for (name, host) in names.into_iter().zip(hosts.iter().cycle()) {
            while host.submit(create(&name)).await.is_err() {}
            assert!(host.image().topic(&name).is_some());
        }
    }

    /// Waits until all live members have the same image, and returns its number of topics.
    async fn wait_for_same_image(&self) -> usize {
        loop {
            let images: Vec<_> = self.hosts().iter().map(|host| host.image()).collect();
            if images.windows(2).all(|pair| *pair[0] == *pair[1]) {
                return images[0].topics().len();
            }
            sleep(Duration::from_millis(100)).await;
        }
    }
}

/// Returns the address of a controller.
pub(crate) fn endpoints(id: i32) -> Vec<Endpoint> {
    vec![Endpoint {
        listener: "CONTROLLER".into(),
        host: "controller".into(),
        port: id.try_into().expect("it is small"),
        security_protocol: 0,
    }]
}

fn seeds() -> std::ops::Range<u64> {
    if tries_all_cases() { 0..5 } else { 0..1 }
}

fn names(range: std::ops::Range<i32>) -> impl Iterator<Item = String> {
    range.map(|number| format!("t{number}"))
}

#[tokio::test(start_paused = true)]
async fn three_controllers_agree_and_continue_without_one() {
    for seed in seeds() {
        let mut quorum = Quorum::begin(seed).await;
        quorum.create(names(0..10)).await;
        let leader = quorum.leader().await;
        quorum.kill(leader).await;
        quorum.create(names(10..20)).await;
        assert_ne!(quorum.leader().await, leader);
        quorum.open(leader).await;
        quorum.create(names(20..30)).await;
        assert_eq!(quorum.wait_for_same_image().await, 30, "seed {seed}");
    }
}

/// Discovery starts when a node participates. Previously, it could find the log of an initial voter
/// still empty, and create a second cluster with the controllers at the bootstrap addresses.
#[tokio::test(start_paused = true)]
async fn an_initial_voter_is_a_member_before_it_participates() {
    let mut quorum = Quorum::new(0);
    quorum.open(1).await;
    let host = Arc::clone(&quorum.hosts()[0]);
    // A task runs as soon as it is woken, unlike the test's own future.
    let discovery = tokio::spawn(async move {
        let mut is_participating = host.is_participating.clone();
        is_participating.wait_for(|yes| *yes).await.map(drop).expect("the host runs");
        host.local.membership_entry().await.expect("the host runs")
    });
    assert!(discovery.await.expect("no panic").is_some());
}

/// Returns another disk with a copy of the metadata log.
fn copied(disk: &MemDisk) -> MemDisk {
    let copy = MemDisk::new();
    let dir = Path::new("/log").join(METADATA_DIR_NAME);
    copy.create_dir(&dir).expect("the disk is new");
    for entry in disk.list(&dir).expect("the directory exists") {
        let path = dir.join(entry.name);
        let bytes = read_file(&disk.any(), &path).expect("the file exists");
        write_file(&copy.any(), &path, &bytes).expect("the disk works");
    }
    copy.sync_dir(&dir).expect("the disk works");
    copy
}

/// Returns the error of a member whose disk was replaced by `disk`.
async fn refusal(quorum: &mut Quorum, id: i32, disk: MemDisk) -> String {
    quorum.kill(id).await;
    quorum.disks.insert(id, disk);
    quorum.open(id).await;
    let host = quorum.network.0.lock().hosts.remove(&id).expect("the host was opened");
    host.stopped().await.expect_err("it must not join the quorum")
}

/// A member with a stale disk could vote twice in a term, or elect a leader that lacks entries
/// which it had acknowledged.
#[tokio::test(start_paused = true)]
async fn a_member_with_an_old_copy_of_its_disk_stops_with_an_error() {
    for seed in seeds() {
        for victim_leads in [false, true] {
            let mut quorum = Quorum::begin(seed).await;
            quorum.create(names(0..10)).await;
            let leader = quorum.leader().await;
            let others = MEMBERS.into_iter().find(|id| *id != leader).expect("three members");
            let victim = if victim_leads { leader } else { others };
            let old = copied(&quorum.disks[&victim]);
            quorum.create(names(10..20)).await;
            sleep(Duration::from_secs(1)).await;
            let reason = refusal(&mut quorum, victim, old).await;
            assert!(reason.contains("this disk is out of date"), "seed {seed}: {reason}");
            let reason = refusal_of_empty(&mut quorum, victim).await;
            assert!(reason.contains("has nothing, but node"), "seed {seed}: {reason}");
            quorum.create(names(20..30)).await;
            assert_eq!(quorum.wait_for_same_image().await, 30, "seed {seed}");
        }
    }
}

/// After a power failure, the other members read the confirmed states from their disks. One disk
/// was replaced during the outage.
#[tokio::test(start_paused = true)]
async fn an_old_copy_is_detected_even_after_all_members_have_restarted() {
    for seed in seeds() {
        let mut quorum = Quorum::begin(seed).await;
        let leader = quorum.leader().await;
        let victim = MEMBERS.into_iter().find(|id| *id != leader).expect("three members");
        let old = copied(&quorum.disks[&victim]);
        quorum.create(names(0..20)).await;
        // The file with the confirmed states is written rarely.
        sleep(Duration::from_secs(15)).await;
        for id in MEMBERS {
            quorum.kill(id).await;
        }
        quorum.disks.insert(victim, old);
        // The victim is the first to return.
        for id in [victim].into_iter().chain(MEMBERS.into_iter().filter(|id| *id != victim)) {
            quorum.open(id).await;
        }
        let host = quorum.network.0.lock().hosts[&victim].clone();
        let reason = host.stopped().await.expect_err("it must not join the quorum");
        assert!(reason.contains("this disk is out of date"), "seed {seed}: {reason}");
        quorum.network.0.lock().hosts.remove(&victim);
        quorum.create(names(20..30)).await;
        assert_eq!(quorum.wait_for_same_image().await, 30, "seed {seed}");
    }
}

/// Returns the error of a member that has lost its log but kept its directory id.
async fn refusal_of_empty(quorum: &mut Quorum, id: i32) -> String {
    quorum.disks.insert(id, MemDisk::new());
    quorum.open(id).await;
    let host = quorum.network.0.lock().hosts.remove(&id).expect("the host was opened");
    host.stopped().await.expect_err("it must not join the quorum")
}

#[tokio::test(start_paused = true)]
async fn an_isolated_leader_acknowledges_nothing_and_follows_once_it_is_back() {
    for seed in seeds() {
        let quorum = Quorum::begin(seed).await;
        let leader = quorum.leader().await;
        quorum.network.0.lock().cut_off.insert(leader);
        let deposed = quorum.network.0.lock().hosts.remove(&leader).expect("it is running");
        let late = deposed.submit(create("late")).await;
        assert!(late.is_err(), "seed {seed}: {late:?}");
        quorum.create(names(0..40)).await;
        quorum.network.0.lock().cut_off.clear();
        quorum.network.0.lock().hosts.insert(leader, Arc::clone(&deposed));
        sleep(Duration::from_secs(10)).await;
        assert_eq!(quorum.wait_for_same_image().await, 40, "seed {seed}");
        assert!(deposed.image().topic("late").is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn new_controllers_become_voters_once_the_number_of_voters_stays_odd() {
    for seed in seeds() {
        let mut quorum = Quorum::new(seed);
        quorum.open_with(1, &[1], endpoints(1)).await;
        let first = quorum.hosts().remove(0);
        first.join_cluster(None, Vec::new(), &Random::seeded(seed)).await.expect("a majority");
        register(&first).await;
        quorum.create(names(0..10)).await;
        quorum.join(2, QuorumRole::Voter).await;
        quorum.wait_for_members(1, 1).await;
        quorum.join(4, QuorumRole::Observer).await;
        quorum.wait_for_members(1, 2).await;
        quorum.join(3, QuorumRole::Voter).await;
        quorum.wait_for_members(3, 1).await;
        quorum.create(names(10..20)).await;
        quorum.kill(1).await;
        quorum.create(names(20..30)).await;
        assert_eq!(quorum.wait_for_same_image().await, 30, "seed {seed}");
        let other = quorum.leader().await;
        quorum.open_with(1, &[], endpoints(1)).await;
        quorum.create(names(30..40)).await;
        assert_eq!(quorum.wait_for_same_image().await, 40, "seed {seed}: led by {other}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_change_of_voters_is_completed() {
    for millis in 0..10 {
        let quorum = Quorum::begin(millis).await;
        let leader = quorum.leader().await;
        let gone = MEMBERS.into_iter().find(|id| *id != leader).expect("three members");
        let host = quorum.network.0.lock().hosts[&leader].clone();
        let leave = host.remove_voter(NodeId(gone), directory(gone as u128));
        let log_end = || host.quorum().leading().expect("it leads").log_end_offset;
        let end_before = log_end();
        let interruption = async {
            // The change begins with its first entry.
            while log_end() == end_before {
                sleep(Duration::from_millis(1)).await;
            }
            sleep(Duration::from_millis(millis)).await;
        };
        tokio::select! {
            biased;
            () = interruption => {}
            left = leave => left.expect("a majority remains"),
        }
        let settled = timeout(Duration::from_secs(60), quorum.wait_for_members(2, 1)).await;
        assert!(settled.is_ok(), "after {millis} ms: {:?}", host.quorum());
    }
}

/// Regression: a leader that was no longer a voter stayed the leader, and fenced all brokers.
#[tokio::test(start_paused = true)]
async fn a_removed_leader_resigns_until_one_voter_is_left() {
    for seed in seeds() {
        let quorum = Quorum::begin(seed).await;
        for voters in [2, 1] {
            let removed = quorum.remove_leader().await;
            sleep(Duration::from_secs(1)).await;
            assert_ne!(quorum.leader().await, removed, "seed {seed}: {voters} voters");
            quorum.wait_for_members(voters, MEMBERS.len() - voters).await;
        }
        quorum.create(names(0..10)).await;
        assert_eq!(quorum.wait_for_same_image().await, 10, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_leader_resigns_even_if_its_successor_dies() {
    for seed in seeds() {
        for position in 0..3 {
            let mut quorum = Quorum::begin(seed).await;
            quorum.join(4, QuorumRole::VoterNow).await;
            quorum.wait_for_members(4, 0).await;
            let removed = quorum.remove_leader().await;
            let dead = (1..=4).filter(|id| *id != removed).nth(position).expect("three voters");
            quorum.kill(dead).await;
            sleep(Duration::from_secs(6)).await;
            let leader = quorum.leader().await;
            assert!(leader != removed && leader != dead, "seed {seed}: {dead} is dead");
        }
    }
}

/// Regression: such a removal could never be committed or undone, so the cluster had no active
/// controller until the dead voter returned with its disk.
#[tokio::test(start_paused = true)]
async fn a_removal_is_refused_if_most_remaining_voters_are_dead() {
    for seed in seeds() {
        for dead_seconds in [0, 15] {
            let quorum = Quorum::begin(seed).await;
            let leader = quorum.leader().await;
            let followers: Vec<i32> = MEMBERS.into_iter().filter(|id| *id != leader).collect();
            let dead = followers[0];
            quorum.kill(dead).await;
            sleep(Duration::from_secs(dead_seconds)).await;

            let host = quorum.network.0.lock().hosts[&leader].clone();
            let remove = |id: i32| host.remove_voter(NodeId(id), directory(id as u128));
            for live in [leader, followers[1]] {
                let outcome = timeout(Duration::from_secs(10), remove(live)).await;
                let refusal = outcome.expect("an answer").expect_err("a refusal").to_string();
                assert!(
                    refusal.contains(&format!("responding: {dead}.")),
                    "seed {seed}: {refusal}"
                );
            }
            // The refusal's advice works.
            remove(dead).await.expect("both remaining voters run");
            remove(leader).await.expect("the remaining voter runs");
            quorum.create(names(0..10)).await;
        }
    }
}

/// Regression: Raft refused a change while another was in progress, and each change started from an
/// outdated set of voters.
#[tokio::test(start_paused = true)]
async fn concurrent_changes_all_take_effect_and_do_not_wait_for_a_dead_node() {
    for seed in seeds() {
        let mut quorum = Quorum::begin(seed).await;
        let leader = quorum.leader().await;
        for id in [4, 5] {
            quorum.open_with(id, &[], endpoints(id)).await;
        }
        let host = quorum.network.0.lock().hosts[&leader].clone();
        let gone: Vec<i32> = MEMBERS.into_iter().filter(|id| *id != leader).collect();
        let add = |id: i32| {
            let member =
                Member { node_id: NodeId(id), endpoints: endpoints(id), features: Vec::new() };
            host.add_voter(directory(id as u128), member)
        };
        let remove = |id: i32| host.remove_voter(NodeId(id), directory(id as u128));
        // The first request is abandoned while its change may be in progress.
        let _ = timeout(Duration::from_millis(3 * seed), add(6)).await;
        let others = async { futures::join!(add(4), remove(gone[0]), add(5), remove(gone[1])) };
        let (dead, others) = futures::join!(add(6), timeout(Duration::from_secs(5), others));
        assert_eq!(others, Ok((Ok(()), Ok(()), Ok(()), Ok(()))), "seed {seed}");
        let refusal = dead.expect_err("node 6 is not running").to_string();
        assert!(refusal.contains("has not copied the metadata log"), "seed {seed}: {refusal}");
        let voters: BTreeSet<_> = host.quorum().voters.iter().map(|voter| voter.id).collect();
        assert_eq!(voters, BTreeSet::from([leader, 4, 5].map(NodeId)), "seed {seed}");
    }
}

/// Regression: the node checked its membership in Raft's metrics, which lag behind, and so needed a
/// second round of discovery.
#[tokio::test(start_paused = true)]
async fn the_only_controller_creates_its_cluster_at_the_first_attempt() {
    let mut quorum = Quorum::new(1);
    quorum.open_with(1, &[], endpoints(1)).await;
    let began = tokio::time::Instant::now();
    let me = ConfiguredController { id: Some(NodeId(1)), endpoints: endpoints(1).into() };
    let options =
        JoinOptions { controllers: vec![me], may_bootstrap: true, role: QuorumRole::Voter };
    quorum.hosts()[0]
        .join_quorum(&options, Box::pin(async { None }))
        .await
        .expect("it creates the cluster");
    assert!(began.elapsed() < super::configured::RETRY_DELAY, "{:?}", began.elapsed());
}
