//! A data disk of the active controller's node hangs while many clients write to it.

use std::io::Write;
use std::net::TcpStream;

use protocol::messages::DescribeClusterRequest;
use sapwood_tests::chaos_test::SESSION;
use sapwood_tests::process::lab::{Host, Lab};
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::raw_client::frame;

use super::{Probe, controller_first, machine, requests, soon, with_one_data_disk};

const TOPIC: &str = "frozen";
const PARTITIONS: i32 = 12;
const PRODUCERS: i32 = 40;
const COMMITTERS: usize = 4;

fn with_two_data_disks(host: Host, properties: &mut Properties) {
    with_one_data_disk(host, properties);
    let both = format!("{},{}", properties.get("log.dirs"), properties.get("metadata.log.dir"));
    properties.set("log.dirs", &both);
}

/// Creates the topic, led by the first node. Returns a group which that node coordinates.
fn prepare(probe: &Probe, nodes: [Host; 3]) -> String {
    probe.create(TOPIC, PARTITIONS, &nodes);
    let group = soon("a coordinator on the node", || {
        let mut groups = (0..8).map(|number| format!("group-{number}"));
        groups.find(|group| probe.coordinator(group) == Some(nodes[0]))
    });
    probe.await_commit(&group, TOPIC);
    group
}

/// Freezes the disk under load, and waits for the failover. Returns the connections of the load.
fn fail_over(lab: &mut Lab, probe: &Probe, faulty: Host, group: &str) -> Vec<TcpStream> {
    let produce =
        |number: i32| frame(9, &requests::produce(TOPIC, number % PARTITIONS, "load", 8_192));
    let mut frames = vec![frame(8, &requests::commit(group, TOPIC)); COMMITTERS];
    frames.extend((0..PRODUCERS).map(produce));
    let mut load: Vec<TcpStream> =
        frames.iter().map(|_| probe.connect(faulty).expect("a connection")).collect();
    machine(lab, faulty).disk.hang().expect("the disk hangs");
    for (stream, request) in load.iter_mut().zip(&frames) {
        stream.write_all(request).expect("the request is sent");
    }
    probe.await_writes(TOPIC, PARTITIONS);
    probe.await_commit(group, TOPIC);
    load
}

/// Previously, appends blocked all network threads, which also served the controller listener.
#[test]
fn a_frozen_disk_stops_neither_the_controller_nor_the_other_disk() {
    let mut lab = Lab::start(3, with_two_data_disks).expect("the cluster starts");
    let nodes = controller_first(&lab);
    let [faulty, second, third] = nodes;
    let probe = Probe::via(&lab, second);
    let dirs = machine(&mut lab, faulty).broker.properties().get("log.dirs").to_owned();
    let (bad, good) = dirs.split_once(',').expect("two log dirs");
    let change =
        |verb: &str, dir: &str| probe.run(&format!("cluster {verb} {} --log-dir {dir}", faulty.0));
    change("cordon", good);
    let group = prepare(&probe, nodes);
    probe.create("deleted", 1, &nodes);
    change("uncordon", good);
    change("cordon", bad);
    probe.create("healthy", 1, &nodes);
    change("uncordon", bad);
    let leader = || soon("a leader on the healthy disk", || probe.leader("healthy", 0));
    let before = leader();

    let _load = fail_over(&mut lab, &probe, faulty, &group);
    probe.await_writes("healthy", 1);
    probe.run("topic delete deleted --yes");
    probe.create("created", 2, &nodes);
    assert_eq!(leader(), before, "the partition on the healthy disk has had an election");

    machine(&mut lab, third).kill().expect("the broker is killed");
    probe.await_writes("healthy", 1);
    probe.await_writes("created", 2);

    machine(&mut lab, faulty).disk.resume().expect("the disk resumes");
    machine(&mut lab, third).restart().expect("the broker starts");
    probe.await_health();
    probe.await_writes(TOPIC, PARTITIONS);
}

#[test]
fn a_node_whose_only_data_disk_is_frozen_responds_and_stays_unfenced() {
    let mut lab = Lab::start(3, with_one_data_disk).expect("the cluster starts");
    let nodes = controller_first(&lab);
    let [faulty, second, _] = nodes;
    let probe = Probe::via(&lab, second);
    let group = prepare(&probe, nodes);

    let _load = fail_over(&mut lab, &probe, faulty, &group);
    soon("the node to name the new leader", || {
        Probe::via(&lab, faulty).leader(TOPIC, 0).filter(|(leader, _)| *leader != faulty)
    });
    for _ in 0..8 {
        wait::pause(SESSION / 4);
        let request = DescribeClusterRequest::default();
        let unfenced = soon("the brokers", || probe.call(second, 0, &request)).brokers;
        assert_eq!(unfenced.len(), 3, "a broker is fenced: {unfenced:?}");
    }

    machine(&mut lab, faulty).disk.resume().expect("the disk resumes");
    probe.await_health();
}
