//! The tasks of a log pipeline's operator, done through the command line.

mod alerts;
mod clients;
mod compression;
mod health_report;
mod indexer;
mod lag;
mod limits;
mod prices;
mod trim;
mod undelete;

use client::producer::Record;
use protocol::ids::TimestampMs;
use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::fixtures::pipeline::{LIMIT, Pipeline, assert_has, name};
use sapwood_tests::process::wait;

#[tokio::test]
async fn settings_take_units_and_many_topics_change_at_once() {
    let pipeline = Pipeline::start();
    let names: Vec<_> = (0..600).map(|number| format!("logs-{number}")).collect();
    pipeline.run(&format!("topic create {} -c retention.ms=3d", names.join(" ")));
    assert_has(&pipeline.run("topic config list logs-7"), "259200000");
    let changed =
        pipeline.run("topic alter -r logs-.* -c retention.topic.bytes=10GB -c segment.ms=90min");
    assert_eq!(
        changed
            .lines()
            .filter(|line| line.starts_with("set retention.topic.bytes=10000000000 on"))
            .count(),
        600
    );
    assert_has(&pipeline.run("topic config list logs-599"), "5400000");
    assert_has(&pipeline.fail("topic alter logs-1 -c retention.ms=3GB"), "3GB");
}

#[tokio::test]
async fn produce_reads_what_consume_prints_as_json() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create from to");
    let header =
        client::producer::Header { key: "trace".into(), value: Some(vec![0xff, 0].into()) };
    let binary =
        Record { headers: vec![header], ..Record::new(name("from"), vec![0xfe, b'\n']).key("") };
    pipeline.client().write([binary, Record::tombstone(name("from"))]).await.expect("records");
    let printed = pipeline.run("topic consume from -e -J");
    assert_eq!(pipeline.produce("to -J", printed.as_bytes()).code, Some(0));
    assert_eq!(pipeline.run("topic consume to -e -J"), printed.replace("\"from\"", "\"to\""));
    assert_has(&pipeline.produce("to -J", b"{\"message\":1}\n").err, "the field \"value\"");
}

#[tokio::test]
async fn a_group_that_reads_up_to_a_time_keeps_the_later_records() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let two_hours_ago = TimestampMs(wait::wall_ms() - 7_200_000);
    let old = Record::new(name("logs"), "old").timestamp(two_hours_ago);
    pipeline.client().write([old, Record::new(name("logs"), "new")]).await.expect("records");
    assert_has(&pipeline.fail("topic consume logs -g g --to -1h"), "-o :@TIME");
    assert_eq!(pipeline.run("topic consume logs -g g -o :@-1h"), "old\n");
    assert_eq!(pipeline.run("topic consume logs -g g -e"), "new\n");
}

#[tokio::test]
async fn the_list_of_topics_has_sizes_and_rates_for_users_who_may_describe_the_cluster() {
    let mut address = String::new();
    let pipeline = Pipeline::start_with(|properties| address = enable_acls(properties));
    pipeline.run("topic create idle logs -p 2");
    pipeline.write("logs", 10, 10_000).await;
    let rows = pipeline.rows("topic list");
    assert_eq!([&rows[0]["size_bytes"], &rows[0]["in_bytes_s"]], [0, 0]);
    assert_eq!(rows[1]["size_bytes"], pipeline.rows("topic usage logs")[0]["size_bytes"]);
    assert!(rows[1]["in_bytes_s"].as_i64() > Some(0), "{rows:?}");
    assert_eq!(rows[1]["out_bytes_s"], 0);

    pipeline.run("user create ada --password hers");
    pipeline.run("acl create --allow ada --operation describe --topic logs");
    let output = with(&login(&address, "PLAIN", "ada", "hers"), &["topic", "list", "--no-headers"]);
    assert_eq!((output.code, &*output.out, &*output.err), (Some(0), "logs  2  1  -  -  -\n", ""));
}
