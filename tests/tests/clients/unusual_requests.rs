//! Compares the meaning of unusual requests with Apache Kafka. The cases and the accepted
//! differences are in `tests/peers/unusual_requests`.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use sapwood_tests::peers::apache::{self, ApacheKafka};
use sapwood_tests::process::{Properties, Sapwood, run_checked, workspace};

const LIMIT: Duration = Duration::from_secs(600);

fn configure(properties: &mut Properties) {
    properties
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS")
        .set("auto.create.topics.enable", "false")
        .set("group.initial.rebalance.delay.ms", "0")
        .set("offsets.topic.num.partitions", "1")
        .set("transaction.state.log.num.partitions", "1")
        .set("share.coordinator.state.topic.num.partitions", "1")
        .set("share.coordinator.state.topic.replication.factor", "1")
        .set("share.coordinator.state.topic.min.isr", "1");
}

#[test]
fn unusual_requests_mean_the_same_as_in_kafka_except_for_the_listed_differences() -> Result<()> {
    let kafka = ApacheKafka::start_with(configure)?;
    let sapwood = Sapwood::start_with(configure)?;
    let mut python = Command::new("python3");
    python
        .arg("-B")
        .arg(workspace().join("tests/peers/unusual_requests/compare.py"))
        .arg(apache::jars()?.join(format!("kafka-clients-{}.jar", apache::VERSION)))
        .arg(kafka.properties().address().to_string())
        .arg(sapwood.address().to_string());
    run_checked("the comparison", &mut python, LIMIT).map(drop)
}
