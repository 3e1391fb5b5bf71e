//! `kafka-server-start` and `kafka-server-stop`: our broker, started and stopped with Kafka's
//! scripts.

use sapwood_tests::process::{Properties, Sapwood, binary, is_serving, wait};
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

fn script(name: &str, dir: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(binary().expect("the binary"));
    command.arg0(name).args(arguments).env("LOG_DIR", dir.join("logs"));
    command.output().expect("the script ends")
}

fn out(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Settings whose node id is the broker's port, so that no other broker on this machine has the
/// same id.
fn settings(dir: &Path) -> (Properties, String) {
    let mut properties = Properties::alone(dir);
    let node = properties.address().port().to_string();
    properties.set("node.id", &node).set("a.key.that.is.not.known", "1");
    (properties, node)
}

fn stop(dir: &Path, node: &str) -> (Option<i32>, String) {
    let stopped = script("kafka-server-stop.sh", dir, &["--node-id", node]);
    (stopped.status.code(), out(&stopped))
}

#[test]
fn stopping_a_missing_broker_fails_and_the_node_id_overrides_the_role() {
    let dir = TempDir::new().expect("a directory");
    let no_match = ["--node-id=2147483646", "--process-role=broker,controller"];
    let stopped = script("kafka-server-stop.sh", dir.path(), &no_match);
    let printed = "When both node-id and process-role are provided, the value for node-id will take precedence\n\
                No kafka server to stop\n";
    assert_eq!((stopped.status.code(), out(&stopped).as_str()), (Some(1), printed));
}

#[test]
fn a_daemon_serves_and_is_found_by_the_stop_script() {
    let dir = TempDir::new().expect("a directory");
    let (properties, node) = settings(dir.path());
    let file = properties.write().expect("the settings").display().to_string();
    assert_eq!(stop(dir.path(), &node), (Some(1), "No kafka server to stop\n".into()));

    let started = script("kafka-server-start.sh", dir.path(), &["-daemon", &file]);
    assert!(started.status.success(), "{started:?}");
    let served = wait::until("the broker to serve", LIMIT, || {
        is_serving(properties.address()).then_some(())
    });
    let printed =
        || fs::read_to_string(dir.path().join("logs/kafkaServer.out")).unwrap_or_default();
    served.unwrap_or_else(|timeout| panic!("{timeout}\n{}", printed()));

    assert_eq!(stop(dir.path(), &node), (Some(0), String::new()));
    let ended = wait::until("the broker to exit", LIMIT, || {
        (stop(dir.path(), &node).0 == Some(1)).then_some(())
    });
    ended.unwrap_or_else(|timeout| panic!("{timeout}\n{}", printed()));
    assert!(printed().contains("\"reason\":\"SIGTERM\""), "{}", printed());
}

#[test]
fn the_stop_script_finds_a_foreground_broker_by_its_configuration_file() {
    let dir = TempDir::new().expect("a directory");
    let (properties, node) = settings(dir.path());
    let file = properties.write().expect("the settings");
    let mut command = Command::new(binary().expect("the binary"));
    command.arg0("bin/kafka-server-start.sh").arg(file);
    let mut child = sapwood_tests::process::Child::start(
        "kafka-server-start",
        &mut command,
        &dir.path().join("broker.log"),
    )
    .expect("sapwood starts");
    let served = wait::until("the broker to serve", LIMIT, || {
        is_serving(properties.address()).then_some(())
    });
    served.unwrap_or_else(|timeout| panic!("{timeout}\n{}", child.output_tail()));
    assert_eq!(stop(dir.path(), &node), (Some(0), String::new()));
    assert!(child.wait(LIMIT).expect("sapwood exits").success(), "{}", child.output_tail());
}

#[test]
fn without_a_configuration_file_kafkas_usage_is_printed() {
    let dir = TempDir::new().expect("a directory");
    let printed = script("kafka-server-start.sh", dir.path(), &[]);
    let usage =
        "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*\n";
    assert_eq!((printed.status.code(), out(&printed).as_str()), (Some(1), usage));
}

/// As in Kafka's guide: each directory is formatted with the same list of controllers. Then the
/// active controller is removed and added again.
#[test]
fn three_formatted_nodes_form_the_listed_quorum() {
    let dirs = [(); 3].map(|()| TempDir::new().expect("a directory"));
    let ids = ["JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A", "07R5amHmR32VDA6jHkGbTA"];
    let mut nodes: Vec<Properties> = dirs.iter().map(|dir| Properties::alone(dir.path())).collect();
    let at = |node: &Properties| node.get("controller.quorum.bootstrap.servers").to_owned();
    let first = at(&nodes[0]);
    let list =
        (1..).zip(&nodes).zip(ids).map(|((id, node), dir)| format!("{id}@{}:{dir}", at(node)));
    let list = list.collect::<Vec<_>>().join(",");
    let mut files = Vec::new();
    for (id, node) in (1..).zip(&mut nodes) {
        node.set("node.id", &format!("{id}")).set("controller.quorum.bootstrap.servers", &first);
        // Otherwise, the removed controller would become a voter again by itself.
        node.set("controller.quorum.auto.join.enable", "false");
        files.push(node.write().expect("the settings").display().to_string());
    }
    let home = dirs[0].path();
    for file in &files {
        let words = ["format", "-t", "4L6g3nShT-eMCtK--X86sw", "-I", &list, "-c", file];
        let formatted = script("kafka-storage.sh", home, &words);
        assert!(out(&formatted).contains("dynamic metadata voter directory"), "{formatted:?}");
    }
    let brokers: Vec<Sapwood> = std::thread::scope(|scope| {
        let start = |node| scope.spawn(move || Sapwood::start_from(node).expect("a broker"));
        let starting: Vec<_> = nodes.into_iter().map(start).collect();
        starting.into_iter().map(|thread| thread.join().expect("a broker")).collect()
    });
    let server = brokers[0].address().to_string();
    let quorum = |words: &[&str]| {
        let words = [&["--bootstrap-server", &server], words].concat();
        let printed = script("kafka-metadata-quorum.sh", home, &words);
        assert!(printed.status.success(), "{words:?}: {printed:?}");
        out(&printed)
    };
    let described = quorum(&["describe", "--status"]);
    let voters = described.lines().find(|line| line.starts_with("CurrentVoters:"));
    assert!(ids.iter().all(|id| voters.is_some_and(|line| line.contains(id))), "{described}");

    // During an election, the description fails or names no leader.
    let current_leader = || {
        let words = ["--bootstrap-server", &server, "describe", "--status"];
        let described = out(&script("kafka-metadata-quorum.sh", home, &words));
        let id = described.lines().find_map(|line| line.strip_prefix("LeaderId:"))?;
        id.trim().parse::<usize>().ok()
    };
    let leader = wait::until("a leader", LIMIT, current_leader).expect("a leader");
    let directory = ids[leader - 1];
    let removed = quorum(&["remove-controller", "-i", &leader.to_string(), "-d", directory]);
    assert!(removed.starts_with(&format!("Removed KRaft controller {leader}")), "{removed}");
    let successor = || current_leader().filter(|id| *id != leader);
    wait::until("another leader", LIMIT, successor).expect("the removed controller resigns");
    let added = quorum(&["--command-config", &files[leader - 1], "add-controller"]);
    let expected = format!("Added controller {leader} with directory id {directory}");
    assert!(added.starts_with(&expected), "{added}");
}

/// Runs `kafka-storage.sh format` for a single node, with more options.
fn format(properties: &Properties, options: &str) -> Output {
    let file = properties.write().expect("the settings").display().to_string();
    let mut words = vec!["format", "-s", "-t", "4L6g3nShT-eMCtK--X86sw", "-c", &file];
    words.extend(options.split(' '));
    script("kafka-storage.sh", properties.dir(), &words)
}

#[test]
fn a_cluster_has_the_feature_levels_that_it_was_formatted_with() {
    for (options, expected) in [
        ("-r 4.3 -f group.version=0 -f transaction.version=1", ["0", "4.3-IV0", "1"]),
        ("-f metadata.version=31 -f kraft.version=1", ["1", "4.4-IV0", "2"]),
    ] {
        let dir = TempDir::new().expect("a directory");
        let properties = Properties::alone(dir.path());
        let formatted = format(&properties, options);
        assert!(formatted.status.success(), "{formatted:?}");
        let broker = Sapwood::start_from(properties).expect("a broker");
        let words = ["--bootstrap-server", &broker.address().to_string(), "describe"];
        let described = out(&script("kafka-features.sh", dir.path(), &words));
        let levels = ["group", "metadata", "transaction"].map(|name| {
            let line = described.lines().find(|line| line.contains(&format!("{name}.version")))?;
            line.split_once("FinalizedVersionLevel:")?.1.split_whitespace().next()
        });
        assert_eq!(levels, expected.map(Some), "{described}");
    }
}

#[test]
fn feature_levels_that_cannot_be_used_are_refused_before_anything_is_formatted() {
    let dir = TempDir::new().expect("a directory");
    let properties = Properties::alone(dir.path());
    for (options, error) in [
        ("-f nonsense=7 -f group.version=1", "Unsupported feature: nonsense"),
        ("-f group.version", "Invalid feature format"),
        ("-f group.version=7", "level 7 is not supported"),
        ("-f share.version=3", "level 3 is not supported"),
        ("-f metadata.version=34", "4.5-IV0 is not supported"),
        ("-r 3.9", "3.9-IV0 is not supported: use 4.3-IV0 to 4.4-IV2"),
        ("-r 4.3 -f metadata.version=30", "to avoid ambiguity"),
        ("-r 4.3 -S SCRAM-SHA-256=[name=ada,password=hers]", "SCRAM is only supported in"),
    ] {
        let refused = format(&properties, options);
        let is_explained = String::from_utf8_lossy(&refused.stderr).contains(error);
        assert!(refused.status.code() == Some(1) && is_explained, "{options}: {refused:?}");
        assert!(!properties.log_dir().exists(), "{options}");
    }
}
