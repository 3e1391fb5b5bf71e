//! A frozen follower holds up no handover between healthy brokers, with `min.acks=1`
//! (docs/decisions/handovers.md).

use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use protocol::fields::text;
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use protocol::messages::{BrokerId, CreateTopicsRequest, ElectLeadersRequest};
use sapwood_tests::fixtures::cluster::{await_all_brokers, leader_and_isr, run_cli};
use sapwood_tests::process::{Cluster, committed_numbers, signal, wait};
use sapwood_tests::raw_client::{RawClient, frame, one_record_of};

use super::writers::{Ack, Writers};

const LIMIT: Duration = Duration::from_secs(60);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The time for which the follower misses records before the change begins.
const LAG: Duration = Duration::from_millis(300);
const TOPIC: &str = "logs";

/// The producers of the topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    OnlyAcks1,
    /// Another producer's request with `acks=all` waits for the frozen follower.
    AlsoAcksAll,
}

const LOADS: [Load; 2] = [Load::OnlyAcks1, Load::AlsoAcksAll];

/// Three brokers, by their ids. The frozen one is never the active controller: no leader can change
/// until another one is elected.
struct Fixture {
    cluster: Cluster,
    load: Load,
    controller: usize,
    other: usize,
    frozen: usize,
}

#[test]
#[ignore = "soak tier"]
fn an_election_beside_a_frozen_follower_pauses_for_less_than_a_second() {
    for load in LOADS {
        let mut fixture = Fixture::start(load);
        let Fixture { controller, other, frozen, .. } = fixture;
        fixture.create_topic([other, controller, frozen]);
        fixture.cluster.brokers[other - 1].stop().expect("the preferred leader stops");
        fixture.cluster.brokers[other - 1].restart().expect("it returns");
        fixture.await_whole_isr(controller);

        let address = fixture.address(controller);
        fixture.check_change(controller, other, || {
            let elect = ElectLeadersRequest::default().with_topic_partitions(None);
            let response = RawClient::connect(address).call(2, &elect.with_timeout_ms(30_000));
            assert_eq!(response.error_code, 0);
        });
    }
}

#[test]
#[ignore = "soak tier"]
fn a_stop_whose_successor_is_frozen_pauses_for_less_than_a_second() {
    for load in LOADS {
        let fixture = Fixture::start(load);
        fixture.check_stop(fixture.other, fixture.controller);
    }
}

#[test]
#[ignore = "soak tier"]
fn a_stop_of_the_controller_whose_successor_is_frozen_pauses_for_less_than_a_second() {
    for load in LOADS {
        let fixture = Fixture::start(load);
        fixture.check_stop(fixture.controller, fixture.other);
    }
}

#[test]
#[ignore = "soak tier"]
fn a_stop_whose_frozen_successor_has_never_fetched_pauses_for_less_than_a_second() {
    for load in LOADS {
        let fixture = Fixture::start(load);
        signal::freeze(fixture.cluster.brokers[fixture.frozen - 1].pid());
        fixture.check_stop(fixture.other, fixture.controller);
    }
}

impl Fixture {
    fn start(load: Load) -> Self {
        let cluster = Cluster::start_with(3, |_, properties| {
            properties.set("min.acks", "1");
        });
        let cluster = cluster.expect("three brokers");
        await_all_brokers(&cluster);
        let quorum = run_cli(&cluster, &["cluster", "quorum"]).out;
        let leader = quorum.lines().find_map(|row| {
            let mut cells = row.split_whitespace();
            let id = cells.next()?.parse::<usize>().ok()?;
            (cells.next()? == "leader").then_some(id)
        });
        let controller = leader.unwrap_or_else(|| panic!("no active controller: {quorum}"));
        let other = controller % 3 + 1;
        Self { cluster, load, controller, other, frozen: other % 3 + 1 }
    }

    fn address(&self, id: usize) -> SocketAddr {
        self.cluster.brokers[id - 1].address()
    }

    fn create_topic(&self, replicas: [usize; 3]) {
        let ids = replicas.map(|id| BrokerId(id.try_into().expect("a broker's id")));
        // The records have old timestamps.
        let retention = CreatableTopicConfig::default()
            .with_name(text("retention.ms"))
            .with_value(Some(text("-1")));
        let topic = CreatableTopic::default()
            .with_name(text(TOPIC).into())
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(vec![
                CreatableReplicaAssignment::default().with_broker_ids(ids.into()),
            ])
            .with_configs(vec![retention]);
        // The command line might ask the frozen broker.
        let request = CreateTopicsRequest::default().with_topics(vec![topic]);
        let response = RawClient::connect(self.address(self.controller)).call(7, &request);
        assert_eq!(response.topics[0].error_code, 0, "{response:?}");
        self.await_whole_isr(replicas[0]);
    }

    fn await_whole_isr(&self, leader: usize) {
        let is_whole = || {
            let (id, isr) = leader_and_isr(self.address(leader), TOPIC)?;
            (usize::try_from(id) == Ok(leader) && isr.len() == 3).then_some(())
        };
        wait::until("the leader to have a whole ISR", LIMIT, is_whole).expect("in time");
    }

    /// Stops a leader whose next replica is the frozen one.
    fn check_stop(&self, leader: usize, healthy: usize) {
        self.create_topic([leader, self.frozen, healthy]);
        let pid = self.cluster.brokers[leader - 1].pid();
        self.check_change(leader, healthy, || signal::terminate(pid));
    }

    /// Freezes the follower, and calls `change`, which must move the leadership between these two
    /// brokers. Checks the pause, and that no record is lost.
    fn check_change(&self, from: usize, to: usize, change: impl FnOnce()) {
        let frozen = self.cluster.brokers[self.frozen - 1].pid();
        let mut other_producer = RawClient::connect(self.address(from)).into_stream();
        let writers = Writers::default();
        writers.during(&[self.address(from), self.address(to)], &[TOPIC], || {
            writers.await_ack(|ack| ack.broker == self.address(from));
            // Unless it is frozen already, the follower fetches first.
            wait::pause(LAG);
            signal::freeze(frozen);
            if self.load == Load::AlsoAcksAll {
                let request = one_record_of(TOPIC, u32::MAX.to_string().as_bytes(), 30_000);
                other_producer.write_all(&frame(9, &request)).expect("the request is sent");
            }
            wait::pause(LAG);
            change();
            writers.await_ack(|ack| ack.broker == self.address(to));
        });
        signal::thaw(frozen);

        let acks = writers.take_acks();
        let pauses = acks.array_windows().map(|[one, next]| next.at - one.at);
        let pause = pauses.max().expect("several records");
        println!(
            "{:?}: the longest pause between {} records was {pause:.1?}",
            self.load,
            acks.len()
        );
        let has_all = || {
            let stored = committed_numbers(&self.address(to).to_string(), TOPIC).ok()?;
            let is_stored = |ack: &Ack| stored.iter().any(|number| *number as u64 == ack.number);
            acks.iter().all(is_stored).then_some(())
        };
        wait::until_slowly("all acknowledged records", LIMIT, has_all).expect("none is lost");
        assert!(pause < PAUSE_MAX, "writes paused for {pause:?}");
    }
}
