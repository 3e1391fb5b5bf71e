//! Flink's sink with `DeliveryGuarantee.EXACTLY_ONCE`: the job fails, brokers are killed, and each record is written exactly once.

use std::time::Duration;

use sapwood_tests::peers::flink_job;
use sapwood_tests::process::{
    Cluster, committed_numbers, has_each_number_once, run_sapwood, wait, write_numbers,
};

const RECORDS: usize = 6_000;
const FAILURES: usize = 3;
const LIMIT: Duration = Duration::from_secs(180);

#[test]
#[ignore = "soak tier"]
fn a_flink_job_that_fails_writes_each_record_once() {
    writes_each_once("INCREMENTING");
}

/// After a failure, the sink asks the broker which of its transactions are open, and reuses their transactional ids.
#[test]
#[ignore = "soak tier"]
fn a_flink_job_that_reuses_transactional_ids_writes_each_record_once() {
    writes_each_once("POOLING");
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
    for (share, broker) in (1..).zip(&mut cluster.brokers) {
        let some = || {
            let written = committed_numbers(bootstrap, "to").expect("numbers").len();
            (written > share * RECORDS / 5).then_some(())
        };
        wait::until("some records to be committed", LIMIT, some).expect("records are committed");
        broker.kill();
        broker.restart().expect("the broker restarts");
    }
    let status = job.wait(LIMIT).expect("the job ends");
    assert!(status.success(), "{}", job.output_tail());
    has_each_number_once(bootstrap, "to", RECORDS).expect("exactly once");
}
