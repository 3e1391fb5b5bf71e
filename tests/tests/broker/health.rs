//! Health checks and lists on a broker that responds, but cannot serve everything.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use sapwood_tests::process::{CmdOutput, Sapwood, free_port, http, run_sapwood, wait};

const LIMIT: Duration = Duration::from_secs(30);
const WRITE: &str = "bench produce -t orders --no-create -s 100 -n 1";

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
    for line in ["group lag", "group describe reader", "topic describe orders"] {
        assert_incomplete(&broker, line);
    }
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

/// Starts a broker whose only replica has two segments of one batch each, after a bit was flipped
/// at a position of one of them.
fn broker_with_flipped_bit(segment: u8, position: usize) -> Sapwood {
    let mut broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    run_sapwood(&at, "topic create orders -p 1 -c segment.ms=1").expect("a topic");
    for _ in 0..2 {
        run_sapwood(&at, WRITE).expect("a record");
    }
    broker.stop().expect("a clean shutdown");
    let path = broker.properties().log_dir().join(format!("orders-0/{segment:020}.log"));
    let mut content = fs::read(&path).expect("the segment");
    content[position] ^= 1;
    fs::write(path, content).expect("damage the segment");
    broker.restart().expect("the broker restarts");
    broker
}

#[test]
fn damage_beyond_repair_is_unhealthy_until_it_is_trimmed() {
    let broker = broker_with_flipped_bit(0, 100);
    assert_ne!(run(&broker, "topic consume orders -n 2").code, Some(0));
    let is_noticed = || (run(&broker, "cluster health").code == Some(10)).then_some(());
    wait::until_slowly("the inspection", LIMIT, is_noticed).expect("in time");
    assert_unhealthy(&broker, "offsets 0 to 1");
    assert_eq!(run(&broker, "topic trim orders --offset 1 --yes").code, Some(0));
    assert_eq!(run(&broker, "cluster health").code, Some(0));
}

#[test]
fn an_impossible_epoch_in_the_last_batch_loses_no_record() {
    let broker = broker_with_flipped_bit(1, protocol::batch::header::at::LEADER_EPOCH);
    for line in [WRITE, "topic consume orders -n 3", "cluster health"] {
        let output = run(&broker, line);
        assert_eq!(output.code, Some(0), "{line}: {output:?}");
    }
}
