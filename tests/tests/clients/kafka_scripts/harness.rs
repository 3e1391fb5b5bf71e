//! A cluster of several nodes, with Kafka's tools and ours, whose output must match.

use super::normalize;
use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::peers::{KafkaTools, ToolOutput};
use sapwood_tests::process::{Cluster, binary};
use std::fs;
use std::process::Command;
use tempfile::TempDir;

/// A cluster with both sets of tools.
pub(super) struct Harness {
    pub(super) cluster: Cluster,
    kafka: KafkaTools,
    /// Holds our scripts, and the files that command lines refer to.
    dir: TempDir,
}

impl Harness {
    /// Installs the tools for this cluster.
    pub(super) fn of(cluster: Cluster) -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut install = Command::new(binary().expect("the binary"));
        let installed = install.arg("install-shims").arg(dir.path()).output();
        assert!(installed.expect("sapwood runs").status.success());
        Self { cluster, kafka: KafkaTools::start().expect("Kafka's tools"), dir }
    }

    /// Writes a file that command lines can refer to as `{dir}/NAME`.
    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).expect("write a file");
    }

    /// Splits a line into arguments. Adds the addresses of all brokers, unless the line names a
    /// server.
    fn arguments(&self, line: &str) -> Vec<String> {
        let line = line.replace("{dir}", &self.dir.path().display().to_string());
        let mut words = words(&line);
        if !line.contains("--bootstrap-") {
            words.extend(["--bootstrap-server".into(), self.cluster.bootstrap()]);
        }
        words
    }

    /// Runs our script, which must succeed, and returns its output.
    pub(super) fn ours(&self, name: &str, line: &str) -> String {
        let mut script = Command::new(self.dir.path().join(format!("{name}.sh")));
        let output = script.args(self.arguments(line)).output().expect("the script runs");
        let printed = String::from_utf8(output.stdout).expect("text");
        assert!(output.status.success(), "{name} {line}: {printed}");
        printed
    }

    /// Runs both tools, and returns their output, which must be the same.
    pub(super) fn both(&mut self, name: &str, line: &str) -> String {
        let ours = self.ours(name, line);
        let theirs = self.kafkas(name, line);
        let normal =
            |out: &str| normalize::of(&ToolOutput { code: 0, out: out.into(), err: String::new() });
        assert_eq!(normal(&ours), normal(&theirs), "{name} {line}");
        ours
    }

    /// Runs Kafka's own tool, which must succeed, and returns its output.
    pub(super) fn kafkas(&mut self, name: &str, line: &str) -> String {
        let script = broker::commands::kafka_scripts::all().find(|script| script.name == name);
        let class = script.expect("the script exists").classes[0];
        let theirs = self.kafka.run(class, &self.arguments(line)).expect("Kafka's tool runs");
        assert_eq!(theirs.code, 0, "{name} {line}: {}{}", theirs.out, theirs.err);
        theirs.out
    }
}
