//! The warning of `doctor` about a disk that fills up.

use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::peers::FakeClock;
use sapwood_tests::process::loop_fs::LoopFs;
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_warns_of_sustained_growth_that_fills_the_disk_but_not_of_a_burst() {
    let disk = LoopFs::mount(256).expect("a disk");
    let clock = FakeClock::new().expect("a clock");
    let broker = Sapwood::start_in(clock.environment(), |properties| {
        properties.use_disk(&disk.path());
        properties.set("log.retention.check.interval.ms", "10");
    })
    .expect("a broker");
    let at = broker.address().to_string();
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    let mut seconds = 0;
    let mut ten_minutes = async |megabytes: usize| {
        let records = (0..10 * megabytes).map(|_| Record::new(topic.clone(), vec![7; 100_000]));
        client.write(records).await.expect("the records are acknowledged");
        seconds += 600;
        clock.set(seconds).expect("the clock is set");
        doctor(&at).into_iter().find(|row| row.starts_with("log dir")).expect("a row")
    };
    for megabytes in [0, 0, 8, 0, 0, 0] {
        let row = ten_minutes(megabytes).await;
        assert!(row.contains("| ok |"), "{row}");
    }
    // 2 MB in ten minutes are 288 MB a day.
    let is_warned = async || {
        let row = ten_minutes(2).await;
        row.contains("| warning |") && row.contains("the disk will be full within")
    };
    wait::until_async("the warning", LIMIT, is_warned).await.expect("doctor warns");
    let is_over = async || ten_minutes(0).await.contains("| ok |");
    wait::until_async("the end of the warning", LIMIT, is_over).await.expect("the growth ends");
}
