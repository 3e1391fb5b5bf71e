//! The output and the errors of `sapwood link`. Another Sapwood broker is the source, because it
//! starts much faster than Kafka.

use sapwood_tests::process::{Sapwood, run_sapwood, workspace, write_numbers};

use super::migration::{await_output, json, output};

/// Starts a source with two topics, and a broker with the link `kafka`, which has copied one of
/// them.
fn linked() -> ([Sapwood; 2], String) {
    let brokers = [(); 2].map(|()| {
        let started = Sapwood::start_with(|properties| {
            properties.set("password.encoder.secret", "a long random text");
        });
        started.expect("a broker")
    });
    let [source, target] = [0, 1].map(|at| brokers[at].address().to_string());
    run_sapwood(&source, "topic create orders scratch").expect("topics");
    write_numbers(&source, "orders", 0..30).expect("records");
    let create = format!(
        "link create kafka --source {source} --exclude-topic scr.* --source-setting sasl.password=hunter2"
    );
    assert_eq!(run_sapwood(&target, &create).expect("a link"), "created link \"kafka\"\n");
    await_output(&target, "link list -o json", "\"lag\": 0");
    (brokers, target)
}

fn assert_fails(target: &str, words: &str, code: i32, message: &str) {
    let failed = output(target, words);
    assert!(failed.code == Some(code) && failed.err.contains(message), "{words}: {failed:#?}");
}

#[test]
fn a_link_is_created_described_updated_and_finished() {
    let (_brokers, target) = linked();
    assert_fails(&target, "link create other", 2, "add --source");
    assert_fails(&target, "link switch kafak", 3, "did you mean \"kafka\"?");
    assert_fails(&target, "topic alter orders -c retention.ms=1", 1, "belongs to link \"kafka\"");
    run_sapwood(&target, "topic alter orders -c leader.replication.throttled.replicas=*")
        .expect("the throttles of a reassignment are local");
    assert_fails(&target, "link update kafka --rate 1MiB", 2, "sasl.password must be given");
    let update = "link update kafka --rate 1MiB --source-setting sasl.password=hunter3";
    run_sapwood(&target, update).expect("an update");
    let link = json(&target, "link describe kafka").expect("the link");
    assert_eq!(link["rate_bytes"], 1 << 20);
    assert_eq!(link["excluded_topics"][0], "scr.*");
    assert_eq!(link["source_settings"][0], "sasl.password=[hidden]");
    assert_eq!(link["topics"].as_array().map(Vec::len), Some(1), "{link:#}");
    assert_eq!(link["topics"][0]["state"], "copying");

    let metadata = workspace().join("broker/src/migration/kraft/testdata/kafka-4.4");
    let import = format!("link users kafka --from {}", metadata.display());
    assert!(run_sapwood(&target, &import).expect("users").starts_with("imported user"));
    await_output(&target, &import, "kept user");

    assert_ne!(output(&target, "link finish kafka --yes").code, Some(0));
    assert_fails(&target, "link finish kafka --force", 2, "use --yes");
    run_sapwood(&target, "link finish kafka --force --yes").expect("the end of the link");
    assert_eq!(run_sapwood(&target, "link list -o name").expect("the links"), "");
}

#[test]
#[ignore = "slow: each switch observes the traffic for a while"]
fn each_command_moves_the_link_to_its_state() {
    let (_brokers, target) = linked();
    let steps = [("switch kafka --dry-run --wait 1m", "copying"), ("switch kafka", "switched")];
    for (command, state) in steps {
        run_sapwood(&target, &format!("link {command}")).expect(command);
        let altered = output(&target, "topic alter orders -c segment.ms=1000000");
        assert_eq!(altered.code == Some(0), state == "switched", "{command}: {altered:#?}");
        let link = json(&target, "link describe kafka").expect("the link");
        assert_eq!(link["state"], state, "{command}");
        await_output(&target, "link list -o json", "\"lag\": 0");
    }
    assert_fails(&target, "link switch kafka", 1, "the link is switched already");
    run_sapwood(&target, "link finish kafka --yes").expect("the end of the link");
}
