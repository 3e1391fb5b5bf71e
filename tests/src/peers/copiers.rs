//! Copiers: two processes that read the topic `from` and write to the topic `to` in transactions.
//! By default they run `tests/peers/python/copier.py` (librdkafka). That script also writes the
//! input and checks the copies, even if another program copies.

use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;

use super::{CONFLUENT_KAFKA, python_packages};
use crate::process::{Child, run_checked, wait, workspace};

const LIMIT: Duration = Duration::from_secs(120);
const NAMES: [&str; 2] = ["one", "two"];

/// A function that returns the command of a copier, given the bootstrap addresses and the copier's
/// name.
type MakeCommand = fn(&str, &str) -> Command;

/// Two copiers. [`Copiers::restart_exited`] restarts one that has died or has given up.
#[derive(Debug)]
pub struct Copiers {
    packages: PathBuf,
    bootstrap: String,
    /// The command of another copier program, instead of `copier.py`.
    other: Option<MakeCommand>,
    dir: TempDir,
    /// Empty until there are records to copy.
    running: Vec<Child>,
    restarts: usize,
}

impl Copiers {
    /// Installs the client. The copiers connect to the brokers at `bootstrap`.
    pub fn of(bootstrap: String) -> Result<Self> {
        let packages = python_packages("confluent-kafka", &[CONFLUENT_KAFKA])?;
        let other = None;
        let dir = tempfile::tempdir()?;
        let running = Vec::new();
        Ok(Self { packages, bootstrap, other, dir, running, restarts: 0 })
    }

    /// Like [`Copiers::of`], but the copiers run this command.
    pub fn with_command(bootstrap: String, other: MakeCommand) -> Result<Self> {
        Ok(Self { other: Some(other), ..Self::of(bootstrap)? })
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut python = Command::new("python3");
        python.arg("-u").arg(workspace().join("tests/peers/python/copier.py"));
        python.env("PYTHONPATH", &self.packages).arg(&self.bootstrap).args(arguments);
        python
    }

    fn run(&self, arguments: &[&str]) -> String {
        run_checked("copier.py", &mut self.command(arguments), LIMIT).expect("copier.py succeeds")
    }

    fn start(&self, name: &str) -> Child {
        let log = self.dir.path().join(format!("{name}.log"));
        let mut command = match self.other {
            Some(make) => make(&self.bootstrap, name),
            None => self.command(&["copy", name]),
        };
        Child::start(name, &mut command, &log).expect("a copier")
    }

    /// Writes the records with these numbers, and starts the copiers if necessary. Records are
    /// numbered from 0.
    pub fn fill(&mut self, numbers: Range<u32>) {
        self.run(&["fill", &numbers.start.to_string(), &numbers.end.to_string()]);
        if self.running.is_empty() {
            self.running = NAMES.iter().map(|name| self.start(name)).collect();
        }
    }

    /// Kills one of the two copiers.
    pub fn kill(&mut self, which: usize) {
        self.running[which].kill();
    }

    /// Restarts the copiers that have ended.
    pub fn restart_exited(&mut self) {
        for (which, name) in NAMES.iter().enumerate() {
            if self.running[which].ended().is_some() {
                self.running[which] = self.start(name);
                self.restarts += 1;
            }
        }
    }

    /// Checks that no copier has ever given up.
    pub fn assert_never_restarted(&mut self) {
        self.restart_exited();
        assert_eq!(self.restarts, 0, "a copier has exited with an error");
    }

    /// Waits until this many records are copied, and checks that each was copied once and in order.
    pub fn finish(&mut self, records: u32) {
        // The copiers may be far behind on a busy machine, so the time limit starts again whenever
        // they make progress.
        let mut copied = 0;
        while copied < records {
            let more = wait::until("more records to be copied", LIMIT, || {
                self.restart_exited();
                self.run(&["count"]).trim().parse().ok().filter(|count| *count > copied)
            });
            copied = more.unwrap_or_else(|error| panic!("{copied} of {records} records: {error}"));
        }
        let all = records.to_string();
        assert_eq!(self.run(&["check", &all]).trim(), "each once");
    }
}
