//! The budgets of topics, and the quotas of tenants.

use std::time::{Duration, SystemTime};

use client::producer::Record;
use protocol::ids::TimestampMs;
use sapwood_tests::process::wait;
use sapwood_tests::test_client::partition;

use super::{LIMIT, Pipeline, assert_has, name};

/// A boot with a wrong clock, a copy or a restore gives files other times. Before, that made fresh
/// records expire.
#[tokio::test]
async fn the_time_of_a_file_makes_no_record_expire() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create fresh old");
    pipeline.write("fresh", 1, 1).await;
    let old =
        Record::new(name("old"), "x").timestamp(TimestampMs(wait::wall_ms() - 3 * 86_400_000));
    pipeline.client().write([old]).await.expect("a record");
    pipeline.0.stop().expect("it stops");
    let path = pipeline.0.properties().log_dir().join("fresh-0/00000000000000000000.log");
    let long_ago = Duration::from_millis(wait::wall_ms().unsigned_abs() - 8 * 86_400_000);
    let segment = std::fs::File::open(path).expect("a segment");
    segment.set_modified(SystemTime::UNIX_EPOCH + long_ago).expect("it is backdated");
    pipeline.0.restart().expect("it starts again");
    for topic in ["fresh", "old"] {
        pipeline.run(&format!("topic alter {topic} -c retention.ms=2d -y"));
    }
    pipeline.await_empty("old");
    assert_eq!(pipeline.run("topic consume fresh -e"), "x\n");
}

#[tokio::test]
async fn no_limit_by_size_deletes_records_that_are_younger_than_the_minimum() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create budget -c retention.topic.bytes=1MB -c retention.min.ms=6h");
    pipeline.run("topic create size -c segment.bytes=1MiB -c retention.min.ms=6h");
    pipeline.run("topic create witness -c retention.topic.bytes=1MB");
    for topic in ["budget", "size", "witness"] {
        pipeline.write(topic, 40, 100_000).await;
    }
    pipeline.run("topic alter size -c retention.bytes=1MB -y");
    let first = |topic| pipeline.run(&format!("topic consume {topic} -n 1 -f %o"));
    wait::until_slowly("the budget", LIMIT, || (first("witness") != "0").then_some(()))
        .expect("it applies");
    assert_eq!([first("budget"), first("size")], ["0", "0"]);
    assert_has(&pipeline.0.child().output(), r#""limit":"retention.topic.bytes""#);
}

#[tokio::test]
async fn the_defaults_for_early_deletion_spare_a_topic_with_its_own_retention() {
    let pipeline = Pipeline::start_with(|it| _ = it.set("log.retention.min.ms", "7654321"));
    for (topic, setting, is_inherited) in [
        ("plain", "segment.ms=1h", true),
        ("forever", "retention.ms=-1", false),
        ("protected", "deletion.protection=true", false),
    ] {
        pipeline.run(&format!("topic create {topic} -c {setting}"));
        let listed = pipeline.run(&format!("topic config list {topic}"));
        assert_eq!(listed.contains("7654321"), is_inherited, "{listed}");
    }
}

#[tokio::test]
async fn a_topic_shrinks_to_its_budget() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c retention.topic.bytes=5MB");
    pipeline.write("logs", 100, 100_000).await;
    let client = pipeline.client();
    let topic_partition = partition(&name("logs"), 0);
    wait::until_slowly("the budget", LIMIT, || {
        (pipeline.run("topic consume logs -n 1 -f %o") != "0").then_some(())
    })
    .expect("it applies");
    let (start, end) = client.offset_bounds(&topic_partition).await.expect("the offset bounds");
    assert!((50..=61).contains(&(end - start)), "{start}..{end}");
}

