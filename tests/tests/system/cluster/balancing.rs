//! Balancing: throttled moves that can be paused and cancelled, cordons, new disks, and
//! `cluster.balance=auto`.

use std::time::Duration;

use sapwood_tests::fixtures::cluster::run_cli;
use sapwood_tests::fixtures::replicas::add_log_dir;
use sapwood_tests::process::{Cluster, CmdOutput, wait};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(90);
const AUTOMATIC: &str = "cluster config set cluster.balance.interval.ms=1000 cluster.balance=auto";

/// Starts a cluster in which only the first broker is a controller.
fn start(brokers: usize) -> Cluster {
    let mut cluster = Cluster::of_one().expect("a broker");
    for _ in 1..brokers {
        cluster.join("broker").expect("another broker");
    }
    cluster
}

fn run(cluster: &Cluster, words: &str) -> CmdOutput {
    run_cli(cluster, &words.split(' ').collect::<Vec<_>>())
}

fn run_ok(cluster: &Cluster, words: &str) -> CmdOutput {
    let output = run(cluster, words);
    assert_eq!(output.code, Some(0), "{words}: {output:?}");
    output
}

fn assert_refused(cluster: &Cluster, words: &str, reason: &str) {
    let output = run(cluster, words);
    assert!(output.code != Some(0) && output.err.contains(reason), "{words}: {output:?}");
}

fn json(cluster: &Cluster, words: &str) -> Value {
    serde_json::from_str(&run_ok(cluster, &format!("{words} -o json")).out).expect("JSON")
}

/// Returns one column of a listing.
fn column(cluster: &Cluster, words: &str, key: &str) -> Vec<Value> {
    let rows = json(cluster, words);
    rows.as_array().expect("a listing").iter().map(|row| row[key].clone()).collect()
}

fn until(what: &str, mut is_met: impl FnMut() -> bool) {
    let probe = || {
        wait::pause(Duration::from_millis(200));
        is_met().then_some(())
    };
    wait::until(what, LIMIT, probe).expect("in time");
}

/// Waits until no moves are in progress, and all log dirs are within 10 % of the same size.
fn until_balanced(cluster: &Cluster) {
    until("equal bytes", || {
        let sizes = column(cluster, "cluster logdirs", "size_bytes");
        let sizes: Vec<u64> = sizes.iter().filter_map(Value::as_u64).collect();
        let average = sizes.iter().sum::<u64>() / sizes.len() as u64;
        sizes.iter().all(|size| size.abs_diff(average) <= average / 10)
            && json(cluster, "cluster moves")["move_count"] == 0
    });
}

