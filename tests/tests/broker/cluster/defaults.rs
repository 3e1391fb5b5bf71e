//! A cluster whose nodes have only addresses and directories.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::fields::text;
use protocol::messages::MetadataRequest;
use protocol::messages::metadata_request::MetadataRequestTopic;
use sapwood_tests::fixtures::cluster::leader_and_isr;
use sapwood_tests::process::{Cluster, committed_numbers, run_sapwood, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record_of};

const LIMIT: Duration = Duration::from_secs(60);
const RECORDS: usize = 100;

#[test]
fn records_with_acks_1_survive_the_loss_of_the_leaders_disk() {
    let cluster =
        Cluster::start_with(3, |_, properties| properties.keep_only_addresses_and_directories());
    let mut cluster = cluster.expect("three brokers");
    let first = cluster.brokers[0].address();
    let topic = MetadataRequestTopic::default().with_name(Some(text("logs").into()));
    let first_use = MetadataRequest::default()
        .with_topics(Some(vec![topic]))
        .with_allow_auto_topic_creation(true);
    let state = wait::until("the topic", LIMIT, || {
        RawClient::connect(first).call(12, &first_use);
        leader_and_isr(first, "logs")
    });
    let (leader, isr) = state.expect("it is created on first use");
    assert_eq!(isr.len(), 3);
    let leader = usize::try_from(leader).expect("a leader") - 1;

    let lines = tempfile::NamedTempFile::new().expect("a file");
    let numbers = Vec::from_iter((0..RECORDS).map(|number| number.to_string()));
    std::fs::write(&lines, numbers.join("\n")).expect("the numbers");
    let produce = format!("topic produce logs -q --acks 1 --file {}", lines.path().display());
    run_sapwood(&cluster.bootstrap(), &produce).expect("the records are acknowledged");

    // With frozen followers, only the leader could have a record, so it acknowledges none.
    let followers = [1, 2].map(|distance| cluster.brokers[(leader + distance) % 3].pid());
    let mut client = RawClient::connect(cluster.brokers[leader].address());
    followers.into_iter().for_each(signal::freeze);
    let last = one_record_of("logs", RECORDS.to_string().as_bytes(), 200).with_acks(1);
    let code = client.call(9, &last).responses[0].partition_responses[0].error_code;
    cluster.brokers[leader].kill();
    followers.into_iter().for_each(signal::thaw);
    assert_eq!(code, ErrorCode::RequestTimedOut.code());

    let log_dir = cluster.brokers[leader].properties().log_dir();
    std::fs::remove_dir_all(log_dir).expect("the disk is lost");
    cluster.brokers[leader].restart().expect("the broker starts with an empty disk");
    let read = || committed_numbers(&cluster.bootstrap(), "logs").ok();
    let stored =
        wait::until_slowly("the records", LIMIT, || read().filter(|all| all.len() >= RECORDS));
    assert_eq!(stored.expect("none is lost")[..RECORDS], Vec::from_iter(0..RECORDS));
}
