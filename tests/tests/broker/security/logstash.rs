//! The recipes for Logstash. No package registry has Logstash, so our own client runs with their
//! settings.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use regex::Regex;
use sapwood_tests::authority::text;
use sapwood_tests::examples::{Example, page};
use sapwood_tests::fixtures::docs::examples;
use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::fixtures::secured::{sapwood, start};
use sapwood_tests::process::free_port;

const EVENT: &str = r#"{"message":"GET /"}"#;

/// The options of one `kafka { … }` block, without quotes and brackets.
type Options = BTreeMap<String, String>;

fn kafka_blocks(example: &Example) -> Vec<Options> {
    let block = Regex::new(r"(?ms)^ *kafka \{$(.*?)^ *\}$").expect("a pattern");
    let option = |line: &str| {
        let (name, value) = line.split_once(" => ")?;
        Some((name.trim().to_owned(), value.trim_matches(['"', '\'', '[', ']']).to_owned()))
    };
    let blocks = block.captures_iter(&example.text);
    blocks.map(|block| block[1].lines().filter_map(option).collect()).collect()
}

/// Without the codec, an output writes only the time, the host and the message. With automatic
/// commits, an input can commit events that are not in Logstash's queue yet.
#[test]
fn every_recipe_keeps_all_fields_waits_for_the_disk_and_commits_explicitly() {
    let blocks = Vec::from_iter(examples().iter().flat_map(kafka_blocks));
    assert!(blocks.len() >= 4, "{blocks:?}");
    for block in blocks {
        assert_eq!(block.get("codec").map(String::as_str), Some("json"), "{block:?}");
        let is_output = block.contains_key("topic_id");
        assert_eq!(block.get("acks").is_some_and(|acks| acks == "all"), is_output, "{block:?}");
        let commits_explicitly = block.get("enable_auto_commit").is_some_and(|on| on == "false");
        assert_eq!(commits_explicitly, !is_output, "{block:?}");
    }
}

/// Returns the flags for a block. The plugin gives its other options to the Java client, with dots
/// for the underscores.
fn flags(block: &Options) -> String {
    let own = ["codec", "topic_id", "topics", "group_id", "consumer_threads", "bootstrap_servers"];
    let settings = block.iter().filter(|(name, _)| !own.contains(&name.as_str()));
    settings.map(|(name, value)| format!(" -X '{}={value}'", name.replace('_', "."))).collect()
}

/// Returns a script that writes an event as the output does, and reads it as the input does.
fn pipeline(output: &Options, input: &Options) -> String {
    format!(
        "echo '{EVENT}' | sapwood topic produce {}{}\nsapwood topic consume {} -g {} -n 1{}",
        output["topic_id"],
        flags(output),
        input["topics"],
        input["group_id"],
        flags(input)
    )
}

#[test]
fn the_recipes_carry_an_event_with_and_without_security() {
    let examples = page(Path::new("docs/clients/logstash.md")).expect("the page");
    let blocks = Vec::from_iter(examples.iter().flat_map(kafka_blocks));
    let [output, input, secured_output, secured_input] = &blocks[..] else { panic!("{blocks:?}") };
    let script =
        |part: &str| &examples.iter().find(|example| example.text.contains(part)).expect(part).text;
    let laptop = Laptop::with_free_ports();
    let dev = laptop.start("dev");
    laptop.run(script("topic create"));
    assert!(laptop.run(&pipeline(output, input)).contains(EVENT));
    dev.stop();

    let dir = tempfile::tempdir().expect("a directory");
    let config_dir = &dir.path().join("safe");
    let port = free_port();
    sapwood(&format!("server secure {} --port {port} --host 127.0.0.25", text(config_dir)));
    let _broker = start(config_dir, "127.0.0.25", port);
    let admin = text(&config_dir.join("admin.properties"));
    laptop.shell(&format!("sapwood profile create admin --command-config {admin}"));
    laptop.shell(script("topic create"));
    laptop.shell(script("acl create"));
    // Each user gets a known password in place of the generated one. The administrator's profile
    // must not help them.
    let login = |user| format!("sapwood user passwd {user} --password {user}-secret\n");
    laptop.shell(&["shipper", "indexer"].map(login).concat());
    let empty = dir.path().join("empty");
    fs::create_dir(&empty).expect("a directory");
    let secured = pipeline(secured_output, secured_input)
        .replace("/etc/logstash", &text(config_dir))
        .replace("${SHIPPER_PASSWORD}", "shipper-secret")
        .replace("${INDEXER_PASSWORD}", "indexer-secret");
    let environment = format!("export HOME={} SAPWOOD_BROKERS=127.0.0.25:{port}", text(&empty));
    assert!(laptop.shell(&format!("{environment}\n{secured}")).contains(EVENT));
}
