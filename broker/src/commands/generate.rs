//! `sapwood generate`: writes configuration files for monitoring tools, matching the metrics that this binary exports.
//!
//! The files from `packaging/` are embedded in the binary. A test checks them against a running broker.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cli::Failure;

const DASHBOARD: &str = include_str!("../../../packaging/grafana/sapwood.json");
const ALERTS: &str = include_str!("../../../packaging/prometheus/sapwood.rules.yml");
const SCRAPES: &str = include_str!("../../../packaging/prometheus/prometheus.yml");

/// The scrape target in `prometheus.yml`, which `--target` replaces.
const TARGET: &str = "127.0.0.1:9644";

/// The files that can be generated.
#[derive(Debug, Subcommand)]
pub enum Generate {
    /// Write a dashboard for Grafana, to import at Dashboards > New > Import
    GrafanaDashboard(OutputFile),
    /// Write alert rules for Prometheus, to list under `rule_files` in its configuration
    Alerts(OutputFile),
    /// Write a Prometheus configuration that scrapes brokers and uses the alert rules
    PrometheusConfig(PrometheusConfig),
}

/// The destination of a generated file.
#[derive(Clone, Debug, Args)]
pub struct OutputFile {
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

/// The arguments of `prometheus-config`.
#[derive(Clone, Debug, Args)]
pub struct PrometheusConfig {
    /// The address of a broker's `http.listener`, as Prometheus reaches it; may be repeated
    #[arg(long = "target", value_name = "HOST:PORT", default_value = TARGET)]
    targets: Vec<String>,
    #[command(flatten)]
    output: OutputFile,
}

impl Generate {
    /// Runs `sapwood generate`.
    pub fn run(&self) -> ExitCode {
        match self {
            Self::GrafanaDashboard(output) => output.write(DASHBOARD),
            Self::Alerts(output) => output.write(ALERTS),
            Self::PrometheusConfig(config) => config.output.write(&config.text()),
        }
    }
}

impl PrometheusConfig {
    fn text(&self) -> String {
        let quoted: Vec<String> =
            self.targets.iter().map(|target| format!("\"{}\"", target.replace('"', ""))).collect();
        SCRAPES.replace(&format!("\"{TARGET}\""), &quoted.join(", "))
    }
}

impl OutputFile {
    fn write(&self, text: &str) -> ExitCode {
        super::run_with_output(|out| match &self.file {
            None => Ok(out.write_all(text.as_bytes())?),
            Some(path) => fs::write(path, text)
                .map_err(|error| Failure::other(&format!("write {}", path.display()), &error)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_replace_the_default() {
        let output = OutputFile { file: None };
        let config = |targets: &[&str]| PrometheusConfig {
            targets: targets.iter().map(|target| (*target).to_owned()).collect(),
            output: output.clone(),
        };
        assert_eq!(config(&[TARGET]).text(), SCRAPES);
        assert!(config(&["a:1", "b:2"]).text().contains("targets: [\"a:1\", \"b:2\"]"));
    }
}
