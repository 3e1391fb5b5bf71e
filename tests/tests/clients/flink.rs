//! Flink's sink writes each record exactly once, although the job fails and brokers are killed.
//! Flink SQL uses the schema registry.

use std::time::Duration;

use sapwood_tests::peers::{flink_job, flink_sql};
use sapwood_tests::process::{
    Cluster, Sapwood, committed_numbers, free_port, has_each_number_once, run_sapwood, wait,
    write_numbers,
};
use serde_json::{Value, json};

const RECORDS: usize = 6_000;
const FAILURES: usize = 3;
const LIMIT: Duration = Duration::from_secs(180);

#[test]
#[ignore = "soak tier"]
fn a_flink_job_that_fails_writes_each_record_once() {
    writes_each_once("INCREMENTING");
}

/// After a failure, the sink asks the broker which of its transactions are open, and reuses their
/// transactional ids.
#[test]
#[ignore = "soak tier"]
fn a_flink_job_that_reuses_transactional_ids_writes_each_record_once() {
    writes_each_once("POOLING");
}

#[test]
#[ignore = "soak tier"]
fn flink_sql_and_consume_read_a_table_in_the_format_avro_confluent() {
    let registry = format!("127.0.0.1:{}", free_port());
    let broker = Sapwood::start_with(|properties| {
        properties.set("schema.registry.enable", "true").set("schema.registry.listener", &registry);
    });
    let broker = broker.expect("a broker");
    let bootstrap = &broker.address().to_string();
    run_sapwood(bootstrap, "topic create orders -p 1").expect("a topic");
    let create = format!(
        "CREATE TABLE orders (id BIGINT NOT NULL, city STRING, price DECIMAL(6, 2), tags ARRAY<STRING>) WITH (
            'connector' = 'kafka', 'topic' = 'orders', 'properties.bootstrap.servers' = '{bootstrap}',
            'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset',
            'format' = 'avro-confluent', 'avro-confluent.url' = 'http://{registry}')"
    );
    let insert = "INSERT INTO orders VALUES
        (7, 'Oslo', 12.75, ARRAY['new', 'gift']), (8, CAST(NULL AS STRING), -0.25, ARRAY['old'])";

    let rows = flink_sql(&[&create, insert, "SELECT * FROM orders"]).expect("Flink SQL");
    assert_eq!(rows, "+I[7, Oslo, 12.75, [new, gift]]\n+I[8, null, -0.25, [old]]\n");
    let output = run_sapwood(bootstrap, "topic consume orders -o start -e").expect("records");
    let orders: Vec<Value> = output.lines().map(|it| serde_json::from_str(it).expect(it)).collect();
    let expected = [
        json!({"id": 7, "city": "Oslo", "price": "12.75", "tags": ["new", "gift"]}),
        json!({"id": 8, "city": null, "price": "-0.25", "tags": ["old"]}),
    ];
    assert_eq!(orders, expected);
}

fn writes_each_once(naming: &str) {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let bootstrap = &cluster.bootstrap();
    for topic in ["from", "to"] {
        run_sapwood(bootstrap, &format!("topic create {topic} -p 3")).expect("a topic");
    }
    write_numbers(bootstrap, "from", 0..RECORDS).expect("records");
    let dir = tempfile::tempdir().expect("a directory");
    let mut job = flink_job(bootstrap, dir.path(), RECORDS, FAILURES, naming).expect("Flink");
    for (fifths, broker) in (1..).zip(&mut cluster.brokers) {
        let some = || {
            let written = committed_numbers(bootstrap, "to").expect("numbers").len();
            (written > fifths * RECORDS / 5).then_some(())
        };
        wait::until("some records to be committed", LIMIT, some).expect("records are committed");
        broker.kill();
        broker.restart().expect("the broker restarts");
    }
    let status = job.wait(LIMIT).expect("the job ends");
    assert!(status.success(), "{}", job.output_tail());
    has_each_number_once(bootstrap, "to", RECORDS).expect("exactly once");
}
