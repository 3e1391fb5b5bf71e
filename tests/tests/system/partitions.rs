//! Three brokers on separate virtual hosts suffer silent network failures and disk failures while
//! clients write and read. The last tests are random walks through all faults.

use std::collections::BTreeSet;
use std::time::Duration;

use sapwood_tests::chaos_test::walk::Walk;
use sapwood_tests::chaos_test::{ChaosTest, FAILOVER_MAX, HEALED_MAX, SESSION, short_timeouts};
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::Copiers;
use sapwood_tests::process::lab::{Flow, Host, Lab, between};
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::raw_client::{RawClient, one_record};

const LEADER: Host = Host(1);

/// Longer than the session timeout, so that other brokers have certainly taken over.
const OUTAGE_TIME: Duration = Duration::from_secs(SESSION.as_secs() + 3);

/// Sends one record with `acks=all`, and returns the error code.
fn write(client: &mut RawClient, topic: &'static str) -> i16 {
    client.call(9, &one_record(topic, 500)).responses[0].partition_responses[0].error_code
}

#[test]
fn a_leader_cut_off_from_other_brokers_acknowledges_nothing_and_is_replaced() {
    let mut chaos_test = ChaosTest::begin();
    let created =
        chaos_test.lab.run_cli(&["topic", "create", "asked", "--replica-assignment", "1:2:3"]);
    assert_eq!(created.code, Some(0), "{created:?}");
    let address = chaos_test.lab.machines[0].broker.address();
    let mut client = chaos_test.lab.clients.run(|| RawClient::connect(address));
    wait::until("the leader to serve", FAILOVER_MAX, || {
        (write(&mut client, "asked") == 0).then_some(())
    })
    .expect("the leader acknowledges records");
    let others = chaos_test.others(LEADER);
    chaos_test.lab.network.cut(between(&[LEADER], &others)).expect("the network is cut");
    let began = wait::now();
    while began.elapsed() < OUTAGE_TIME {
        assert_ne!(write(&mut client, "asked"), 0, "an isolated leader has acknowledged a record");
    }
    println!("clients continued {:?} after that", chaos_test.resume(FAILOVER_MAX - OUTAGE_TIME));
    chaos_test.lab.network.heal().expect("the network heals");
    chaos_test.end();
}

/// Partitions the network in the directions that `flows` returns, waits until clients continue, and
/// checks the results.
fn survives_network_partition(flows: impl FnOnce(&ChaosTest) -> BTreeSet<Flow>) {
    let mut chaos_test = ChaosTest::begin();
    let flows = flows(&chaos_test);
    chaos_test.lab.network.cut(flows).expect("the network is cut");
    println!("clients continued after {:?}", chaos_test.resume(FAILOVER_MAX));
    chaos_test.lab.network.heal().expect("the network heals");
    chaos_test.end();
}

#[test]
#[ignore = "slow: waits for a session timeout on three machines"]
fn a_leader_that_can_only_receive_is_replaced() {
    let outbound =
        |chaos_test: &ChaosTest| chaos_test.others(LEADER).iter().map(|to| (LEADER, *to)).collect();
    survives_network_partition(outbound);
}

#[test]
fn a_leader_that_can_only_send_is_replaced() {
    let inbound = |chaos_test: &ChaosTest| {
        chaos_test.others(LEADER).iter().map(|from| (*from, LEADER)).collect()
    };
    survives_network_partition(inbound);
}

#[test]
fn a_network_partition_between_two_of_three_brokers_does_not_stop_the_cluster() {
    survives_network_partition(|_| between(&[LEADER], &[Host(2)]));
}

