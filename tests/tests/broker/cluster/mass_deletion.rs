//! A broker dies while the others delete thousands of topics.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use protocol::StrBytes;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::{CreateTopicsRequest, DeleteTopicsRequest, TopicName};
use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::process::{Cluster, Sapwood, wait};
use sapwood_tests::raw_client::{RawClient, frame, one_record};

const TOPICS: usize = 2_000;
const LIMIT: Duration = Duration::from_secs(300);
/// A failover within this time has not waited for anything.
const AT_ONCE: Duration = Duration::from_secs(2);

/// The indexes of the three brokers, beginning with the active controller.
fn controller_first(cluster: &Cluster) -> [usize; 3] {
    let table = run_cli(cluster, &["cluster", "quorum"]).out;
    let id = table.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        let id = words.next()?.parse::<usize>().ok()?;
        (words.next()? == "leader").then_some(id)
    });
    let id = id.unwrap_or_else(|| panic!("no active controller: {table}"));
    [id - 1, id % 3, (id + 1) % 3]
}

fn create(broker: &Sapwood, names: &[TopicName]) {
    let topic = |name: &TopicName| {
        CreatableTopic::default()
            .with_name(name.clone())
            .with_num_partitions(1)
            .with_replication_factor(3)
    };
    for chunk in names.chunks(100) {
        let request = CreateTopicsRequest::default().with_topics(chunk.iter().map(topic).collect());
        let created = RawClient::connect(broker.address()).call(7, &request);
        assert!(created.topics.iter().all(|one| one.error_code == 0), "{created:?}");
    }
}

/// The number of directories of the old topics, including those that were renamed for deletion, but
/// not those in the trash.
fn directories(broker: &Sapwood) -> usize {
    let entries = std::fs::read_dir(broker.properties().log_dir()).expect("the log dir").flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    names.filter(|name| name.starts_with("old-") && !name.ends_with("-trash")).count()
}

fn await_write(leader: &Sapwood) {
    let mut client = RawClient::connect(leader.address());
    let write = || {
        let response = client.call(9, &one_record("kept", 1_000));
        (response.responses[0].partition_responses[0].error_code == 0).then_some(())
    };
    wait::until("a record to be acknowledged", LIMIT, write).expect("in time");
}

/// Previously, a broker removed all directories before it took over any partition.
#[test]
#[ignore = "soak tier"]
fn a_failover_does_not_wait_for_the_directories_of_deleted_topics() {
    let without_trash = Cluster::start_with(3, |_, properties| {
        properties.set("topic.delete.delay.ms", "0");
    });
    fail_over_during_deletion(without_trash.expect("three brokers"));
}

#[test]
#[ignore = "soak tier"]
fn a_failover_does_not_wait_for_directories_to_reach_the_trash() {
    fail_over_during_deletion(Cluster::start(3).expect("three brokers"));
}

fn fail_over_during_deletion(mut cluster: Cluster) {
    let name = |number: usize| TopicName(StrBytes::from_string(format!("old-{number}")));
    let names: Vec<TopicName> = (0..TOPICS).map(name).collect();
    create(&cluster.brokers[0], &names);
    let exist = || cluster.brokers.iter().all(|one| directories(one) == TOPICS).then_some(());
    wait::until_slowly("all directories", LIMIT, exist).expect("in time");
    let [controller, killed, successor] = controller_first(&cluster);
    let replicas = format!("{}:{}:{}", killed + 1, successor + 1, controller + 1);
    succeeds_in_time(&cluster, &["topic", "create", "kept", "--replica-assignment", &replicas]);
    await_write(&cluster.brokers[killed]);

    // The response is not awaited, since it could come after the last directory is gone.
    let mut admin =
        TcpStream::connect(cluster.brokers[controller].address()).expect("a connection");
    let delete = DeleteTopicsRequest::default().with_topic_names(names).with_timeout_ms(60_000);
    admin.write_all(&frame(5, &delete)).expect("the request is sent");
    let log_dir = cluster.brokers[successor].properties().log_dir();
    let is_gone = |number: usize| !log_dir.join(format!("old-{number}-0")).exists();
    wait::until("the deletion to begin", LIMIT, || (0..TOPICS).any(is_gone).then_some(()))
        .expect("in time");

    cluster.brokers[killed].kill();
    let began = wait::now();
    let successor = &cluster.brokers[successor];
    await_write(successor);
    let took = began.elapsed();
    assert!(took < AT_ONCE || directories(successor) > 0, "the failover came last, after {took:?}");
    let are_gone = || (directories(successor) == 0).then_some(());
    wait::until_slowly("the directories to be removed", LIMIT, are_gone).expect("in time");
}