#[tokio::test]
async fn a_tenant_cannot_escape_its_quotas_by_creating_topics() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create team-a.logs team-b.logs");
    pipeline.write("team-a.logs", 3, 500_000).await;
    // An earlier quota would refuse the third record whenever the broker had measured the others.
    pipeline.run("quota set --topic team-a.* --storage 1MB --partitions 3");
    pipeline.await_row("quota list --usage", |row| {
        row["quota"] == "storage_bytes" && row["used_percent"].as_i64() > Some(100)
    });
    pipeline.run("topic create team-a.more -p 2 -c cleanup.policy=compact");
    assert_has(&pipeline.fail("topic create team-a.third"), "allows 3 partitions");
    assert_has(&pipeline.fail("topic alter team-a.logs -p 2"), "allows 3 partitions");

    assert_has(
        &pipeline.produce("team-a.more --key k --timeout 1s", b"x\n").err,
        "\"team-a.*\" has reached its quota storage_bytes",
    );
    assert_eq!(
        pipeline.produce("team-a.more --key k -Z", b"\n").code,
        Some(0),
        "a tombstone frees space"
    );
    let large = [vec![b'k'; 900_000], b"\t\n".to_vec()].concat();
    let is_refused = || {
        (pipeline.produce(r"team-a.more -f %k\t%v\n -Z --timeout 1s", &large).code != Some(0))
            .then_some(())
    };
    wait::until_slowly("a limit for tombstones", Duration::from_secs(20), is_refused)
        .expect("there is one");
    pipeline.write("team-b.logs", 3, 500_000).await;
    assert_eq!(pipeline.run("topic consume team-a.logs -e -f %o"), "012");

    let producer = pipeline
        .client()
        .producer(client::producer::ProducerOptions::default())
        .expect("a producer");
    let waiting =
        producer.send(Record::new(name("team-a.logs"), "late")).await.expect("it is queued");
    pipeline.run("quota set --topic team-a.* --storage 1GB");
    waiting.await.expect("the retry succeeds");
    assert_has(&pipeline.run("cluster export"), "storage_bytes");
}

/// Before, deleted segments stayed for `file.delete.delay.ms`, and a segment of one record kept
/// megabytes preallocated.
#[tokio::test]
async fn spare_space_is_freed_when_it_exceeds_the_storage_quota() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c file.delete.delay.ms=10000000000");
    pipeline.write("logs", 8, 500_000).await;
    pipeline.run("topic alter logs -c retention.ms=1 -y");
    pipeline.await_empty("logs");
    pipeline.run("topic alter logs -c retention.ms=1d");
    pipeline.write("logs", 1, 1).await;
    pipeline.run("quota set --topic logs --storage 50KB");
    let subdir = pipeline.0.properties().log_dir().join("logs-0");
    let is_freed = || {
        let files = std::fs::read_dir(&subdir).expect("the partition").flatten();
        let bytes: u64 = files.flat_map(|file| file.metadata()).map(|file| file.len()).sum();
        (bytes < 50_000).then_some(())
    };
    wait::until_slowly("the space", LIMIT, is_freed).expect("it is freed");
    assert_eq!(pipeline.run("topic consume logs -e"), "x\n");
}

/// Before, only the batches counted, so tiny segments used a hundred times the quota.
#[tokio::test]
async fn the_files_of_each_segment_count_against_the_storage_quota() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c segment.ms=1");
    for _ in 0..8 {
        assert_eq!(pipeline.produce("logs", b"x\n").code, Some(0));
    }
    pipeline.run("quota set --topic logs --storage 20KB");
    pipeline.await_row("quota list --usage", |row| {
        row["quota"] == "storage_bytes" && row["used_percent"].as_i64() > Some(100)
    });
}

/// Before, the throttled topic paused the whole connection, for 11 seconds after each fetch.
#[tokio::test]
async fn a_fetch_omits_a_throttled_topic_and_serves_the_others() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create slow fast");
    pipeline.run("quota set --topic slow --fetch 100");
    pipeline.write("slow", 20, 200_000).await;
    pipeline.write("fast", 40, 200_000).await;
    let read =
        pipeline.run("topic consume slow fast -n 41 -f %t\\n -X max.partition.fetch.bytes=100000");
    let slow = read.lines().filter(|topic| *topic == "slow").count();
    assert!(slow <= 5, "the quota lets only the first batch pass, but {slow} records did");
    let usage = pipeline.await_row("quota list --usage", |row| row["entity"] == "topic slow");
    assert!(usage["throttled_ms"].as_i64() > Some(0), "{usage}");
}

/// Regression: the broker waited for the end of the pause, or for `shutdown.timeout.ms`.
#[tokio::test]
async fn a_throttled_producer_does_not_hold_up_a_stop() {
    let mut pipeline = Pipeline::start_with(|it| _ = it.set("shutdown.timeout.ms", "3600000"));
    pipeline.run("topic create slow");
    pipeline.run("quota set --topic slow --produce 1kB");
    pipeline.write("slow", 1, 900_000).await;
    assert!(pipeline.0.stop().expect("it stops").success());
}
