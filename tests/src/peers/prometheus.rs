//! Debian's Prometheus: checks the committed configuration and rules, and runs a server that
//! scrapes the brokers under test.

use super::debian::Root;
use crate::process::{Child, CmdOutput, free_port, http, run, wait, workspace};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);

/// Alerts that depend on the machine that runs the tests: on its free space and its speed.
const MACHINE_DEPENDENT_ALERTS: [&str; 4] =
    ["SapwoodDiskNearlyFull", "SapwoodDiskFullSoon", "SapwoodFlushSlow", "SapwoodProduceSlow"];

fn root() -> Result<Root> {
    Root::unpacked("prometheus", &["prometheus"])
}

/// Returns the path of the server.
pub fn program() -> Result<PathBuf> {
    Ok(root()?.path("usr/bin/prometheus"))
}

/// The directory of the rules and the configuration.
pub fn rules_dir() -> PathBuf {
    workspace().join("packaging/prometheus")
}

/// Runs promtool in the directory of the rules. Returns its output if it succeeds.
pub fn promtool(arguments: &[&str]) -> Result<String> {
    let mut promtool = root()?.command("usr/bin/promtool");
    let (status, printed) =
        run("promtool", promtool.current_dir(rules_dir()).args(arguments), LIMIT)?;
    ensure!(status.success(), "promtool {arguments:?} exited with {status}\n{printed}");
    Ok(printed)
}

/// Runs `promtool check metrics` on a page, and returns its warnings, one per line.
pub fn lint(page: &str) -> Result<Vec<String>> {
    let mut promtool = root()?.command("usr/bin/promtool");
    promtool.args(["check", "metrics"]).stdin(Stdio::piped());
    promtool.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = promtool.spawn().context("start promtool")?;
    child.stdin.take().context("open promtool's input")?.write_all(page.as_bytes())?;
    let output = child.wait_with_output()?;
    let printed = [output.stdout, output.stderr].concat();
    Ok(String::from_utf8(printed)?.lines().map(str::to_owned).collect())
}

/// A Prometheus server that scrapes nodes each second, with the committed rules.
#[derive(Debug)]
pub struct Prometheus {
    child: Child,
    address: SocketAddr,
    _dir: TempDir,
}

impl Prometheus {
    /// Starts it for the HTTP ports of these nodes, and waits until it has scraped each of them a
    /// few times.
    pub fn watching(nodes: &[SocketAddr]) -> Result<Self> {
        let targets: Vec<String> = nodes.iter().map(|node| format!("--target {node}")).collect();
        Self::generated(&targets.join(" "))
    }

    /// Like [`Prometheus::watching`], with these arguments of `sapwood generate prometheus-config`.
    pub fn generated(arguments: &str) -> Result<Self> {
        let dir = TempDir::new()?;
        let words = ["generate", "prometheus-config"].into_iter().chain(arguments.split(' '));
        let config = CmdOutput::by_sapwood(&words.collect::<Vec<_>>())?;
        ensure!(config.code == Some(0), "{config:?}");
        fs::write(dir.path().join("prometheus.yml"), config.out.replace(": 15s", ": 1s"))?;
        let rules = fs::read_to_string(rules_dir().join("sapwood.rules.yml"))?;
        // The rules then forget failed requests sooner.
        let rules = rules.replace("[2m]", "[5s]");
        fs::write(dir.path().join("sapwood.rules.yml"), rules)?;
        let address: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
        let mut command: Command = root()?.command("usr/bin/prometheus");
        command
            .current_dir(dir.path())
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
        command.arg(format!("--web.listen-address={address}"));
        let child = Child::start("prometheus", &mut command, &dir.path().join("output.log"))?;
        let mut prometheus = Self { child, address, _dir: dir };
        let scraped = wait::until("a few scrapes", LIMIT, || {
            if prometheus.child.ended().is_some() {
                return Some(false);
            }
            let count = prometheus.query("min(sum_over_time(up{job=\"sapwood\"}[1m]))").ok()?;
            let count = count.first()?.as_f64().unwrap_or_default();
            (count >= 4.0).then_some(true)
        });
        ensure!(matches!(scraped, Ok(true)), "{scraped:?}: {}", prometheus.child.output_tail());
        Ok(prometheus)
    }

    /// The current values of an expression.
    pub fn query(&self, expression: &str) -> Result<Vec<Value>> {
        let response = self.call(&format!("/api/v1/query?query={}", encoded(expression)))?;
        let values = response["result"].as_array().with_context(|| response.to_string())?.iter();
        // Prometheus returns every value as text.
        let number = |value: &Value| -> Option<Value> {
            let text = value["value"][1].as_str()?;
            Some(text.parse::<f64>().map_or_else(|_| text.into(), Value::from))
        };
        Ok(values.filter_map(number).collect())
    }

    /// Waits until the query `evidence` has a result, and then until exactly these alerts are
    /// pending or firing. `expected` is sorted.
    ///
    /// # Panics
    /// If that does not happen in time, or if an annotation is not filled in.
    #[track_caller]
    pub fn assert_alerts(&self, evidence: &str, expected: &[&str]) {
        let first = |query: &str| self.query(query).ok()?.first()?.as_f64();
        let seen_at = || first(&format!("vector(time()) and on () ({evidence})"));
        let Ok(seen_at) = wait::until(evidence, LIMIT, seen_at) else {
            panic!("{evidence} has no result: {:?}, {:?}", self.query(evidence), self.alerts());
        };
        // The absence of an alert is meaningful only after the rules have evaluated those samples.
        let is_as_expected = || {
            first(&format!("vector(time()) > {seen_at} + 2"))?;
            self.alerts().ok().filter(|alerts| alerts == expected)
        };
        let outcome = wait::until("the expected alerts", LIMIT, is_as_expected);
        assert!(outcome.is_ok(), "expected {expected:?}, found {:?}", self.alerts());
    }

    /// The sorted names of the alerts that are pending or firing. Fails if a rule or an annotation
    /// cannot be evaluated.
    fn alerts(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for rule in self.rules()? {
            ensure!(rule["health"] == "ok", "{rule}");
            let name = rule["name"].as_str().context("a name")?;
            for alert in rule["alerts"].as_array().context("alerts")? {
                let annotations = alert["annotations"].to_string();
                ensure!(!annotations.contains('<') && !annotations.contains("  "), "{alert}");
                names.push(name.to_owned());
            }
        }
        names.retain(|name| !MACHINE_DEPENDENT_ALERTS.contains(&name.as_str()));
        names.sort();
        Ok(names)
    }

    /// The loaded rules with their health.
    pub fn rules(&self) -> Result<Vec<Value>> {
        let response = self.call("/api/v1/rules")?;
        let groups = response["groups"].as_array().context("groups")?.iter();
        Ok(groups
            .flat_map(|group| group["rules"].as_array().cloned().unwrap_or_default())
            .collect())
    }

    fn call(&self, path: &str) -> Result<Value> {
        let response = http::get(self.address, path)?;
        ensure!(response.status == 200, "{path}: {response:?}");
        let mut body: Value = serde_json::from_str(&response.body)?;
        Ok(body["data"].take())
    }
}

/// Percent-encodes a string for use in a query string.
fn encoded(text: &str) -> String {
    let byte = |byte: u8| {
        if byte.is_ascii_alphanumeric() {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(byte).collect()
}
