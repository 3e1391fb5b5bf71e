//! The promise of docs/reference/compatibility.md: this version reads what each release has stored,
//! and keeps its keys, its metrics and the fields of its JSON.
//!
//! `tests/fixtures/VERSION` has what a release has left. Its files never change:
//!
//! | name | content |
//! |---|---|
//! | `data.tar.gz` | the log directory of a broker that has lost power |
//! | `bucket/` | its object store |
//! | `started.json` | commands, and what they printed after a start on a copy of both |
//! | `restored.json` | the same, after a restore from the bucket alone |
//! | `names.txt` | its configuration keys with their types, and its metrics with their kinds |

mod writer;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, wait, workspace};
use sapwood_tests::zookeeper::{self, ZkClient};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(60);

/// A time in milliseconds, about 100 years, that keeps the state of a fixture from expiring.
const CENTURY_MS: &str = "3000000000000";
/// A session timeout that outlasts a test. Each start renews the sessions.
const HOUR_MS: &str = "3600000";

/// The fields whose values depend on the machine, the clock or the version. Only their presence is
/// checked.
const VARYING_FIELDS: [&str; 15] = [
    "address",
    "backed_up",
    "configs",
    "epoch",
    "in_bytes_s",
    "kept_until",
    "leader_epoch",
    "local_bytes",
    "out_bytes_s",
    "problems",
    "reason",
    "remote_bytes",
    "size_bytes",
    "trend",
    "upload_lag_bytes",
];

/// Runs the commands of a test against one broker.
struct Shell {
    laptop: Laptop,
}

impl Shell {
    fn new() -> Self {
        Self { laptop: Laptop::with_free_ports() }
    }

    /// Creates a shell whose directory has a copy of a fixture's bucket.
    fn with_bucket(fixture: &Path) -> Self {
        let shell = Self::new();
        shell.laptop.shell(&format!("cp -r '{}/bucket' .", fixture.display()));
        shell
    }

    /// Returns the settings of a broker that uses `data` and `bucket` in the shell's directory.
    fn properties(&self) -> Properties {
        let mut properties = Properties::alone(self.laptop.home());
        configure(&mut properties, &self.laptop.home().join("bucket"));
        properties
    }

    /// Runs a script that must succeed, and returns its output.
    fn run(&self, broker: &Sapwood, script: &str) -> String {
        let address = broker.address();
        let scram = broker.properties().scram_address();
        self.laptop.shell(&format!("export SAPWOOD_BROKERS={address} SCRAM={scram}\n{script}"))
    }

    /// Runs a command, and returns the JSON values that it prints, or else its text.
    fn report(&self, broker: &Sapwood, command: &str) -> Value {
        // A failure is an output too, because a broker that has just started may not be ready.
        let output = self.run(broker, &format!("{command} || true"));
        let values = serde_json::Deserializer::from_str(&output).into_iter();
        match values.collect::<Result<Vec<Value>, _>>() {
            Ok(values) => Value::Array(values),
            Err(_) => Value::String(output),
        }
    }
}

/// Enables every feature that stores something, and keeps all state from expiring.
fn configure(properties: &mut Properties, bucket: &Path) {
    properties.enable_scram_and_acls();
    zookeeper::enable(properties);
    properties
        .set("remote.store.url", &format!("file://{}", bucket.display()))
        .set("delegation.token.secret.key", "the key of the tokens")
        .set("delegation.token.expiry.time.ms", CENTURY_MS)
        .set("delegation.token.max.lifetime.ms", CENTURY_MS)
        .set("topic.delete.delay.ms", CENTURY_MS)
        .set("log.retention.ms", "-1")
        .set("offsets.retention.minutes", &i32::MAX.to_string())
        .set("group.consumer.max.session.timeout.ms", HOUR_MS)
        .set("group.consumer.session.timeout.ms", HOUR_MS)
        .set("group.streams.max.session.timeout.ms", HOUR_MS)
        .set("group.streams.session.timeout.ms", HOUR_MS)
        .set("num.partitions", "1")
        .set("offsets.topic.num.partitions", "1")
        .set("transaction.state.log.num.partitions", "1")
        .set("share.coordinator.state.topic.num.partitions", "1")
        // The open transaction has timed out by the time that a test reads it.
        .set("transaction.abort.timed.out.transaction.cleanup.interval.ms", "100");
}

/// Starts a broker on a copy of a fixture's log directory.
fn start(fixture: &Path) -> (Shell, Sapwood) {
    let shell = Shell::with_bucket(fixture);
    shell.laptop.shell(&format!("tar -xzf '{}/data.tar.gz'", fixture.display()));
    let broker = Sapwood::start_from(shell.properties()).expect("the broker starts");
    (shell, broker)
}

