//! The load tester against Apache Kafka.

use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{run_sapwood, wait};
use std::time::Duration;

#[test]
fn kafka_gets_an_assessment_and_keeps_no_topic_of_the_test() {
    let kafka = ApacheKafka::start_with(|_| ()).expect("Apache Kafka");
    let bootstrap = kafka.properties().address().to_string();
    let screen = run_sapwood(&bootstrap, "bench -d 2s --max 2k --p99 1m --space 64MiB");
    let screen = screen.expect("the test passes");
    assert!(screen.contains("and every record arrived"), "{screen}");
    let is_empty = || run_sapwood(&bootstrap, "topic list -o name").ok().filter(String::is_empty);
    wait::until_slowly("the topics to be gone", Duration::from_secs(60), is_empty)
        .expect("they are removed");
}