#[test]
fn a_power_cut_of_all_brokers_during_a_network_partition_loses_nothing() {
    let mut chaos_test = ChaosTest::begin();
    let others = chaos_test.others(LEADER);
    chaos_test.lab.network.cut(between(&[LEADER], &others)).expect("the network is cut");
    chaos_test.resume(FAILOVER_MAX);
    let Lab { machines, network, .. } = &mut chaos_test.lab;
    for machine in machines.iter_mut() {
        machine.cut_power(network).expect("cut the power");
    }
    for machine in machines.iter_mut() {
        machine.power_on(network).expect("restore the power");
        machine.restart_without_waiting().expect("the broker starts");
    }
    // Two brokers are enough, and the third is still cut off.
    chaos_test.resume(HEALED_MAX);
    chaos_test.lab.network.heal().expect("the network heals");
    chaos_test.end();
}

/// The number of partitions that broker 1 leads.
fn leads(chaos_test: &ChaosTest) -> usize {
    let brokers = chaos_test.lab.run_cli(&["cluster", "brokers", "-o", "csv"]).out;
    let first = brokers.lines().find(|line| line.starts_with("1,"));
    let leads = first.and_then(|line| line.split(',').nth(5)?.parse().ok());
    leads.unwrap_or_else(|| panic!("{brokers}"))
}

/// Fills the first disk of broker 1, waits until it has lost partitions to other leaders, and
/// returns how many it still leads.
fn leads_with_a_full_disk(chaos_test: &mut ChaosTest) -> usize {
    let before = leads(chaos_test);
    chaos_test.lab.machines[0].disk.fill(0).expect("the disk is full");
    let is_less = || (leads(chaos_test) < before).then_some(());
    wait::until("other brokers to take over", FAILOVER_MAX, is_less).expect("the disk is full");
    chaos_test.resume(FAILOVER_MAX);
    let after = leads(chaos_test);
    chaos_test.lab.machines[0].disk.free_space().expect("space is freed");
    after
}

/// Previously, the leader refused all writes until an operator freed space.
#[test]
fn a_leader_whose_disk_is_full_is_replaced() {
    let mut chaos_test = ChaosTest::begin();
    assert_eq!(leads_with_a_full_disk(&mut chaos_test), 0);
    chaos_test.end();
}

/// Adds a second log directory, on a disk that does not fail.
fn with_two_log_dirs(host: Host, properties: &mut Properties) {
    short_timeouts(host, properties);
    let second = properties.dir().join("second").display().to_string();
    let both = format!("{},{second}", properties.get("log.dirs"));
    properties.set("log.dirs", &both);
}

/// Previously, writes to the partitions on the full disk were refused until an operator freed
/// space, although other brokers had free space.
#[test]
fn partitions_on_a_full_disk_are_led_by_other_brokers() {
    let mut chaos_test = ChaosTest::begin_with(with_two_log_dirs);
    assert!(leads_with_a_full_disk(&mut chaos_test) > 0, "it must keep those on the other disk");
    chaos_test.end();
}

const HTTP_PORT: u16 = 9644;

/// Like [`with_two_log_dirs`], with the metadata log in the second directory, and with a metrics
/// page.
fn with_one_disk_for_partitions_alone(host: Host, properties: &mut Properties) {
    with_two_log_dirs(host, properties);
    let second = properties.dir().join("second").display().to_string();
    properties
        .set("metadata.log.dir", &second)
        .set("log.retention.check.interval.ms", "500")
        .set("log.flush.offset.checkpoint.interval.ms", "500")
        .set("http.listener", &format!("{}:{HTTP_PORT}", host.ip()));
}

/// Three brokers with a few idle topics. Broker 1 leads all their partitions, and broker 2 has a
/// replica of each, in one of its two log directories.
struct Idle {
    lab: Lab,
    /// A topic that has a replica on broker 2's failing disk.
    topic: &'static str,
}

impl Idle {
    const TOPICS: [&str; 6] = ["one", "two", "three", "four", "five", "six"];

    fn begin() -> Self {
        let lab = Lab::start(3, with_one_disk_for_partitions_alone).expect("the cluster starts");
        for topic in Self::TOPICS {
            Self::create(&lab, topic, "1:2:3", "retention.ms=-1");
        }
        let data = lab.machines[1].disk.path().join("data");
        let is_on_disk =
            |topic: &&str| lab.clients.run(|| data.join(format!("{topic}-0")).exists());
        let topic = Self::TOPICS.into_iter().find(is_on_disk).expect("topics on both disks");
        let idle = Self { lab, topic };
        for topic in Self::TOPICS {
            idle.write(topic);
        }
        idle.await_under_replicated("all replicas to be in sync", |count| count == 0.0);
        idle
    }

