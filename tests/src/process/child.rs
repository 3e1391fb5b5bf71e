//! A child process that writes its output to a file, and is killed on drop if it is still running.

use super::{signal, wait};
use anyhow::{Context, Result, bail};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

/// The maximum number of lines of a child's output that an error message shows.
const SHOWN_LINES: usize = 60;

/// A running child process.
#[derive(Debug)]
pub struct Child {
    name: String,
    inner: std::process::Child,
    log: PathBuf,
    ended: Option<ExitStatus>,
}

impl Child {
    /// Starts `command`, and appends its stdout and stderr to the file `log`.
    pub fn start(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        let file = File::options()
            .create(true)
            .append(true)
            .open(log)
            .with_context(|| format!("open {}", log.display()))?;
        let errors = file.try_clone().context("a second descriptor for the log")?;
        let inner = command
            .stdin(Stdio::null())
            .stdout(file)
            .stderr(errors)
            .spawn()
            .with_context(|| format!("start {name}: {command:?}"))?;
        Ok(Self { name: name.to_owned(), inner, log: log.to_owned(), ended: None })
    }

    /// The process id.
    pub fn pid(&self) -> u32 {
        self.inner.id()
    }

    /// The exit status, if it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        if self.ended.is_none() {
            self.ended = self.inner.try_wait().expect("a child process can be waited for");
        }
        self.ended
    }

    /// Waits until it ends by itself, and kills it if that takes longer than `limit`.
    pub fn wait(&mut self, limit: Duration) -> Result<ExitStatus> {
        let what = format!("{} to exit", self.name);
        match wait::until(&what, limit, || self.ended()) {
            Ok(status) => Ok(status),
            Err(late) => {
                self.kill();
                bail!("{late}\n{}", self.output_tail());
            }
        }
    }

    /// Sends SIGTERM, and waits for it to exit.
    pub fn stop(&mut self, limit: Duration) -> Result<ExitStatus> {
        if self.ended().is_none() {
            signal::terminate(self.pid());
        }
        self.wait(limit)
    }

    /// Kills it with SIGKILL, as a crash would, and reaps it.
    pub fn kill(&mut self) {
        if self.ended().is_none() {
            signal::kill(self.pid());
            self.ended = self.inner.wait().ok();
        }
    }

    /// All its output so far.
    pub fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// The end of its output, for an error message.
    pub fn output_tail(&self) -> String {
        let output = self.output();
        let lines: Vec<&str> = output.lines().collect();
        let shown = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
        format!("last output of {}:\n  {}", self.name, shown.join("\n  "))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.output_tail());
        }
        self.kill();
    }
}

/// Runs a command to completion, and returns its output. Kills it and fails after `limit`.
pub fn run(name: &str, command: &mut Command, limit: Duration) -> Result<(ExitStatus, String)> {
    let log = tempfile::NamedTempFile::new().context("a file for the output")?;
    let mut child = Child::start(name, command, log.path())?;
    let status = child.wait(limit)?;
    Ok((status, child.output()))
}

/// Runs a command that must succeed, and returns its output.
pub fn run_checked(name: &str, command: &mut Command, limit: Duration) -> Result<String> {
    let (status, output) = run(name, command, limit)?;
    if !status.success() {
        bail!("{name} exited with {status}: {command:?}\n{output}");
    }
    Ok(output)
}
