//! `sapwood dev`: a broker for a laptop.
//!
//! It is the same broker as any other, with settings for development: it only listens on the
//! loopback address, keeps its data in the user's data directory (or in a temporary directory with
//! `--ephemeral`), and prints example commands.

use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use cli::terminal::{print_error, print_note};
use rustix::process::{Pid, getppid};

use super::logging::LogFormat;

/// The prefix of the setting for the console's port.
pub(super) const HTTP_LISTENER: &str = "http.listener=";

/// The prefix of the setting for the schema registry's port.
pub(super) const REGISTRY_LISTENER: &str = "schema.registry.listener=";

/// The address at which clients expect a schema registry.
pub(super) const REGISTRY_ADDRESS: &str = "127.0.0.1:8081";

/// The address for which the system picks a free port.
const FREE_ADDRESS: &str = "127.0.0.1:0";

/// The arguments of `sapwood dev`.
#[derive(Clone, Debug, clap::Args)]
pub struct DevOptions {
    /// The port to listen on, at 127.0.0.1; 0 picks free ones, also for the console and the schema
    /// registry
    #[arg(long, default_value_t = 9092)]
    pub port: u16,
    /// The number of brokers; several form a cluster, each in its own process, on this port and the
    /// following ones. Their controllers listen 1000 ports higher, and their consoles on the port
    /// of http.listener and the following ones
    #[arg(short, long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// The directory for the data [default: the user's data directory]
    #[arg(long, value_name = "DIR", conflicts_with = "ephemeral")]
    pub dir: Option<PathBuf>,
    /// Keep the data in a temporary directory and remove it at the end
    #[arg(long)]
    pub ephemeral: bool,
    /// Reject unknown topics instead of creating them on first use
    #[arg(long)]
    pub no_auto_create: bool,
    /// Run a sample web shop: JSON logs with two consumer groups, orders with a schema, and a queue
    /// of emails
    #[arg(long)]
    pub demo: bool,
    /// Set a configuration key, as in server.properties; schema.registry.listener=HOST:PORT moves
    /// the schema registry from port 8081
    #[arg(long = "override", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
    /// The format of the log
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT")]
    pub log_format: LogFormat,
    /// The format in which the addresses are printed once clients are served
    #[arg(short = 'o', long, value_enum, default_value_t, value_name = "FORMAT")]
    pub output: BannerFormat,
    /// Stop when the process that has started this one is gone, such as a killed test runner
    #[arg(long)]
    pub exit_with_parent: bool,
}

/// The format of the banner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum BannerFormat {
    /// Text with commands to try, for people
    #[default]
    Text,
    /// One line of JSON with stable field names, for programs
    Json,
}

impl DevOptions {
    /// Returns the process that this one must not outlive, if there is one. Call it early: a parent
    /// that has already ended has been replaced with init.
    pub(super) fn watched_parent(&self) -> Option<Pid> {
        if self.exit_with_parent { getppid() } else { None }
    }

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
            "schema.registry.enable=true".to_owned(),
            format!("{REGISTRY_LISTENER}{REGISTRY_ADDRESS}"),
        ];
        // A free port is meant for parallel brokers, whose other ports would collide too.
        if self.port == 0 {
            settings.push(format!("{HTTP_LISTENER}{FREE_ADDRESS}"));
            settings.push(format!("{REGISTRY_LISTENER}{FREE_ADDRESS}"));
        }
        settings.extend(self.overrides.iter().cloned());
        settings
    }

    /// Turns off the registry's port if another program has its default address. The broker works
    /// without it.
    pub(super) fn avoiding_busy_registry_port(mut self) -> Self {
        let is_chosen = self.overrides.iter().any(|setting| setting.starts_with(REGISTRY_LISTENER));
        if is_chosen || self.port == 0 {
            return self;
        }
        if let Err(error) = TcpListener::bind(REGISTRY_ADDRESS) {
            print_note(format!(
                "warning: cannot serve the schema registry on {REGISTRY_ADDRESS}: {error}. \
                 Choose another address with --override {REGISTRY_LISTENER}HOST:PORT"
            ));
            self.overrides.push(REGISTRY_LISTENER.to_owned());
        }
        self
    }
}

/// A temporary directory that is removed when the broker stops.
#[derive(Debug)]
pub(super) struct EphemeralDir(PathBuf);

impl EphemeralDir {
    /// Chooses the path. The broker creates the directory later, when a signal can no longer end
    /// the process without removing it. Fails if data would be stored elsewhere, and left behind.
    pub(super) fn choose(overrides: &[String]) -> Result<Self, String> {
        for setting in overrides {
            let key = setting.split('=').next().unwrap_or_default().trim();
            if ["log.dirs", "metadata.log.dir"].contains(&key) {
                return Err(format!("--ephemeral chooses the directory, so {key} cannot be set"));
            }
        }
        let parent = std::env::temp_dir();
        // `log.dirs` is a list.
        if parent.to_string_lossy().contains(',') {
            let parent = parent.display();
            return Err(format!(
                "{parent} has a comma in its path; set TMPDIR to another directory"
            ));
        }
        Ok(Self(parent.join(format!("sapwood-{}", uuid::Uuid::new_v4()))))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for EphemeralDir {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0)
            && error.kind() != io::ErrorKind::NotFound
        {
            print_error(format!("cannot remove {}: {error}", self.0.display()));
        }
    }
}
