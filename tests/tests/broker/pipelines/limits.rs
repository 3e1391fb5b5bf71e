//! The budgets of topics, and the quotas of tenants.

use std::time::{Duration, SystemTime};

use client::producer::Record;
use protocol::ids::TimestampMs;
use sapwood_tests::process::wait;
use sapwood_tests::test_client::partition;

use super::{LIMIT, Pipeline, assert_has, name};

#[tokio::test]
async fn a_segment_with_a_timestamp_in_2099_expires_by_its_write_time() {
    let mut pipeline = Pipeline::start();
    pipeline
        .run("topic create old recent restored -c message.timestamp.after.max.ms=9000000000000");
    for topic in ["old", "recent", "restored"] {
        pipeline
            .client()
            .write([Record::new(name(topic), "x").timestamp(TimestampMs(4_070_908_800_000))])
            .await
            .expect("a record");
    }
    pipeline.0.stop().expect("it stops");
    // A backup tool has reset the time of the last one.
    for (topic, ms) in [("old", wait::wall_ms().unsigned_abs() - 3 * 86_400_000), ("restored", 1)] {
        let path =
            pipeline.0.properties().log_dir().join(format!("{topic}-0/00000000000000000000.log"));
        let segment = std::fs::File::open(path).expect("a segment");
        segment
            .set_modified(SystemTime::UNIX_EPOCH + Duration::from_millis(ms))
            .expect("it is backdated");
    }
    pipeline.0.restart().expect("it starts again");
    pipeline.run(
        "topic alter restored recent old --unset message.timestamp.after.max.ms -c retention.ms=2d",
    );
    wait::until_slowly("retention", LIMIT, || {
        pipeline.run("topic consume old -e").is_empty().then_some(())
    })
    .expect("it expires");
    assert_eq!(pipeline.run("topic consume recent restored -e"), "x\nx\n");
}

#[tokio::test]
async fn a_topic_shrinks_to_its_budget() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c retention.topic.bytes=5MB");
    pipeline.write("logs", 100, 100_000).await;
    let (client, of) = (pipeline.client(), partition(&name("logs"), 0));
    wait::until_slowly("the budget", LIMIT, || {
        (pipeline.run("topic consume logs -n 1 -f %o") != "0").then_some(())
    })
    .expect("it applies");
    let (start, end) = client.extent(&of).await.expect("the extent");
    assert!((50..=61).contains(&(end - start)), "{start}..{end}");
}

#[tokio::test]
async fn a_tenant_cannot_escape_its_quotas_by_creating_topics() {
    let pipeline = Pipeline::start();
    pipeline.run("quota set --topic team-a.* --storage 1MB --partitions 3");
    pipeline.run("topic create team-a.logs team-b.logs");
    pipeline.write("team-a.logs", 3, 500_000).await;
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

/// Before, the throttled topic paused the whole connection, for 11 seconds after each fetch.
#[tokio::test]
async fn a_fetch_leaves_out_a_throttled_topic_and_serves_the_others() {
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
