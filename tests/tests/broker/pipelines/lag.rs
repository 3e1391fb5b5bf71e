//! The lag of groups as a time.

use client::offsets::CommittedOffset;
use client::producer::Record;
use protocol::ids::{Offset, TimestampMs};
use sapwood_tests::process::{free_port, http, wait};
use sapwood_tests::test_client::partition;

use super::{Pipeline, assert_has, name};

const HOUR_MS: i64 = 3_600_000;

#[tokio::test]
async fn a_group_sees_the_age_of_its_backlog_its_expiry_and_the_records_that_it_has_lost() {
    let http = format!("127.0.0.1:{}", free_port());
    let pipeline = Pipeline::start_with(|properties| _ = properties.set("http.listener", &http));
    pipeline.run("topic create logs -c retention.ms=10h");
    let client = pipeline.client();
    for hours in [6, 5, 4, 3] {
        client
            .write([Record::new(name("logs"), "x")
                .timestamp(TimestampMs(wait::wall_ms() - hours * HOUR_MS))])
            .await
            .expect("a record");
    }
    let commit = async |group, offset| {
        let offsets = [(partition(&name("logs"), 0), CommittedOffset::at(Offset(offset)))].into();
        client.admin().commit_offsets(group, &offsets).await.expect("a commit");
    };
    commit("indexers", 1).await;
    let row = pipeline.await_row("group lag indexers", |row| !row["trend"].is_null());
    let hours = |field: &str| row[field].as_f64().map(|ms| (ms / HOUR_MS as f64).round());
    assert_eq!(
        (hours("oldest_unread_ms"), hours("expires_ms"), &row["deleted_unread"]),
        (Some(5.0), Some(7.0), &0.into()),
        "{row}"
    );
    assert_has(&pipeline.fail("group lag indexers --max-age 1h"), "has not read a record");

    pipeline.run("topic trim logs --offset 3 -y");
    pipeline.await_row("group lag indexers -t", |row| row["deleted_unread"] == 2);
    let page = |path| http::get(http.parse().expect("an address"), path).expect("a page").body;
    assert_has(
        &page("/metrics"),
        "sapwood_group_deleted_unread_records_total{group=\"indexers\",topic=\"logs\"} 2",
    );
    assert_has(
        &page("/events"),
        "Group &quot;indexers&quot; has lost 2 unread records of &quot;logs&quot;.",
    );

    // Many clients do not commit past the marker of a transaction.
    let producer =
        client.leave_open("t", Record::new(name("logs"), "y")).await.expect("a transaction");
    producer.commit_transaction().await.expect("it is committed");
    commit("indexers", 5).await;
    pipeline.await_row("group lag indexers", |row| row["trend"] == "caught up" && row["lag"] == 1);
    pipeline.run("group lag indexers --max-age 1s");

    // A consumer of committed records gets nothing that it could commit.
    let producer =
        client.leave_open("t", Record::new(name("logs"), "z")).await.expect("a transaction");
    producer.abort_transaction().await.expect("it is aborted");
    pipeline.await_row("group lag indexers", |row| row["trend"] == "caught up" && row["lag"] == 3);
}

#[tokio::test]
async fn a_size_limit_expires_no_record_before_its_segment_is_rolled() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs -c retention.ms=-1 -c retention.bytes=1000");
    let client = pipeline.client();
    let offsets = [(partition(&name("logs"), 0), CommittedOffset::at(Offset(0)))].into();
    client.admin().commit_offsets("indexers", &offsets).await.expect("a commit");
    pipeline.write("logs", 40, 1_000).await;

    // At this rate, the limit is full within seconds, but the segment of 1 GiB only after hours.
    let row = pipeline.await_row("group lag indexers", |row| !row["expires_ms"].is_null());
    assert!(row["expires_ms"].as_i64().is_some_and(|ms| ms > 60_000), "{row}");
}
