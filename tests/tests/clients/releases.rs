//! Many releases of each client library. A sample is not enough: Java 3.3 to 3.7 once failed at
//! ApiVersions, while 2.8 and 3.9 worked.

use sapwood_tests::peers::Step::{Consume, Create, Produce, Scram, Stream, Transaction};
use sapwood_tests::peers::{Program, Releases, Step};

fn check(
    name: &'static str,
    program: Program,
    versions: &'static str,
    steps: &'static [(Step, &'static str)],
) {
    Releases { name, program, versions, steps }.check().unwrap_or_else(|error| panic!("{error:#}"));
}

#[test]
#[ignore = "slow: installs many releases"]
fn every_minor_release_of_the_java_client_works() {
    let versions = "0.8.2.2 0.9.0.1 0.10.0.1 0.10.1.1 0.10.2.2 0.11.0.3 1.0.2 1.1.1 \
        2.0.1 2.1.1 2.2.2 2.3.1 2.4.1 2.5.1 2.6.3 2.7.2 2.8.2 \
        3.0.2 3.1.2 3.2.3 3.3.2 3.4.1 3.5.2 3.6.2 3.7.2 3.8.1 3.9.2 \
        4.0.2 4.1.2 4.2.2 4.3.2 4.4.0";
    let steps = &[
        (Create, "0.11"),
        (Produce, "0"),
        (Consume, "0.9"),
        (Transaction, "0.11"),
        (Scram, "0.10.2"),
    ];
    check("java", Program::Java, versions, steps);
}

#[test]
#[ignore = "slow: installs many releases"]
fn a_release_of_librdkafka_from_each_year_works() {
    let versions = "0.11.6 1.3.0 1.5.0 1.7.0 1.9.2 2.3.0 2.6.1 2.12.2 2.17.0";
    let steps =
        &[(Create, "0"), (Produce, "0"), (Consume, "0"), (Transaction, "1.4"), (Scram, "0")];
    check("librdkafka", Program::Python("confluent-kafka"), versions, steps);
}

#[test]
#[ignore = "slow: installs many releases"]
fn a_release_of_kafka_python_from_each_year_works() {
    let versions = "1.3.1 1.3.5 1.4.3 1.4.7 2.0.2 2.2.15 3.0.13";
    let steps =
        &[(Create, "1.4.5"), (Produce, "0"), (Consume, "0"), (Transaction, "2.2"), (Scram, "2.0")];
    check("kafka-python", Program::Python("kafka-python"), versions, steps);
}

#[test]
#[ignore = "slow: installs many releases"]
fn a_release_of_kafkajs_from_each_year_works() {
    let versions = "1.4.6 1.11.0 1.15.0 2.2.3 2.2.4";
    let steps =
        &[(Create, "0"), (Produce, "0"), (Consume, "0"), (Transaction, "1.5"), (Scram, "0")];
    check("kafkajs", Program::KafkaJs, versions, steps);
}

#[test]
#[ignore = "slow: builds many releases"]
fn a_release_of_sarama_from_each_year_works() {
    let versions = "1.19.0 1.23.1 1.27.2 1.29.1 1.37.2 1.42.1 1.43.3 1.46.3 1.62.0";
    let steps =
        &[(Create, "0"), (Produce, "0"), (Consume, "0"), (Transaction, "1.37"), (Scram, "1.22")];
    check("sarama", Program::Go("github.com/IBM/sarama"), versions, steps);
}

#[test]
#[ignore = "slow: builds many releases"]
fn a_release_of_franz_go_from_each_year_works() {
    let versions = "1.0.0 1.7.0 1.15.3 1.18.0 1.20.5 1.22.4";
    // Earlier releases omit the broker's nonce from their last SCRAM message.
    let steps =
        &[(Create, "0"), (Produce, "0"), (Consume, "0"), (Transaction, "0"), (Scram, "1.2.5")];
    check("franz-go", Program::Go("github.com/twmb/franz-go"), versions, steps);
}

#[test]
#[ignore = "slow: builds many releases"]
fn a_release_of_kafka_go_from_each_year_works() {
    let versions = "0.2.0 0.3.4 0.4.8 0.4.25 0.4.38 0.4.47 0.4.49 0.4.51";
    let steps = &[(Create, "0"), (Produce, "0"), (Consume, "0"), (Scram, "0.3")];
    check("kafka-go", Program::Go("github.com/segmentio/kafka-go"), versions, steps);
}

#[test]
#[ignore = "slow: installs Spark"]
fn spark_writes_and_reads_with_structured_streaming() {
    check("spark", Program::Spark, "3.5.10 4.3.0", &[(Produce, "0"), (Stream, "0")]);
}
