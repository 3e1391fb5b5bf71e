//! Quotas, with Kafka's own script.

use sapwood_tests::peers::apache;
use sapwood_tests::process::Sapwood;

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn kafkas_own_script_sets_and_shows_quotas() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address().to_string();
    let configs = |arguments: &[&str]| {
        let arguments = [&["--bootstrap-server", &address], arguments].concat();
        apache::run_tool("org.apache.kafka.tools.ConfigCommand", &arguments).expect("output")
    };
    let entity = ["--entity-type", "users", "--entity-name", "ada"];
    let add = ["--alter", "--add-config", "producer_byte_rate=1000,consumer_byte_rate=2000"];
    configs(&[&add[..], &entity].concat());
    let shown = configs(&[&["--describe"], &entity[..]].concat());
    assert!(shown.contains("Quota configs for user-principal 'ada' are"), "{shown}");
    assert!(shown.contains("producer_byte_rate=1000.0"), "{shown}");
}
