//! Copying from Apache Kafka: the copy follows every change at the source, and survives unclean
//! elections on both sides.

use sapwood_tests::peers::{KafkaCluster, Library};
use sapwood_tests::process::{Cluster, run_sapwood, wait, write_numbers};

use super::migration::{LIMIT, Migration, TOPIC, await_leader, await_output, json, output};
use super::services::Services;

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn the_copy_of_kafka_2_8_survives_unclean_elections() {
    survive_unclean_elections("2.8.2");
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn the_copy_of_kafka_4_3_survives_unclean_elections() {
    survive_unclean_elections("4.3.1");
}

fn survive_unclean_elections(release: &str) {
    let kafka = KafkaCluster::start_with(release, 2, |properties| {
        properties
            .set("unclean.leader.election.enable", "true")
            .set("unclean.leader.election.interval.ms", "1000");
    });
    let sapwood = Cluster::with_controllers(2).expect("Sapwood");
    let mut migration = Migration::between(kafka.expect("Apache Kafka"), sapwood);
    migration.link(&format!("--source {}", migration.source));
    write_numbers(&migration.source, TOPIC, 0..30).expect("records on both replicas");
    migration.kafka.kill(2);
    await_leader(&migration.source, 1);
    write_numbers(&migration.source, TOPIC, 100..190).expect("records on one replica");
    assert_eq!(migration.await_same_records().len(), 120);
    migration.kafka.kill(1);
    migration.kafka.restart(2).expect("a restart of Kafka");
    let is_elected = || (await_leader(&migration.source, 1) == 2).then_some(());
    wait::until_slowly("the unclean election", LIMIT, is_elected).expect("in time");
    write_numbers(&migration.source, TOPIC, 200..230).expect("records at the same offsets");
    assert_eq!(migration.await_same_records().len(), 60);
    await_output(&migration.target, "link describe kafka", "truncated");

    // A leader here that lacks records copies them again.
    migration.sapwood.brokers[1].kill();
    await_leader(&migration.target, 1);
    write_numbers(&migration.source, TOPIC, 300..330).expect("records for one copy");
    assert_eq!(migration.await_same_records().len(), 90);
    migration.sapwood.brokers[0].kill();
    migration.sapwood.brokers[1].restart().expect("a restart of Sapwood");
    await_output(&migration.target, &format!("topic elect {TOPIC} --unclean --yes"), "");
    assert_eq!(migration.await_same_records().len(), 90);
    migration.sapwood.brokers[0].restart().expect("a restart of Sapwood");
    await_leader(&migration.target, 2);
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn the_copy_follows_the_source_and_stopped_clients_continue_after_the_switch() {
    let migration = Migration::start("4.3.1", 1);
    follow_settings(&migration);
    keep_a_recreated_topic(&migration);
    let mut services = Services::start(&[Library::Python], &migration.source);
    let refused = output(&migration.target, "link switch kafka");
    assert_eq!(refused.code, Some(1), "{refused:#?}");
    // The checks name the producer, and the client id of the member.
    assert!(refused.out.contains("producer id") && refused.out.contains("rdkafka"), "{refused:#?}");
    services.await_progress();
    services.stop();
    migration.switch("switch");
    migration.await_same_records();
    services.add(Library::Python, &migration.target);
    services.await_progress();
    services.await_no_gap();
    services.stop();
    services.assert_no_duplicate_read();
}

fn follow_settings(migration: &Migration) {
    let target = &migration.target;
    write_numbers(&migration.source, TOPIC, 0..30).expect("records");
    migration.on_source(&format!("topic alter {TOPIC} -c retention.ms=123456789"));
    migration.on_source(&format!("topic add-partitions {TOPIC} --to 5"));
    migration.on_source(&format!("topic trim {TOPIC} -o 4 -p 0 -y"));
    migration.on_source("topic create payments");
    migration.on_source("quota set --client reports --fetch 1MB");
    await_output(target, &format!("topic config list {TOPIC}"), "123456789");
    await_output(target, &format!("topic describe {TOPIC} -o json"), "\"partition_count\": 5");
    await_output(target, "topic list", "payments");
    await_output(target, "quota list", "reports");
    assert_eq!(migration.await_same_records().len(), 26);

    let refused = write_numbers(target, TOPIC, 0..1).expect_err("the copy is read-only");
    assert!(format!("{refused:#}").contains(&migration.source), "{refused:#}");
}

/// Recreates a topic at the source. Its copy keeps the old records until it is deleted, and then
/// starts again.
fn keep_a_recreated_topic(migration: &Migration) {
    let target = &migration.target;
    let read = "topic consume payments -o start -e -q";
    write_numbers(&migration.source, "payments", 1000..1001).expect("a record");
    await_output(target, read, "1000");
    migration.on_source("topic delete payments -y");
    migration.on_source("topic create payments");
    write_numbers(&migration.source, "payments", 2000..2001).expect("a record");
    let is_stopped = || {
        let link = json(target, "link describe kafka")?;
        let topic = link["topics"].as_array()?.iter().find(|one| one["topic"] == "payments")?;
        topic["problem"].as_str()?.starts_with("the topic was").then_some(())
    };
    wait::until_slowly("a report of the recreated topic", LIMIT, is_stopped).expect("in time");
    assert_eq!(run_sapwood(target, read).expect("the copy"), "1000\n");
    migration.on_target("topic delete payments -y");
    await_output(target, read, "2000");
}
