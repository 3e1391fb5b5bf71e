//! `sapwood migrate`: the method that it recommends, the differences that it lists, and the
//! commands that it prints.

use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{CmdOutput, Sapwood, run_sapwood};
use serde_json::Value;

fn plan(bootstrap: &str, flags: &str) -> Value {
    let printed = run_sapwood(bootstrap, format!("migrate -o json {flags}").trim_end());
    serde_json::from_str(&printed.expect("a plan")).expect("JSON")
}

/// Returns the values of a field in one of the plan's lists.
fn column<'a>(plan: &'a Value, list: &str, field: &str) -> Vec<&'a str> {
    let rows = plan[list].as_array().expect("a list");
    rows.iter().filter_map(|row| row[field].as_str()).collect()
}

/// Checks that the command line accepts the words and flags of each printed command.
fn assert_commands_exist(plan: &Value) {
    for command in column(plan, "steps", "command") {
        let words: Vec<&str> = command.split(' ').skip(1).chain(["--help"]).collect();
        let output = CmdOutput::by_sapwood(&words).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{command}: {}", output.err);
    }
}

#[test]
fn the_plan_for_a_link_lists_the_differences_and_the_commands() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("log.retention.hours", "720");
    })
    .expect("a broker");
    let at = broker.address().to_string();
    run_sapwood(&at, "topic create orders -p 2 -c cleanup.policy=compact").expect("a topic");
    let plan = plan(&at, "--to new:9092");
    assert_eq!(plan["method"], "link");
    assert_eq!(plan["partitions"], 2);
    let advice = column(&plan, "findings", "try");
    assert!(advice.contains(&"Set log.retention.ms=2592000000 on the new cluster"), "{plan:#}");
    assert!(column(&plan, "findings", "subject").contains(&"1 topic (orders)"), "{plan:#}");
    assert_commands_exist(&plan);
    let text = run_sapwood(&at, "migrate --to new:9092").expect("a plan");
    let create = format!(" sapwood link create kafka --source {at} -b new:9092\n");
    assert!(text.contains(&create) && !text.contains("password.encoder.secret"), "{text}");

    let adopt = CmdOutput::by_sapwood(&["migrate", "--method", "adopt", "-b", &at]);
    let adopt = adopt.expect("sapwood runs");
    assert_eq!(adopt.code, Some(1));
    assert!(adopt.err.contains("already runs Sapwood"), "{}", adopt.err);
    assert!(!adopt.out.contains("Steps"), "{}", adopt.out);
}

#[test]
fn the_plan_replaces_a_schema_registry_only_if_the_cluster_has_its_topic() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let without = plan(&at, "--to new:9092");
    assert!(!without.to_string().contains("schema"), "{without:#}");

    run_sapwood(&at, "topic create _schemas -p 1 -c cleanup.policy=compact").expect("a topic");
    let plan = plan(&at, "--to new:9092");
    assert!(column(&plan, "findings", "subject").contains(&"topic _schemas"), "{plan:#}");
    let steps = plan["steps"].to_string();
    let in_order = [
        "Stop the schema registry",
        "sapwood link switch kafka -b new:9092",
        "sapwood cluster config set schema.registry.enable=true -b new:9092",
        "sapwood schema list -b new:9092",
    ];
    assert!(in_order.map(|step| steps.find(step).expect(step)).is_sorted(), "{plan:#}");
    assert_commands_exist(&plan);
}

/// Checks the plan for a cluster of this release of Apache Kafka, which has one topic.
pub(crate) fn assert_recommends(bootstrap: &str, release: &str, method: &str) {
    let plan = plan(bootstrap, "");
    assert_eq!(plan["method"], method, "{plan:#}");
    assert_eq!(plan["metadata"], if release < "3" { "ZooKeeper" } else { "KRaft" });
    assert!(plan["protocol"].as_str().is_some_and(|oldest| oldest <= release), "{plan:#}");
    assert_eq!(plan["topics"], 1, "{plan:#}");
    assert_commands_exist(&plan);
}

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn the_plan_knows_kafka_by_its_keys_and_lists_the_settings_of_its_coordinators() {
    let kafka = ApacheKafka::start_with(|properties| {
        properties.set("http.listener", "127.0.0.1:1").set("offsets.retention.minutes", "43200");
    });
    let kafka = kafka.expect("Apache Kafka");
    let at = kafka.properties().address().to_string();
    let link = plan(&at, "--to new:9092");
    let advice = "Set offsets.retention.minutes=43200 on the new cluster";
    let found =
        (plan(&at, "")["method"].clone(), column(&link, "findings", "try").contains(&advice));
    assert_eq!(found, ("adopt".into(), true), "{link:#}");
}