    fn create(lab: &Lab, topic: &str, replicas: &str, config: &str) {
        let words =
            ["topic", "create", topic, "--replica-assignment", replicas, "--config", config];
        let created = lab.run_cli(&words);
        assert_eq!(created.code, Some(0), "{created:?}");
    }

    fn write(&self, topic: &'static str) {
        let address = self.lab.machines[0].broker.address();
        let mut client = self.lab.clients.run(|| RawClient::connect(address));
        wait::until("a record to be acknowledged", FAILOVER_MAX, || {
            (write(&mut client, topic) == 0).then_some(())
        })
        .unwrap_or_else(|timeout| panic!("{topic}: {timeout}"));
    }

    /// The sum of a metric over all brokers.
    fn sum(&self, metric: &str) -> f64 {
        let value_on = |host: Host| {
            let samples = self.lab.clients.run(|| Samples::of((host.ip(), HTTP_PORT).into()));
            samples.expect("the page of metrics").get(metric).expect(metric)
        };
        self.lab.machines.iter().map(|machine| value_on(machine.host)).sum()
    }

    fn await_under_replicated(&self, what: &str, is_met: impl Fn(f64) -> bool) {
        let is_met = || is_met(self.sum("sapwood_under_replicated_partitions")).then_some(());
        wait::until(what, FAILOVER_MAX, is_met).expect("in time");
    }

    /// Checks that the replicas on the broken disk leave the ISR, and that the ISR then stays the
    /// same.
    fn replicas_leave_once(&self) {
        self.await_under_replicated("replicas on that disk to leave the ISR", |count| count > 0.0);
        wait::pause(SESSION);
        let changes =
            || self.sum("sapwood_isr_shrinks_total") + self.sum("sapwood_isr_expands_total");
        let before = changes();
        wait::pause(OUTAGE_TIME);
        assert_eq!(changes(), before, "the ISR keeps changing");
        self.await_under_replicated("the replicas to stay out of the ISR", |count| count > 0.0);
    }

    fn replicas_come_back(&self) {
        self.await_under_replicated("the replicas to rejoin the ISR", |count| count == 0.0);
    }
}

/// Previously, the replicas left the ISR and rejoined it every two seconds, forever.
#[test]
fn idle_replicas_leave_the_isr_once_when_their_disk_is_full_hangs_or_fails() {
    let mut idle = Idle::begin();
    idle.lab.machines[1].disk.fill(0).expect("the disk is full");
    idle.replicas_leave_once();
    idle.lab.machines[1].disk.free_space().expect("space is freed");
    idle.replicas_come_back();

    idle.lab.machines[1].disk.hang().expect("the disk hangs");
    idle.replicas_leave_once();
    idle.lab.machines[1].disk.resume().expect("the disk resumes");
    idle.replicas_come_back();

    idle.lab.machines[1].disk.cut_power().expect("the disk fails");
    idle.write(idle.topic);
    idle.replicas_leave_once();
    let broken = &mut idle.lab.machines[1];
    broken.kill().expect("the broker is killed");
    broken.disk.power_on().expect("the disk works again");
    broken.restart().expect("the broker starts");
    idle.replicas_come_back();
}

