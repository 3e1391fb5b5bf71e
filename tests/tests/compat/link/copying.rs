//! Copying: every record arrives once, at its offset, and group offsets are never ahead, whichever brokers fail.

use sapwood_tests::peers::{KafkaCluster, Library, apache};
use sapwood_tests::process::{Cluster, run_sapwood, wait, write_numbers};
use serde_json::Value;

use super::migration::{
    LIMIT, Migration, TOPIC, WITH_EPOCH, WITHOUT_EPOCH, await_leader, await_output, json, output,
};
use super::services::Services;

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn kafka_2_8_is_copied_while_leaders_die_on_both_sides() {
    copy_while_leaders_die("2.8.2");
}

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn kafka_3_9_is_copied_while_leaders_die_on_both_sides() {
    copy_while_leaders_die("3.9.1");
}

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn kafka_4_0_is_copied_while_leaders_die_on_both_sides() {
    copy_while_leaders_die("4.0.1");
}

#[test]
#[ignore = "slow: starts three brokers of Apache Kafka"]
fn kafka_4_3_is_copied_while_leaders_die_on_both_sides() {
    copy_while_leaders_die("4.3.1");
}

fn copy_while_leaders_die(release: &str) {
    let mut migration = Migration::start(release, 3, 3);
    let mut services = Services::start(&[Library::Python], &migration.source);
    await_output(&migration.target, "group list", Library::Python.group());
    for _ in 0..2 {
        let leader = await_leader(&migration.source, 3);
        migration.kafka.kill(leader);
        await_leader(&migration.source, 2);
        work(&migration, &mut services);
        migration.kafka.restart(leader).expect("a restart of Kafka");
        let leader = await_leader(&migration.target, 3) - 1;
        migration.sapwood.brokers[leader].kill();
        work(&migration, &mut services);
        migration.sapwood.brokers[leader].restart().expect("a restart of Sapwood");
    }
    services.stop();
    migration.await_same_records(WITH_EPOCH);
    services.assert_stored_once(&migration.target);
    let id =
        |at: &str| json(at, &format!("topic describe {TOPIC}")).expect("a topic")[0]["id"].take();
    assert_eq!(id(&migration.target), id(&migration.source));

    await_leader(&migration.source, 3);
    migration.switch("switch");
    assert_eq!(committed(&migration.target), committed(&migration.source));
    services.add(Library::Python, &migration.target);
    services.await_progress();
    services.await_no_gap();
    services.stop();
    services.assert_stored_once(&migration.target);
    migration.await_same_records(WITHOUT_EPOCH);
}

/// Lets the services work for a while, and checks meanwhile that the copied offsets of their group are not beyond the copied records.
fn work(migration: &Migration, services: &mut Services) {
    for _ in 0..5 {
        services.await_progress();
        // The command fetches the end offsets after the committed ones.
        for partition in group_partitions(&migration.target) {
            let [committed, end] =
                ["committed_offset", "end_offset"].map(|key| partition[key].as_i64());
            assert!(end.is_none() || committed <= end, "the group is ahead: {partition}");
        }
    }
}

fn group_partitions(bootstrap: &str) -> Vec<Value> {
    let describe = format!("group describe {}", Library::Python.group());
    let described = || json(bootstrap, &describe)?[0]["partitions"].as_array().cloned();
    wait::until("the offsets of the group", LIMIT, described).expect("in time")
}

fn committed(bootstrap: &str) -> Vec<Value> {
    group_partitions(bootstrap).iter().map(|one| one["committed_offset"].clone()).collect()
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn the_copy_is_truncated_after_an_unclean_election_at_the_source() {
    for release in ["2.8.2", "4.3.1"] {
        let kafka = KafkaCluster::start_with(release, 2, |properties| {
            properties
                .set("unclean.leader.election.enable", "true")
                .set("unclean.leader.election.interval.ms", "1000");
        });
        let sapwood = Cluster::start(3).expect("Sapwood");
        let mut migration = Migration::between(kafka.expect("Apache Kafka"), sapwood, 3);
        write_numbers(&migration.source, TOPIC, 0..30).expect("records on both replicas");
        migration.kafka.kill(2);
        await_leader(&migration.source, 1);
        write_numbers(&migration.source, TOPIC, 100..190).expect("records on one replica");
        assert_eq!(migration.await_same_records(WITH_EPOCH).len(), 120);
        migration.kafka.kill(1);
        migration.kafka.restart(2).expect("a restart");
        let is_elected = || (await_leader(&migration.source, 1) == 2).then_some(());
        wait::until("the unclean election", LIMIT, is_elected).expect("in time");
        write_numbers(&migration.source, TOPIC, 200..230).expect("records at the same offsets");
        assert_eq!(migration.await_same_records(WITH_EPOCH).len(), 60, "{release}");
    }
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn topics_settings_and_quotas_follow_the_source() {
    let migration = Migration::start("4.3.1", 1, 3);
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
    assert_eq!(migration.await_same_records(WITH_EPOCH).len(), 26);

    let refused = write_numbers(target, TOPIC, 0..1).expect_err("the copy is read-only");
    assert!(format!("{refused:#}").contains(&migration.source), "{refused:#}");

    migration.on_source(&format!("topic delete {TOPIC} -y"));
    migration.on_source(&format!("topic create {TOPIC}"));
    let has_problem = || {
        let link = json(target, "link describe kafka")?;
        let topic = link["topics"].as_array()?.iter().find(|one| one["topic"] == TOPIC)?;
        topic["problem"].is_string().then_some(())
    };
    wait::until("a report of the recreated topic", LIMIT, has_problem).expect("in time");
    let kept = run_sapwood(target, &format!("topic consume {TOPIC} -o start -e -q"));
    assert_eq!(kept.expect("the copy").lines().count(), 26);
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn users_are_imported_from_the_metadata_of_kafka() {
    let migration = Migration::start("4.3.1", 1, 3);
    let password = "SCRAM-SHA-512=[password=secret-of-alice]";
    let create = ["--alter", "--user", "alice", "--add-config", password];
    let create = [&create[..], &["--bootstrap-server", migration.source.as_str()]].concat();
    apache::run_tool("kafka.admin.ConfigCommand", &create).expect("a user");
    let from = migration.kafka.metadata_dir();
    let import = format!("link users kafka --from {}", from.display());
    assert!(migration.on_target(&format!("{import} --dry-run")).contains("alice"));
    assert!(!migration.on_target("user list").contains("alice"));
    migration.on_target(&import);
    await_output(&migration.target, "user list", &migration.on_source("user list"));
    assert_eq!(output(&migration.target, "link users kafka --from /nonexistent").code, Some(1));
}
