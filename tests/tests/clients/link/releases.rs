//! A whole migration from each release of Apache Kafka, under load, while leaders die on both
//! sides.

use sapwood_tests::peers::Library;
use sapwood_tests::process::wait;
use serde_json::Value;

use super::migration::{LIMIT, Migration, TOPIC, await_leader, await_output, json};
use super::services::Services;
use crate::migrate::assert_recommends;

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn kafka_2_1_is_migrated_while_leaders_die() {
    migrate_from("2.1.1", "link");
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn kafka_2_8_is_migrated_while_leaders_die() {
    migrate_from("2.8.2", "link");
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn kafka_3_9_is_migrated_while_leaders_die() {
    migrate_from("3.9.1", "adopt");
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn kafka_4_0_is_migrated_while_leaders_die() {
    migrate_from("4.0.1", "adopt");
}

#[test]
#[ignore = "slow: starts two brokers of Apache Kafka"]
fn kafka_4_3_is_migrated_while_leaders_die() {
    migrate_from("4.3.1", "adopt");
}

/// Kills a leader of each cluster while the link copies, and one here after the switch.
/// `recommended` is the method that `sapwood migrate` must choose.
fn migrate_from(release: &str, recommended: &str) {
    let mut migration = Migration::start(release, 2);
    assert_recommends(&migration.source, &release[..3], recommended);
    if release < "2.6" {
        await_output(&migration.target, "link describe kafka", "--skip-quotas");
        migration.on_target("link update kafka --skip-quotas");
        let is_cleared = || {
            (!migration.on_target("link describe kafka").contains("cannot describe")).then_some(())
        };
        wait::until_slowly("the end of the quota problem", LIMIT, is_cleared).expect("in time");
    }
    let mut services = Services::start(&[Library::BusyPython], &migration.source);
    kill_kafka_leader(&mut migration, &mut services);
    kill_sapwood_leader(&mut migration, &mut services);
    services.stop();
    migration.await_same_records();
    let are_copied =
        || (committed(&migration.target) == committed(&migration.source)).then_some(());
    wait::until_slowly("the same offsets in both clusters", LIMIT, are_copied).expect("in time");
    // Topics have had ids since Kafka 2.8.
    if release >= "2.8" {
        assert_eq!(topic_id(&migration.target), topic_id(&migration.source));
    }

    migration.switch("switch");
    assert_eq!(committed(&migration.target), committed(&migration.source));
    services.add(Library::BusyPython, &migration.target);
    services.await_progress();
    kill_sapwood_leader(&mut migration, &mut services);
    services.await_no_gap();
    services.stop();
    services.assert_stored_once(&migration.target);
    migration.on_target("link finish kafka --yes");
}

fn kill_kafka_leader(migration: &mut Migration, services: &mut Services) {
    let leader = await_leader(&migration.source, 2);
    migration.kafka.kill(leader);
    await_leader(&migration.source, 1);
    work(migration, services);
    migration.kafka.restart(leader).expect("a restart of Kafka");
    await_leader(&migration.source, 2);
}

fn kill_sapwood_leader(migration: &mut Migration, services: &mut Services) {
    let leader = await_leader(&migration.target, 3) - 1;
    migration.sapwood.brokers[leader].kill();
    work(migration, services);
    migration.sapwood.brokers[leader].restart().expect("a restart of Sapwood");
    await_leader(&migration.target, 3);
}

/// Lets the services work for a while. Checks meanwhile that the copied offsets of their group are
/// not beyond the copied records.
fn work(migration: &Migration, services: &mut Services) {
    let link = json(&migration.target, "link describe kafka").expect("the link");
    for _ in 0..3 {
        services.await_progress();
        if link["state"] != "copying" {
            continue;
        }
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
    wait::until_slowly("the offsets of the group", LIMIT, described).expect("in time")
}

fn committed(bootstrap: &str) -> Vec<Value> {
    group_partitions(bootstrap).iter().map(|one| one["committed_offset"].clone()).collect()
}

fn topic_id(bootstrap: &str) -> String {
    let topic = json(bootstrap, &format!("topic describe {TOPIC}")).expect("the topic");
    topic[0]["id"].as_str().expect("an id").to_owned()
}