/// Previously, a checkpoint that could not be written blocked all housekeeping, and every new
/// partition.
#[test]
fn a_hanging_disk_blocks_neither_new_leaders_nor_retention_on_the_other_disk() {
    let mut idle = Idle::begin();
    idle.lab.machines[1].disk.hang().expect("the disk hangs");
    wait::pause(OUTAGE_TIME);
    Idle::create(&idle.lab, "fresh", "2:1:3", "retention.ms=1000");
    let address = idle.lab.machines[1].broker.address();
    let mut client = idle.lab.clients.run(|| RawClient::connect(address));
    wait::until("broker 2 to lead on its other disk", FAILOVER_MAX, || {
        (write(&mut client, "fresh") == 0).then_some(())
    })
    .expect("new leaders do not wait for the disk");
    let subdir = idle.lab.machines[1].broker.properties().dir().join("second/fresh-0");
    let is_deleted = || (!subdir.join("00000000000000000000.log").exists()).then_some(());
    wait::until("old records to expire there", FAILOVER_MAX, is_deleted)
        .expect("retention does not wait for the disk");
    idle.lab.machines[1].disk.resume().expect("the disk resumes");
    idle.replicas_come_back();
}

/// Previously, a leader with a hanging disk blocked all clients.
#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    let mut chaos_test = ChaosTest::begin();
    chaos_test.lab.machines[0].disk.hang().expect("the disk hangs");
    println!("clients continued after {:?}", chaos_test.resume(FAILOVER_MAX));
    chaos_test.lab.machines[0].disk.resume().expect("the disk resumes");
    chaos_test.end();
}

#[test]
#[ignore = "soak tier"]
fn clients_continue_while_the_disk_of_a_follower_hangs_or_is_full() {
    let mut chaos_test = ChaosTest::begin();
    // Broker 2 leads none of the clients' partitions.
    chaos_test.lab.machines[1].disk.hang().expect("the disk hangs");
    wait::pause(OUTAGE_TIME);
    chaos_test.resume(FAILOVER_MAX);
    chaos_test.lab.machines[1].disk.resume().expect("the disk resumes");
    println!("the cluster was healthy after {:?}", chaos_test.await_health());
    chaos_test.lab.machines[1].disk.fill(0).expect("the disk is full");
    wait::pause(OUTAGE_TIME);
    chaos_test.resume(FAILOVER_MAX);
    chaos_test.lab.machines[1].disk.free_space().expect("space is freed");
    chaos_test.end();
}

/// Runs a random walk with this seed, or with the one in `SAPWOOD_SEED`.
fn walk(seed: u64, length: Duration) {
    let seed = std::env::var("SAPWOOD_SEED").map_or(seed, |seed| seed.parse().expect("a number"));
    println!("SAPWOOD_SEED={seed} repeats this walk");
    let mut chaos_test = ChaosTest::begin();
    let began = wait::now();
    let mut walk = Walk::new(seed);
    while began.elapsed() < length {
        walk.step(&mut chaos_test.lab);
    }
    walk.end(&mut chaos_test.lab);
    chaos_test.resume(HEALED_MAX);
    chaos_test.end();
}

#[test]
fn no_acknowledged_record_is_lost_in_a_short_sequence_of_random_faults() {
    walk(1, Duration::from_secs(10));
}

#[test]
#[ignore = "slow: ten minutes"]
fn no_acknowledged_record_is_lost_in_a_long_sequence_of_random_faults() {
    walk(2, Duration::from_secs(600));
}

/// Transactions copy each record exactly once, even if brokers freeze, are cut off, or lose data
/// between a commit and its markers.
#[test]
#[ignore = "soak tier"]
fn each_record_is_copied_once_in_a_sequence_of_random_faults() {
    const ROUNDS: u32 = 5;
    const RECORDS: u32 = 10_000;
    let mut lab = Lab::start(3, short_timeouts).expect("the cluster starts");
    let mut copiers = Copiers::of(lab.bootstrap()).expect("the client");
    let mut walk = Walk::new(3);
    for round in 0..ROUNDS {
        lab.clients.run(|| copiers.fill(round * RECORDS..(round + 1) * RECORDS));
        let began = wait::now();
        while began.elapsed() < Duration::from_secs(25) {
            walk.step(&mut lab);
            lab.clients.run(|| copiers.restart_exited());
        }
        lab.network.heal().expect("the network heals");
    }
    lab.clients.run(|| copiers.finish(ROUNDS * RECORDS));
}
