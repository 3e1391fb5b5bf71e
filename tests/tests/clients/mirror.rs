//! MirrorMaker between two brokers: even if it is killed, each record is copied exactly once, and
//! groups resume at their offsets.

use std::collections::BTreeSet;
use std::time::Duration;

use sapwood_tests::peers::{Broker, Connect};
use sapwood_tests::process::{
    committed_numbers, free_port, has_each_number_once, run_sapwood, wait, write_numbers,
};

const RECORDS: usize = 3_000;
const LIMIT: Duration = Duration::from_secs(120);

/// MirrorMaker's settings for copying from the first cluster to the second.
fn mirroring(from: &Broker, to: &Broker) -> String {
    let clusters = format!(
        "clusters=a,b\na.bootstrap.servers={}\nb.bootstrap.servers={}\nlisteners=http://127.0.0.1:{}\n",
        from.bootstrap(),
        to.bootstrap(),
        free_port()
    );
    let settings = [
        "a->b.enabled=true",
        "a->b.topics=orders",
        "b.exactly.once.source.support=enabled",
        "dedicated.mode.enable.internal.rest=true",
        "sync.group.offsets.enabled=true",
        // Run the periodic tasks every second, instead of every minute or every ten minutes.
        "refresh.topics.interval.seconds=1",
        "refresh.groups.interval.seconds=1",
        "emit.checkpoints.interval.seconds=1",
        "sync.group.offsets.interval.seconds=1",
        "offset.lag.max=0",
        "session.timeout.ms=6000",
        "heartbeat.interval.ms=1000",
        "scheduled.rebalance.max.delay.ms=0",
        // There is only one broker on either side.
        "replication.factor=1",
        "checkpoints.topic.replication.factor=1",
        "heartbeats.topic.replication.factor=1",
        "offset-syncs.topic.replication.factor=1",
        "config.storage.replication.factor=1",
        "offset.storage.replication.factor=1",
        "status.storage.replication.factor=1",
    ];
    clusters + &settings.join("\n")
}

#[test]
#[ignore = "soak tier"]
fn mirror_maker_copies_each_record_once_and_groups_continue_in_the_target_cluster() {
    let [from, to] = ["a", "b"].map(|_| Broker::start().expect("a broker"));
    let source = &from.bootstrap();
    let target = &to.bootstrap();
    let connect = Connect::new().expect("Connect");
    let dir = tempfile::tempdir().expect("a directory");
    let settings = dir.path().join("mirror.properties");
    std::fs::write(&settings, mirroring(&from, &to)).expect("write the settings");
    let create = "topic create orders -p 3 -c max.message.bytes=123456";
    run_sapwood(source, create).expect("a topic");
    write_numbers(source, "orders", 0..RECORDS).expect("records");
    run_sapwood(source, "topic consume orders -g readers -e -q")
        .expect("a group reads the records");
    let mut mirror = connect.mirror("mirror", &settings).expect("MirrorMaker");
    let await_records = |count: usize| {
        let has_records = || {
            let topics = run_sapwood(target, "topic list").expect("topics");
            let count_of = |topic| committed_numbers(target, topic).expect("numbers").len();
            (topics.contains("a.orders") && count_of("a.orders") >= count).then_some(())
        };
        wait::until("records in the other cluster", LIMIT, has_records).expect("in time");
    };
    await_records(RECORDS);
    // MirrorMaker cannot translate most offsets of records that were copied before it was last
    // started.
    let group = || {
        let lag = run_sapwood(target, "group lag -t --no-headers").expect("the groups");
        (lag.split_whitespace().nth(2) == Some("3")).then_some(())
    };
    wait::until("the group in the other cluster", LIMIT, group).expect("in time");
    mirror.kill();
    write_numbers(source, "orders", RECORDS..2 * RECORDS).expect("more records");
    mirror = connect.mirror("mirror", &settings).expect("MirrorMaker");
    await_records(RECORDS + 1);
    mirror.kill();
    mirror = connect.mirror("mirror", &settings).expect("MirrorMaker");
    await_records(2 * RECORDS);
    has_each_number_once(target, "a.orders", 2 * RECORDS).expect("exactly once");
    let config = run_sapwood(target, "topic config list a.orders").expect("the topic's settings");
    assert!(config.contains("123456"), "{config}");
    mirror.stop(LIMIT).expect("a clean shutdown");
    let read = "topic consume a.orders -g readers -e -q --read-committed";
    let rest = run_sapwood(target, read).expect("the group continues");
    let rest: BTreeSet<usize> = rest.lines().map(|line| line.parse().expect("a number")).collect();
    let is_read = |number| rest.contains(&number);
    assert!((RECORDS..2 * RECORDS).all(is_read), "the group skips records");
}
