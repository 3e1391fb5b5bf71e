//! `sapwood generate`: writes configuration files for monitoring tools, matching the metrics that
//! this binary exports.
//!
//! The files from `packaging/` are embedded in the binary. A test checks them against a running
//! broker.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cli::Failure;
use regex::{Captures, Regex};

const DASHBOARD: &str = include_str!("../../../packaging/grafana/sapwood.json");
const ALERTS: &str = include_str!("../../../packaging/prometheus/sapwood.rules.yml");
const SCRAPE_CONFIG: &str = include_str!("../../../packaging/prometheus/prometheus.yml");

/// The scrape target in `prometheus.yml`, which `--target` replaces.
const TARGET: &str = "127.0.0.1:9644";

/// The only secret among the [`monitoring_files`].
pub(super) const PASSWORD_FILE: &str = "sapwood.password";

/// The files that can be generated.
#[derive(Debug, Subcommand)]
pub enum Generate {
    /// Write a dashboard for Grafana, to import at Dashboards > New > Import
    GrafanaDashboard(OutputFile),
    /// Write alert rules for Prometheus, to list under `rule_files` in its configuration
    Alerts(Alerts),
    /// Write a Prometheus configuration that scrapes brokers and uses the alert rules
    PrometheusConfig(PrometheusConfig),
}

/// The destination of a generated file.
#[derive(Clone, Debug, Default, Args)]
pub struct OutputFile {
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

/// The arguments of `alerts`.
#[derive(Clone, Debug, Args)]
pub struct Alerts {
    /// The address of the runbooks: /runbooks on a node's HTTP port, or your copy of
    /// docs/operating/runbooks.md [default: any node that is up]
    #[arg(long, value_name = "URL", value_parser = page_url)]
    runbook_url: Option<String>,
    #[command(flatten)]
    output: OutputFile,
}

/// The arguments of `prometheus-config`.
#[derive(Clone, Debug, Default, Args)]
pub struct PrometheusConfig {
    /// The address of a node's `http.listener`, as Prometheus reaches it; repeat it for each broker
    /// and controller
    #[arg(long = "target", value_name = "HOST:PORT", default_value = TARGET, value_delimiter = ',')]
    targets: Vec<String>,
    /// The value of the label `cluster`, which tells several clusters in one Prometheus apart
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// Log in as this user, who needs Describe permission on the cluster
    #[arg(long, requires = "password_file")]
    user: Option<String>,
    /// The file from which Prometheus reads the user's password
    #[arg(long, value_name = "FILE", requires = "user")]
    password_file: Option<String>,
    /// Use HTTPS, and trust the certificate authorities of the system
    #[arg(long)]
    tls: bool,
    /// Use HTTPS, and trust the certificate authority in this file
    #[arg(long, value_name = "FILE")]
    ca_file: Option<String>,
    #[command(flatten)]
    output: OutputFile,
}

impl Generate {
    /// Runs `sapwood generate`.
    pub fn run(&self) -> ExitCode {
        match self {
            Self::GrafanaDashboard(output) => output.write(DASHBOARD),
            Self::Alerts(alerts) => alerts.output.write(&alerts.text()),
            Self::PrometheusConfig(config) => config.output.write(&config.text()),
        }
    }
}

impl Alerts {
    fn text(&self) -> String {
        let Some(url) = &self.runbook_url else { return ALERTS.to_owned() };
        let link = Regex::new("runbook_url: .*(#[a-z]+).*").expect("the pattern is valid");
        let fixed = |found: &Captures<'_>| {
            format!("runbook_url: {}", quoted(&[url.as_str(), &found[1]].concat()))
        };
        link.replace_all(ALERTS, fixed).into_owned()
    }
}

/// Accepts a URL to which an alert can append its anchor. Prometheus would read braces as a
/// template.
fn page_url(text: &str) -> Result<String, &'static str> {
    if text.contains("://") && !text.contains(['#', ' ', '{']) {
        Ok(text.to_owned())
    } else {
        Err("expected a URL without an anchor, such as https://kafka.example.org:9644/runbooks")
    }
}

impl PrometheusConfig {
    fn text(&self) -> String {
        let targets: Vec<String> = self.targets.iter().map(|target| quoted(target)).collect();
        // The file ends with the targets, so the first line below continues their entry, and the
        // others continue the job.
        let mut text = SCRAPE_CONFIG.replace(&quoted(TARGET), &targets.join(", "));
        if let Some(cluster) = &self.cluster {
            text += &format!("        labels: {{cluster: {}}}\n", quoted(cluster));
        }
        if let Some((user, file)) = self.user.as_ref().zip(self.password_file.as_ref()) {
            let user = quoted(user);
            let file = quoted(file);
            text += &format!("    basic_auth: {{username: {user}, password_file: {file}}}\n");
        }
        if self.tls || self.ca_file.is_some() {
            text += "    scheme: https\n";
        }
        if let Some(file) = &self.ca_file {
            text += &format!("    tls_config: {{ca_file: {}}}\n", quoted(file));
        }
        text
    }
}

/// Returns the names and contents of all files that monitor a secured cluster. Prometheus logs in
/// as the user `prometheus`.
pub(super) fn monitoring_files(
    targets: Vec<String>,
    password: &str,
    authority: &str,
) -> [(&'static str, String); 5] {
    let config = PrometheusConfig {
        targets,
        user: Some("prometheus".into()),
        password_file: Some(PASSWORD_FILE.into()),
        ca_file: Some("ca.pem".into()),
        ..PrometheusConfig::default()
    };
    [
        ("prometheus.yml", config.text()),
        (PASSWORD_FILE, format!("{password}\n")),
        ("ca.pem", authority.into()),
        ("sapwood.rules.yml", ALERTS.into()),
        ("sapwood.json", DASHBOARD.into()),
    ]
}

/// Returns a quoted YAML string. Every JSON string is one.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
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
