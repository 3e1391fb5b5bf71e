//! A group changes from the classic protocol to the consumer protocol and back, one member at a
//! time, while it is reading.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use sapwood_tests::peers::{CONFLUENT_KAFKA, python_packages};
use sapwood_tests::process::{
    Child, Sapwood, run_checked, run_sapwood, sapwood_command, wait, workspace,
};
use serde_json::Value;

const TOPIC: &str = "numbers";
const GROUP: &str = "readers";
const LIMIT: Duration = Duration::from_secs(120);
const STOP: Duration = Duration::from_secs(30);

struct Readers {
    packages: PathBuf,
    bootstrap: String,
    dir: tempfile::TempDir,
    started: usize,
}

impl Readers {
    fn command(&self, arguments: &[&str]) -> Command {
        let mut python = Command::new("python3");
        python.arg("-u").arg(workspace().join("tests/peers/python/reader.py"));
        python.env("PYTHONPATH", &self.packages).args([&self.bootstrap, TOPIC]).args(arguments);
        python
    }

    fn start(&mut self, protocol: &str, assignor: &str) -> Child {
        self.started += 1;
        let name = format!("{}-{protocol}", self.started);
        let file = self.dir.path().join(&name).display().to_string();
        let mut command = self.command(&[GROUP, protocol, &file]);
        if protocol == "classic" {
            command.arg(assignor);
        }
        Child::start(&name, &mut command, &self.dir.path().join(format!("{name}.log")))
            .expect("a reader")
    }

    /// Waits until the group is stable with three members. Between the two rounds of a cooperative
    /// rebalance it is stable too, but some partitions have no owner.
    fn await_stable(&self) {
        let is_stable = || {
            let output = run_sapwood(&self.bootstrap, &format!("group describe {GROUP} -o json"));
            let groups: Value = serde_json::from_str(&output.ok()?).ok()?;
            let group = &groups[0];
            let partitions = group["partitions"].as_array()?;
            let owned = partitions.iter().filter(|partition| !partition["member_id"].is_null());
            (group["state"] == "Stable" && group["member_count"] == 3 && owned.count() == 6)
                .then_some(())
        };
        wait::until("a stable group", LIMIT, is_stable).expect("in time");
    }

    /// The number of times that each number was read.
    fn read(&self) -> BTreeMap<u32, usize> {
        let mut counts = BTreeMap::new();
        let is_of_records = |path: &PathBuf| path.extension().is_none();
        let files = std::fs::read_dir(self.dir.path()).expect("the directory");
        for file in files.filter_map(|file| Some(file.ok()?.path())).filter(is_of_records) {
            for line in std::fs::read_to_string(file).unwrap_or_default().lines() {
                *counts.entry(line.parse().expect("a number")).or_default() += 1;
            }
        }
        counts
    }

    fn logs(&self, dir: &Path) -> String {
        let files = std::fs::read_dir(dir).expect("the directory");
        let logs = files.filter_map(|file| Some(file.ok()?.path()));
        let logs = logs.filter(|path| path.extension().is_some());
        logs.map(|path| {
            format!("{}\n{}\n", path.display(), std::fs::read_to_string(&path).unwrap_or_default())
        })
        .collect()
    }
}

#[test]
#[ignore = "slow: replaces six members, one after the other"]
fn an_eager_group_can_switch_to_the_consumer_protocol_and_back() {
    changes("range");
}

#[test]
fn a_cooperative_group_can_switch_to_the_consumer_protocol_and_back() {
    changes("cooperative-sticky");
}

fn changes(assignor: &str) {
    let broker = Sapwood::start().expect("a broker");
    let packages = python_packages("confluent-kafka", &[CONFLUENT_KAFKA]);
    let mut readers = Readers {
        packages: packages.expect("the client"),
        bootstrap: broker.address().to_string(),
        dir: tempfile::tempdir().expect("a directory"),
        started: 0,
    };
    let mut create = sapwood_command().expect("the binary");
    create.args(["topic", "create", TOPIC, "-p", "6", "-b", &readers.bootstrap]);
    run_checked("topic create", &mut create, LIMIT).expect("the topic");
    let count = 25_000;
    let mut fill = readers.command(&["fill", "0", &count.to_string()]);
    let mut filling =
        Child::start("fill", &mut fill, &readers.dir.path().join("fill.log")).expect("records");
    let mut running = [0, 1, 2].map(|_| readers.start("classic", assignor));
    let await_more = |readers: &Readers| {
        let before = readers.read().len();
        wait::until("more records to be read", LIMIT, || {
            (readers.read().len() >= (before + 1_500).min(count)).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error:#}\n{}", readers.logs(readers.dir.path())));
    };
    await_more(&readers);
    for protocol in ["consumer", "classic"] {
        for reader in &mut running {
            // As in Kafka, a member that leaves during a rebalance cannot commit any more.
            readers.await_stable();
            reader.stop(STOP).expect("the reader exits");
            *reader = readers.start(protocol, assignor);
            await_more(&readers);
        }
    }
    filling.wait(LIMIT).expect("all records are produced");
    wait::until("all records to be read", LIMIT, || (readers.read().len() == count).then_some(()))
        .unwrap_or_else(|error| panic!("{error:#}\n{}", readers.logs(readers.dir.path())));
    let twice = readers.read().into_iter().filter(|(_, count)| *count > 1).count();
    assert_eq!(twice, 0, "some records were read twice\n{}", readers.logs(readers.dir.path()));
}