#[test]
fn moves_can_be_paused_cancelled_resumed_and_throttled() {
    let mut cluster = start(2);
    run_ok(&cluster, "topic create big --replica-assignment 1");
    run_ok(&cluster, "bench produce -t big --no-create --verify -s 10000 -n 600");
    run_ok(&cluster, "cluster moves pause");
    assert!(run_ok(&cluster, "cluster drain 1 --yes").err.contains("moves are paused"));

    // The pause holds the new replica back, but not the one that has to catch up after a restart.
    run_ok(&cluster, "cluster uncordon 1");
    run_ok(&cluster, "topic create kept --replica-assignment 1:2");
    cluster.brokers[1].stop().expect("a clean shutdown");
    run_ok(&cluster, "bench produce -t kept --no-create -s 10000 -n 600");
    cluster.brokers[1].restart().expect("the broker restarts");
    until("broker 2 to catch up", || {
        let described = json(&cluster, "topic describe kept").to_string();
        described.contains(r#""in_sync_replicas":[1,2]"#)
    });
    run_ok(&cluster, "topic delete kept --yes");
    let moves = json(&cluster, "cluster moves");
    assert!(moves["paused"] == true && moves["moves"][0]["partition"] == "big-0", "{moves}");
    assert!(moves["remaining_bytes"].as_u64() > Some(3_000_000), "{moves}");

    assert!(run_ok(&cluster, "cluster moves cancel --yes").out.contains("cancelled 1 move"));
    until("the cancellation", || column(&cluster, "cluster brokers", "replicas") == [1, 0]);

    run_ok(&cluster, "cluster moves resume");
    let began = wait::now();
    let drained = run_ok(&cluster, "cluster drain 1 --yes --wait --throttle 1500kB");
    // The first second is not throttled.
    assert!(began.elapsed() >= Duration::from_secs(2), "{:?}", began.elapsed());
    assert!(
        drained.err.contains("1 move in progress") && drained.err.contains("s left"),
        "{drained:?}"
    );
    run_ok(&cluster, "bench consume -t big --verify");
}

#[test]
fn a_cordoned_broker_gets_no_replicas() {
    let mut cluster = start(3);
    run_ok(&cluster, "cluster cordon 3");
    assert_eq!(column(&cluster, "cluster brokers", "cordoned"), [false, false, true]);
    run_ok(&cluster, "topic create logs -p 6 -r 1");
    assert_refused(&cluster, "topic create wide -r 3", "cordoned");
    assert_refused(&cluster, "topic create placed --replica-assignment 3", "cordoned");
    assert!(run_ok(&cluster, "cluster balance --yes").out.contains("nothing to move"));
    assert_refused(&cluster, "cluster drain 1 2 --yes", "brokers 1, 2 cannot be drained");
    assert_eq!(column(&cluster, "cluster brokers", "cordoned"), [false, false, true]);
    run_ok(&cluster, "cluster drain 2 3 --yes --wait");
    until("the drain", || column(&cluster, "cluster brokers", "replicas") == [6, 0, 0]);

    // The controller cannot see a cordon in a broker's file, so the broker reports it.
    run_ok(&cluster, "cluster uncordon 3");
    cluster.brokers[2].stop().expect("a clean shutdown");
    let dir = cluster.brokers[2].properties().log_dir().display().to_string();
    let restarted = cluster.brokers[2].restart_with(|properties| {
        properties.set("cordoned.log.dirs", &dir);
    });
    restarted.expect("the broker restarts");
    until("the report", || {
        run(&cluster, "topic create pair -r 2 --dry-run").err.contains("cordoned")
    });
    run_ok(&cluster, "cluster uncordon 3");
    run_ok(&cluster, "cluster balance --yes --wait");
    until("the balance", || column(&cluster, "cluster brokers", "leads") == [3, 0, 3]);
}

#[test]
fn a_fourth_broker_gets_its_share_automatically() {
    let mut cluster = start(3);
    run_ok(&cluster, "topic create full -p 32 -r 2");
    run_ok(&cluster, "bench produce -t full --no-create --verify -n 3200 -s 10000");
    run_ok(&cluster, AUTOMATIC);
    cluster.join("broker").expect("a fourth broker");
    until_balanced(&cluster);
    until("equal leaders", || {
        let leads = column(&cluster, "cluster brokers", "leads");
        leads.iter().all(|leads| leads.as_u64().is_some_and(|leads| leads.abs_diff(8) <= 1))
    });
    run_ok(&cluster, "bench consume -t full --verify");
}

#[test]
#[ignore = "slow: waits for several rounds of automatic balancing"]
fn automatic_balancing_does_not_refill_a_drained_broker() {
    let mut cluster = start(3);
    run_ok(&cluster, "topic create logs -p 60 -r 1");
    run_ok(&cluster, AUTOMATIC);
    run_ok(&cluster, "cluster drain 1 --yes --wait");
    cluster.join("broker").expect("a fourth broker");
    until("the balance", || column(&cluster, "cluster brokers", "replicas") == [0, 20, 20, 20]);
    run_ok(&cluster, "cluster uncordon 1");
    until("the refill", || column(&cluster, "cluster brokers", "replicas") == [15, 15, 15, 15]);
}

#[test]
#[ignore = "slow: waits for several rounds of automatic balancing"]
fn an_automatic_move_to_a_dead_broker_is_cancelled() {
    let mut cluster = start(1);
    run_ok(&cluster, "topic create full -p 2");
    run_ok(&cluster, "bench produce -t full --no-create -n 1000 -s 10000");
    run_ok(&cluster, "cluster moves throttle 10kB");
    run_ok(&cluster, AUTOMATIC);
    cluster.join("broker").expect("a second broker");
    until("the move", || json(&cluster, "cluster moves")["move_count"] == 1);
    cluster.brokers.pop().expect("the second broker").kill();
    until("the cancellation", || column(&cluster, "cluster brokers", "replicas") == [2, 0]);
}

/// Starts a broker with one full log dir and one new log dir, and returns the path of the new one.
fn start_with_a_new_disk() -> (Cluster, String) {
    let mut cluster = start(1);
    run_ok(&cluster, "topic create full -p 16");
    run_ok(&cluster, "bench produce -t full --no-create --verify -n 3200 -s 10000");
    let [_, new] = add_log_dir(&mut cluster.brokers[0]);
    (cluster, new.display().to_string())
}

#[test]
#[ignore = "slow: copies and syncs a dozen replicas"]
fn balance_fills_a_new_disk_unless_it_is_cordoned() {
    let (cluster, new) = start_with_a_new_disk();
    assert_refused(
        &cluster,
        "cluster cordon 1 --log-dir /nowhere",
        "has no log directory /nowhere",
    );
    run_ok(&cluster, &format!("cluster cordon 1 --log-dir {new}"));
    assert_eq!(column(&cluster, "cluster logdirs", "cordoned"), [false, true]);
    run_ok(&cluster, "topic create later -p 2");
    assert!(run_ok(&cluster, "cluster balance --yes").out.contains("nothing to move"));
    assert_eq!(column(&cluster, "cluster logdirs", "partitions"), [18, 0]);
    run_ok(&cluster, &format!("cluster uncordon 1 --log-dir {new}"));

    run_ok(&cluster, "cluster moves pause");
    run_ok(&cluster, "cluster balance --yes");
    assert_eq!(json(&cluster, "cluster moves")["moves"][0]["to"], format!("1:{new}"));
    run_ok(&cluster, "cluster moves cancel --yes");
    assert_eq!(column(&cluster, "cluster logdirs", "partitions"), [18, 0]);

    run_ok(&cluster, "cluster moves resume");
    run_ok(&cluster, "cluster balance --yes --wait");
    until_balanced(&cluster);
    run_ok(&cluster, "bench consume -t full --verify");
}

#[test]
#[ignore = "slow: waits for several rounds of automatic balancing"]
fn a_new_disk_fills_up_automatically() {
    let (cluster, _) = start_with_a_new_disk();
    run_ok(&cluster, AUTOMATIC);
    until_balanced(&cluster);
    run_ok(&cluster, "bench consume -t full --verify");
}

/// Writes 3 MB to the topic `busy`. Then runs a command that moves it at 300 kB/s, and writes
/// faster than that until the move has ended.
fn outpace_the_throttle(cluster: &Cluster, command: &str) {
    run_ok(cluster, "topic create busy --replica-assignment 1");
    run_ok(cluster, "bench produce -t busy --no-create -s 1000 -n 3000");
    run_ok(cluster, "cluster moves throttle 300kB");
    run_ok(cluster, command);
    let began = wait::now();
    until("the move", || {
        run_ok(cluster, "bench produce -t busy --no-create -s 1000 -r 1500 -n 3000");
        json(cluster, "cluster moves")["move_count"] == 0
    });
    assert!(began.elapsed() >= Duration::from_secs(4), "the backlog is throttled");
}

/// Regression test: new records counted against the throttle, so the new replica fell further and
/// further behind.
#[test]
#[ignore = "slow: writes during a throttled move"]
fn a_reassignment_ends_although_producers_write_faster_than_the_throttle() {
    let cluster = start(2);
    outpace_the_throttle(&cluster, "cluster drain 1 --yes");
    until("the new replica", || column(&cluster, "cluster brokers", "replicas") == [0, 1]);
}

#[test]
#[ignore = "slow: waits until the new leaders have measured their traffic"]
fn balance_spreads_the_leaders_of_hot_partitions() {
    let cluster = start(2);
    // Both brokers have all records and lead two partitions, but broker 1 leads both hot ones.
    for (topic, replicas) in
        [("hot-a", "1:2"), ("hot-b", "1:2"), ("cold-a", "2:1"), ("cold-b", "2:1")]
    {
        run_ok(&cluster, &format!("topic create {topic} --replica-assignment {replicas}"));
    }
    let traffic = || {
        for topic in ["hot-a", "hot-b"] {
            run_ok(&cluster, &format!("bench produce -t {topic} --no-create -s 10000 -n 500"));
        }
    };
    traffic();
    let plan = run_ok(&cluster, "cluster balance --yes --wait").out;
    assert!(
        plan.contains("TRAFFIC") && plan.contains("reassign 2 partitions and copy 0 B"),
        "{plan}"
    );
    until("a hot leader on each broker", || {
        let leader = |topic| {
            json(&cluster, &format!("topic describe {topic}"))[0]["partitions"][0]["leader"].clone()
        };
        leader("hot-a") != leader("hot-b")
    });
    assert_eq!(column(&cluster, "cluster brokers", "leads"), [2, 2]);
    traffic();
    until("the traffic of the new leaders", || {
        let again = run_ok(&cluster, "cluster balance --dry-run");
        assert!(again.out.contains("nothing to move"), "{again:?}");
        !again.err.contains("ignores traffic")
    });
}

#[test]
#[ignore = "slow: copies and syncs sixteen replicas"]
fn a_log_dir_is_drained_into_the_others() {
    let (cluster, new) = start_with_a_new_disk();
    let drain = format!(
        "cluster drain 1 --log-dir {}",
        column(&cluster, "cluster logdirs", "log_dir")[0].as_str().expect("a path")
    );
    assert_refused(
        &cluster,
        "cluster drain 1 --log-dir /nowhere --yes",
        "has no log directory /nowhere",
    );
    assert_refused(
        &cluster,
        &format!("{drain} --log-dir {new} --yes"),
        "no other uncordoned log directory",
    );
    assert!(run_ok(&cluster, &format!("{drain} --dry-run")).out.contains("move 16 replicas"));
    assert_eq!(column(&cluster, "cluster logdirs", "cordoned"), [false, false]);

    run_ok(&cluster, "cluster moves pause");
    run_ok(&cluster, &format!("{drain} --yes"));
    run_ok(&cluster, "topic create later -p 2");
    assert!(run_ok(&cluster, &format!("{drain} --yes")).out.contains("16 moves still in progress"));
    run_ok(&cluster, "cluster moves resume");
    run_ok(&cluster, &format!("{drain} --yes --wait"));
    assert_eq!(column(&cluster, "cluster logdirs", "partitions"), [0, 18]);
    assert!(run_ok(&cluster, "cluster balance --yes").out.contains("nothing to move"));
    run_ok(&cluster, "bench consume -t full --verify");
}

#[test]
#[ignore = "slow: writes during a throttled move"]
fn a_move_between_log_dirs_ends_although_producers_write_faster_than_the_throttle() {
    let mut cluster = start(1);
    let [old, _] = add_log_dir(&mut cluster.brokers[0]);
    outpace_the_throttle(&cluster, &format!("cluster drain 1 --log-dir {} --yes", old.display()));
    assert_eq!(column(&cluster, "cluster logdirs", "partitions"), [0, 1]);
}
