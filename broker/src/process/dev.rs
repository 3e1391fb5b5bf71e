//! `sapwood dev`: a broker for a laptop.
//!
//! It is the same broker as any other, with settings for development: it only listens on the loopback address, keeps
//! its data in the user's data directory (or in a temporary directory with `--ephemeral`), and prints example commands.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use cli::BrokerArgs;

use super::demo::TOPIC;
use super::logging::LogFormat;

/// The arguments of `sapwood dev`.
#[derive(Clone, Debug, clap::Args)]
pub struct DevOptions {
    /// The port to listen on, at 127.0.0.1; 0 picks a free one
    #[arg(long, default_value_t = 9092)]
    pub port: u16,
    /// The number of brokers; several form a cluster, each in its own process, on this port and the following ones
    #[arg(short, long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// The directory for the data [default: the user's data directory, or /var/lib/sapwood for root]
    #[arg(long, value_name = "DIR", conflicts_with = "ephemeral")]
    pub dir: Option<PathBuf>,
    /// Keep the data in a temporary directory and remove it at the end
    #[arg(long)]
    pub ephemeral: bool,
    /// Reject unknown topics instead of creating them on first use
    #[arg(long)]
    pub no_auto_create: bool,
    /// Write ten JSON records per second to the topic "demo", as sample data
    #[arg(long)]
    pub demo: bool,
    /// Set a configuration key, as in server.properties
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
    /// The format of the log
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    pub log_format: LogFormat,
}

impl DevOptions {
    /// Returns the settings for a laptop, followed by those of `--override`.
    pub(crate) fn settings(&self, dir: &Path) -> Vec<String> {
        let listener = format!("PLAINTEXT://127.0.0.1:{}", self.port);
        let mut settings = vec![
            format!("listeners={listener}"),
            format!("advertised.listeners={listener}"),
            format!("log.dirs={}", dir.display()),
            format!("auto.create.topics.enable={}", !self.no_auto_create),
            // There are no other members to wait for, so the first consumer starts at once.
            "group.initial.rebalance.delay.ms=0".to_owned(),
        ];
        settings.extend(self.overrides.iter().cloned());
        settings
    }
}

/// A directory that is removed when the broker stops.
#[derive(Debug)]
pub(super) struct EphemeralDir(PathBuf);

impl EphemeralDir {
    pub(super) fn create() -> io::Result<Self> {
        let path = std::env::temp_dir().join(format!("sapwood-{}", uuid::Uuid::new_v4()));
        std::fs::create_dir_all(&path)?;
        Ok(Self(path))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for EphemeralDir {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}

/// Returns the text that is printed when the broker is ready.
pub(super) fn banner(
    address: &str,
    http: Option<SocketAddr>,
    dir: &Path,
    options: &DevOptions,
) -> String {
    let page = http.map_or_else(String::new, |http| format!("page     http://{http}/\n"));
    let brokers = brokers_flag(address, BrokerArgs::selects_default());
    let topics = match options.no_auto_create {
        false => "Topics are created on first use (--no-auto-create disables this).",
        true => "Unknown topics are refused (--no-auto-create).",
    };
    let demo = match options.demo {
        true => format!(
            "Topic \"{TOPIC}\" gets ten records per second and keeps them for an hour:\n\
             \x20 sapwood topic consume {TOPIC}{brokers}\n"
        ),
        false => String::new(),
    };
    format!(
        "sapwood {version} serves Kafka clients on {address}\n\
         data     {dir}\n\
         {page}\
         {topics}\n\
         {demo}\
         \n\
         Try, in another terminal:\n\
         \x20 sapwood topic create apache_logs -p 8{brokers}\n\
         \x20 echo 'hello, log' | sapwood topic produce apache_logs{brokers}\n\
         \x20 sapwood topic consume apache_logs -o start{brokers}\n",
        version = env!("CARGO_PKG_VERSION"),
        dir = dir.display(),
    )
}

/// Returns the flag that suggested commands need in order to reach this address. Without it, they could run on a profile's cluster.
pub(super) fn brokers_flag(address: &str, selects_default: bool) -> String {
    if selects_default && address.ends_with(":9092") {
        String::new()
    } else {
        format!(" -b {address}")
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        options: DevOptions,
    }

    #[test]
    fn the_banner_names_the_broker_only_if_it_is_not_the_default() {
        let options = |line: &[&str]| Line::parse_from([&["x"], line].concat()).options;
        let banner_for =
            |address: &str, line: &[&str]| banner(address, None, Path::new("/d"), &options(line));
        assert_eq!(
            [true, false].map(|it| brokers_flag("localhost:9092", it)),
            ["", " -b localhost:9092"]
        );
        let other = banner_for("127.0.0.1:19092", &["--demo"]);
        assert!(other.contains("consume apache_logs -o start -b 127.0.0.1:19092"), "{other}");
        assert!(other.contains("consume demo -b 127.0.0.1:19092"), "{other}");
        assert!(!banner_for("127.0.0.1:9092", &[]).contains("demo"));
    }
}
