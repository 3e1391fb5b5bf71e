//! Our peer programs: one for each client, all with the same arguments, scenarios and report
//! format.

use super::report::Report;
use super::{Broker, commands, stored_codecs};
use crate::process::{AccessLog, run};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// The time limit for all scenarios of a peer, on a machine that may be compiling at the same time.
const LIMIT: Duration = Duration::from_secs(300);
/// A client that is denied access must get an error. If it is still waiting after this time, it
/// counts as hung.
const REFUSAL_LIMIT: Duration = Duration::from_secs(60);
/// The number of records of a scenario: several batches for each partition.
const LINES: usize = 600;
/// The number of records for a client that may be denied access: Java's client retries for each
/// record, with growing delays.
const FEW_LINES: usize = 4;

/// Scenarios that write and read a topic with each codec: `codec-x` writes to `<prefix>codec-x`
/// with that codec only.
pub const CODECS: [&str; 5] =
    ["codec-none", "codec-gzip", "codec-snappy", "codec-lz4", "codec-zstd"];

/// A peer program, ready to run.
#[derive(Debug)]
pub struct Peer {
    name: String,
    command: Command,
}

impl Peer {
    /// A program that is run as it is.
    pub fn new(name: &str, command: Command) -> Self {
        Self { name: name.to_owned(), command }
    }

    /// Runs `tests/peers/python/<script>` with these packages.
    pub fn python(name: &str, script: &str, packages: &[&str]) -> Result<Self> {
        let mut python = Command::new("python3");
        python.arg("-u").arg(commands::sources("python").join(script));
        python.env("PYTHONPATH", commands::python_packages(name, packages)?);
        Ok(Self::new(name, python))
    }

    /// Like [`Peer::python`], but on Python 3.11.
    pub(super) fn python_3_11(name: &str, script: &str, packages: &[&str]) -> Result<Self> {
        let mut python = commands::old_python_with(name, packages)?;
        python.arg("-u").arg(commands::sources("python").join(script));
        Ok(Self::new(name, python))
    }

    /// Runs `tests/peers/node/<script>` with these packages.
    pub fn node(name: &str, script: &str, packages: &[&str]) -> Result<Self> {
        let mut node = Command::new("node");
        node.arg(commands::sources("node").join(script));
        node.env("NODE_PATH", commands::node_modules(name, packages)?.join("node_modules"));
        Ok(Self::new(name, node))
    }

    /// Runs the program `class` of `tests/peers/java` with this version of the Java client. The
    /// client's log appears only in the output of a failing test.
    pub fn java(version: &str, class: &str) -> Result<Self> {
        let name = &format!("java-{version}");
        let client = format!("org.apache.kafka:kafka-clients:{version}");
        let jars = commands::maven(name, &[&client, commands::JAVA_LOGGER])?;
        Self::jvm(name, "java", class, &jars)
    }

