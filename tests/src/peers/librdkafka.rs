//! librdkafka's own test suite, built from the sources that its authors publish for Node.
//!
//! The suite needs a broker and Kafka's scripts in `KAFKA_PATH`. Tests are selected by name. Each
//! must be reported as passed, and must have taken time: in quick mode a test may pass without
//! doing anything.

use super::{commands, install};
use crate::process::{binary, run, run_checked};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const PACKAGE: &str = "@confluentinc/kafka-javascript@1.11.1";
/// The directory of librdkafka in the package.
const SOURCES: &str = "node_modules/@confluentinc/kafka-javascript/deps/librdkafka";
/// TLS and SASL are disabled: they need headers that few machines have, and a broker that supports
/// them. Optimization is disabled to speed up the build, since the suite spends most of its time
/// waiting anyway.
const CONFIGURE: &str =
    "--disable-ssl --disable-gssapi --disable-curl --disable-zstd --disable-optimization";
/// The directories and targets to build.
const BUILT: [(&str, &str); 3] =
    [("src", "librdkafka.a"), ("src-cpp", "librdkafka++.a"), ("tests", "test-runner")];
/// The suite's slowest tests wait half a minute each for compactions and session timeouts.
const LIMIT: Duration = Duration::from_secs(600);
/// The Kafka version that the suite assumes. Below 3.0, the suite calls `kafka-topics.sh` with
/// `--zookeeper`.
const VERSION: &str = "4.4.0";

/// The suite, with a directory that serves as its `KAFKA_PATH`. The `bin` subdirectory holds links
/// to our binary.
#[derive(Debug)]
pub struct Suite {
    runner: PathBuf,
    dir: TempDir,
    /// The group protocol: `classic` or `consumer`.
    protocol: &'static str,
    /// A string that the names of subtests must contain.
    parts: &'static str,
}

impl Suite {
    /// Builds the test runner unless that is already done, and creates the links.
    pub fn new() -> Result<Self> {
        let recipe = format!("{PACKAGE} {CONFIGURE} {BUILT:?}");
        let installed = install::once("librdkafka-tests", &recipe, |dir| {
            commands::npm_install(dir, &[PACKAGE])?;
            build(&dir.join(SOURCES))
        })?;
        let dir = TempDir::new().context("a directory for the suite")?;
        let mut links = Command::new(binary()?);
        links.arg("install-shims").arg(dir.path().join("kafka/bin"));
        run_checked("install-shims", &mut links, commands::LIMIT)?;
        let runner = installed.join(SOURCES).join("tests/test-runner");
        Ok(Self { runner, dir, protocol: "classic", parts: "" })
    }

    /// Uses the consumer group protocol (KIP-848).
    #[must_use]
    pub fn with_consumer_protocol(self) -> Self {
        Self { protocol: "consumer", ..self }
    }

    /// Runs only the subtests whose names contain this text: some tests take a quarter of an hour.
    #[must_use]
    pub fn with_parts(self, parts: &'static str) -> Self {
        Self { parts, ..self }
    }

    /// Runs `tests` in parallel against the brokers at `bootstrap`, and returns the suite's output
    /// if all have passed.
    pub fn run(&self, bootstrap: &str, tests: &[&str], options: &[&str]) -> Result<String> {
        let path = |name: &str| self.dir.path().join(name);
        let conf = format!("bootstrap.servers={bootstrap}\ntest.topic.random=true\n");
        fs::write(path("test.conf"), conf).context("write test.conf")?;
        let mut runner = Command::new(&self.runner);
        // Skip tests that need no broker, and tests that need a faulty network.
        runner.args(["-L", "-E", "-p4"]).args(options).current_dir(self.dir.path());
        runner.env("TESTS", numbers(tests)).env("TEST_REPORT", path("report.json"));
        runner.env("RDKAFKA_TEST_CONF", path("test.conf")).env("TEST_KAFKA_VERSION", VERSION);
        runner.env("TEST_CONSUMER_GROUP_PROTOCOL", self.protocol).env("SUBTESTS", self.parts);
        runner.env("KAFKA_PATH", path("kafka")).env("BROKERS", bootstrap);
        let (_, output) = run("librdkafka's test-runner", &mut runner, LIMIT)?;
        let report = fs::read_to_string(path("report.json")).with_context(|| output.clone())?;
        let report: Value = serde_json::from_str(&report).context("parse the report")?;
        for test in tests {
            let result = &report["tests"][test];
            let has_passed = result["state"] == "PASSED";
            let took = result["duration"].as_f64().unwrap_or_default();
            ensure!(has_passed && took > 0.0, "{test}: {result}\n{}", failures(&output));
        }
        Ok(output)
    }
}

fn build(sources: &Path) -> Result<()> {
    let mut configure = Command::new("./configure");
    configure.current_dir(sources).args(CONFIGURE.split(' '));
    run_checked("librdkafka's configure", &mut configure, commands::LIMIT)?;
    for (subdir, target) in BUILT {
        let mut make = Command::new("make");
        make.current_dir(sources.join(subdir)).args(["-j2", target]);
        run_checked("make", &mut make, commands::LIMIT)?;
    }
    Ok(())
}

/// The numbers of these tests. The suite selects tests by number, and runs every test whose name
/// begins with one of the numbers.
fn numbers(tests: &[&str]) -> String {
    let numbers = tests.iter().filter_map(|test| test.split('_').next());
    numbers.collect::<Vec<_>>().join(",")
}

/// The lines of the output that report failures, each with the lines after it.
fn failures(output: &str) -> String {
    let lines: Vec<&str> = output.lines().collect();
    let failed = lines.iter().enumerate().filter(|(_, line)| line.contains("TEST FAILURE"));
    let shown = failed.flat_map(|(at, _)| lines[at..].iter().take(4).copied());
    shown.collect::<Vec<_>>().join("\n")
}