/// Restores a broker from a copy of a fixture's bucket.
fn restore(fixture: &Path) -> (Shell, Sapwood) {
    let shell = Shell::with_bucket(fixture);
    let properties = shell.properties();
    let file = properties.write().expect("the directory is writable");
    let command = format!("sapwood server restore --cluster-id new --config '{}'", file.display());
    shell.laptop.shell(&command);
    let broker = Sapwood::start_from(properties).expect("the broker starts");
    (shell, broker)
}

/// Checks that each command in a file prints at least what it printed in that release.
fn check_reports(shell: &Shell, broker: &Sapwood, file: &Path) {
    let text = fs::read_to_string(file).expect("the fixture is complete");
    let reports: Value = serde_json::from_str(&text).expect("the file is JSON");
    for (command, old) in reports.as_object().expect("the file has an object") {
        let mut differences = Vec::new();
        let has_matched = wait::until(command, LIMIT, || {
            differences.clear();
            find_differences("", old, &shell.report(broker, command), &mut differences);
            differences.is_empty().then_some(())
        });
        assert!(has_matched.is_ok(), "{}: {command}: {differences:#?}", file.display());
    }
    assert_eq!(ZkClient::to(broker).get("/storm/offsets", false).as_deref(), Ok("42"));
}

/// Describes the parts of `old` that `new` lacks. An object may have more fields than before.
fn find_differences(path: &str, old: &Value, new: &Value, differences: &mut Vec<String>) {
    match (old, new) {
        (Value::Object(old_fields), Value::Object(new_fields)) => {
            for (name, old_value) in old_fields {
                let path = format!("{path}/{name}");
                match new_fields.get(name) {
                    None => differences.push(format!("{path} is missing")),
                    Some(_) if VARYING_FIELDS.contains(&name.as_str()) => {}
                    // The broker goes on uploading, so this grows while a slow test runs.
                    Some(new_value)
                        if name == "remote_end_offset"
                            && new_value.as_i64() > old_value.as_i64() => {}
                    Some(new_value) => find_differences(&path, old_value, new_value, differences),
                }
            }
        }
        (Value::Array(old_items), Value::Array(new_items))
            if old_items.len() == new_items.len() =>
        {
            for (index, (old_item, new_item)) in old_items.iter().zip(new_items).enumerate() {
                find_differences(&format!("{path}/{index}"), old_item, new_item, differences);
            }
        }
        _ if old == new => {}
        _ => differences.push(format!("{path} was {old}, and is {new}")),
    }
}

/// Returns a line for each configuration key and each metric of this version.
fn names() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let output = CmdOutput::by_sapwood(&["server", "config", "list", "-o", "json"]);
    let keys: Vec<Value> = serde_json::from_str(&output.expect("it runs").out).expect("a list");
    for key in keys {
        let field = |name: &str| key[name].as_str().expect("the field is a string");
        names.insert(format!("key {} {} {}", field("of"), field("key"), field("type")));
    }
    // Another test checks this page against the code. Each label is a line of its own, so that a
    // metric can gain labels.
    let page = fs::read_to_string(workspace().join("docs/reference/metrics.md"));
    for row in page.expect("the page exists").lines() {
        let Some(row) = row.strip_prefix("| `sapwood_") else { continue };
        let (series, rest) = row.split_once('`').expect("the name is quoted");
        let kind = rest.split('|').nth(1).expect("the row has a kind").trim();
        let (metric, labels) = series.split_once('{').unwrap_or((series, ""));
        names.insert(format!("metric sapwood_{metric} {kind}"));
        for label in labels.split([',', ' ', '}']).filter(|label| !label.is_empty()) {
            names.insert(format!("label sapwood_{metric} {label}"));
        }
    }
    names
}

/// Returns the fixtures of all releases.
fn fixtures() -> Vec<PathBuf> {
    let mut fixtures = Vec::new();
    for entry in fs::read_dir(workspace().join("tests/fixtures")).expect("the directory exists") {
        fixtures.push(entry.expect("the directory is readable").path());
    }
    assert!(fixtures.iter().any(|fixture| fixture.ends_with("0.1.0")));
    fixtures
}

#[test]
fn the_log_directory_of_each_release_is_read() {
    for fixture in fixtures() {
        let (shell, broker) = start(&fixture);
        check_reports(&shell, &broker, &fixture.join("started.json"));
    }
}

#[test]
fn the_bucket_of_each_release_is_restored() {
    for fixture in fixtures() {
        let (shell, broker) = restore(&fixture);
        check_reports(&shell, &broker, &fixture.join("restored.json"));
    }
}

#[test]
fn the_keys_and_metrics_of_each_release_still_exist() {
    let names = names();
    for fixture in fixtures() {
        let old = fs::read_to_string(fixture.join("names.txt")).expect("the fixture is complete");
        let missing = Vec::from_iter(old.lines().filter(|name| !names.contains(*name)));
        assert!(missing.is_empty(), "{}: {missing:#?}", fixture.display());
    }
}