    /// Runs the program `class` of `tests/peers/<source>` with the jars in `jars`.
    pub(super) fn jvm(name: &str, source: &str, class: &str, jars: &Path) -> Result<Self> {
        let classes = commands::java_classes(name, source, class, jars)?;
        let mut java = Command::new("java");
        java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]).arg(classes).arg(class);
        Ok(Self::new(name, java))
    }

    /// Runs the Go program under `tests/peers/<source>`.
    pub fn go(source: &str) -> Result<Self> {
        Ok(Self::new(source, Command::new(commands::go_program(source)?)))
    }

    /// Runs the Rust program under `tests/peers/<source>`.
    pub fn rust(source: &str) -> Result<Self> {
        Ok(Self::new(source, Command::new(commands::rust_program(source)?)))
    }

    /// Tells a client that does not negotiate request versions which Kafka release to assume.
    pub fn assuming_kafka(mut self, version: &str) -> Self {
        self.command.env("PEER_KAFKA_VERSION", version);
        self
    }

    /// Returns the command, for a test that runs something other than scenarios.
    pub fn into_command(self) -> Command {
        self.command
    }

    /// Starts the broker under test and runs the listed scenarios against it. Checks that each
    /// scenario succeeds, and that the stored batches have the expected codec.
    pub fn run(mut self, lists: &[&[&str]]) -> Result<()> {
        let scenarios = &lists.concat();
        let mut broker = Broker::start()?;
        let dir = TempDir::new().context("a directory for the peer")?;
        let lines = write_lines(dir.path(), LINES)?;
        // A broker that is used for several runs still has the topics of earlier ones.
        let prefix = format!("{}-{}-", self.name, std::process::id());
        self.command.arg(broker.bootstrap()).arg(lines).arg(&prefix).args(scenarios);
        let (_, output) = run(&self.name, self.command.current_dir(dir.path()), LIMIT)?;
        let outcome = Report::parse(&output)
            .check(scenarios)
            .and_then(|()| check_codecs(&broker, &prefix, scenarios));
        outcome.with_context(|| format!("{}\n{output}\n{}", self.name, broker.output_tail()))
    }

    /// Runs one scenario against a running broker, with the credentials in the environment
    /// variables `credentials`, on topics whose names begin with `prefix`. Returns the outcome that the
    /// peer reports.
    pub fn try_as(
        &self,
        credentials: &[(&str, String)],
        bootstrap: &str,
        prefix: &str,
        scenario: &str,
    ) -> Result<Result<(), String>> {
        let dir = TempDir::new().context("a directory for the peer")?;
        let lines = write_lines(dir.path(), FEW_LINES)?;
        let mut command = self.new_command();
        command.envs(credentials.iter().map(|(name, value)| (name, value)));
        command.arg(bootstrap).arg(lines).args([prefix, scenario]).current_dir(dir.path());
        let (_, output) = run(&self.name, &mut command, REFUSAL_LIMIT)?;
        let outcome = Report::parse(&output).take(scenario);
        outcome.with_context(|| format!("{} did not report {scenario}\n{output}", self.name))
    }

    /// Runs scenarios that must succeed against a running broker, with the records in the file
    /// `lines`, on topics whose names begin with `prefix`.
    pub fn run_on(
        &self,
        bootstrap: &str,
        lines: &Path,
        prefix: &str,
        scenarios: &[String],
    ) -> Result<()> {
        let mut command = self.new_command();
        command.arg(bootstrap).arg(lines).arg(prefix).args(scenarios);
        let dir = TempDir::new().context("a directory for the peer")?;
        let (_, output) = run(&self.name, command.current_dir(dir.path()), LIMIT)?;
        let required: Vec<&str> = scenarios.iter().map(String::as_str).collect();
        Report::parse(&output).check(&required).with_context(|| format!("{}\n{output}", self.name))
    }

    /// Returns a copy of the command, for a test that runs it more than once.
    pub fn new_command(&self) -> Command {
        let mut command = Command::new(self.command.get_program());
        command.args(self.command.get_args());
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command
    }
}

fn write_lines(dir: &Path, count: usize) -> Result<PathBuf> {
    let path = dir.join("access.tsv");
    AccessLog::of(count, 7).write_to(&path).context("write the access log")?;
    Ok(path)
}

/// Checks that the batches stored by each of the [`CODECS`] scenarios have its codec.
fn check_codecs(broker: &Broker, prefix: &str, scenarios: &[&str]) -> Result<()> {
    let Some(log_dir) = broker.log_dir() else { return Ok(()) };
    for (number, name) in (0_u8..).zip(CODECS).filter(|(_, name)| scenarios.contains(name)) {
        let stored = stored_codecs(&log_dir, &format!("{prefix}{name}"));
        anyhow::ensure!(
            stored.into_iter().eq([number]),
            "the stored batches do not have the codec of {name}"
        );
    }
    Ok(())
}
