//! Health checks and lists on a broker that responds, but cannot serve everything.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use sapwood_tests::process::{CmdOutput, Sapwood, free_port, http, run_sapwood, wait};

const LIMIT: Duration = Duration::from_secs(30);

/// Starts a broker that cannot open this partition's log. Returns it with its HTTP address.
fn broker_without(partition: &str) -> (Sapwood, SocketAddr) {
    let console: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let mut broker = Sapwood::start_with(|properties| {
        properties
            .set("http.listener", &console.to_string())
            .set("offsets.topic.num.partitions", "1")
            .set("transaction.state.log.num.partitions", "1");
    })
    .expect("a broker");
    let at = broker.address().to_string();
    run_sapwood(&at, "topic create orders -p 1").expect("a topic");
    run_sapwood(&at, "group seek reader --topics orders --to start --execute").expect("a group");
    // The search for a coordinator creates its topic.
    run_sapwood(&at, "txn describe nobody").expect_err("an unknown id");
    broker.stop().expect("a clean shutdown");
    let segment = broker.properties().log_dir().join(partition).join("00000000000000000000.log");
    fs::remove_file(&segment).expect("remove the segment");
    fs::create_dir(&segment).expect("put a directory in its place");
    broker.restart().expect("the broker starts without the log");
    (broker, console)
}

fn run(broker: &Sapwood, line: &str) -> CmdOutput {
    let line = format!("{line} --timeout 2s -b {}", broker.address());
    CmdOutput::by_sapwood(&line.split(' ').collect::<Vec<_>>()).expect("sapwood runs")
}

fn assert_unhealthy(broker: &Sapwood, problem: &str) {
    for line in ["cluster health -o csv", "doctor -o csv"] {
        let output = run(broker, line);
        assert!(output.code == Some(10) && output.out.contains(problem), "{line}: {output:?}");
    }
}

fn assert_incomplete(broker: &Sapwood, line: &str) {
    let output = run(broker, line);
    assert!(output.code != Some(0) && output.err.contains("incomplete"), "{line}: {output:?}");
}

fn assert_page_is_incomplete(console: SocketAddr, path: &str) {
    let page = http::get(console, path).expect("the page").body;
    assert!(page.contains("this page is incomplete"), "{path}: {page}");
}

#[test]
fn a_partition_that_is_not_served_is_unhealthy_and_its_lag_is_unknown() {
    let (broker, _) = broker_without("orders-0");
    assert_unhealthy(&broker, "orders-0");
    assert_incomplete(&broker, "group lag");
}

#[test]
fn groups_without_a_coordinator_are_not_omitted_silently() {
    let (broker, console) = broker_without("__consumer_offsets-0");
    assert_incomplete(&broker, "group list");
    assert_incomplete(&broker, "group lag");
    assert_page_is_incomplete(console, "/groups");
    assert_page_is_incomplete(console, "/topics/orders");
}

#[test]
fn transactions_without_a_coordinator_are_not_omitted_silently() {
    let (broker, console) = broker_without("__transaction_state-0");
    assert_incomplete(&broker, "txn list");
    assert_page_is_incomplete(console, "/transactions");
    let health = run(&broker, "cluster health").out;
    let is_failed = |row: &str| row.starts_with("coordinators") && !row.contains(" yes ");
    assert!(health.lines().any(is_failed), "{health}");
}

#[test]
fn a_log_dir_that_refuses_records_is_unhealthy() {
    let broker = Sapwood::start().expect("a broker");
    let reserve = "cluster config set storage.min.free.bytes=1000000000000000000 --broker 1";
    run_sapwood(&broker.address().to_string(), reserve).expect("a reserve beyond any disk");
    let is_noticed = || (run(&broker, "cluster health").code == Some(10)).then_some(());
    wait::until_slowly("the reserve to apply", LIMIT, is_noticed).expect("in time");
    assert_unhealthy(&broker, "storage.min.free.bytes");
}
