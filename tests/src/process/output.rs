//! The output of a command: standard output, standard error and exit code, captured separately.

use super::binary;
use anyhow::{Context, Result, ensure};
use std::process::{Command, Stdio};

/// A command that runs the binary under test, without the environment variables that configure
/// brokers or clients.
pub fn sapwood_command() -> Result<Command> {
    let mut command = Command::new(binary()?);
    remove_inherited_settings(&mut command);
    Ok(command)
}

/// Removes the inherited variables that configure brokers or clients. A broker would take the
/// tests' own switches, such as `SAPWOOD_BINARY`, for unknown settings, and refuse to start.
pub fn remove_inherited_settings(command: &mut Command) {
    let ours = |name: &String| name.starts_with("SAPWOOD_") || name.starts_with("KAFKA_");
    for (name, _) in std::env::vars().filter(|(name, _)| ours(name)) {
        command.env_remove(name);
    }
    // Times must not depend on the zone of the machine.
    command.env("TZ", "UTC");
}

/// The result of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CmdOutput {
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
    /// The exit code, or `None` if a signal ended it.
    pub code: Option<i32>,
}

impl CmdOutput {
    /// Runs `sapwood` with these arguments, in the environment of [`sapwood_command`].
    pub fn by_sapwood(arguments: &[&str]) -> Result<Self> {
        Self::by(sapwood_command()?.args(arguments))
    }

    /// Runs a command to completion, without input.
    pub fn by(command: &mut Command) -> Result<Self> {
        let output =
            command.stdin(Stdio::null()).output().with_context(|| format!("run {command:?}"))?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(Self {
            out: text(&output.stdout),
            err: text(&output.stderr),
            code: output.status.code(),
        })
    }
}

/// Runs `sapwood` with these arguments against the brokers at `bootstrap`, and returns its output.
/// It must succeed.
pub fn run_sapwood(bootstrap: &str, words: &str) -> Result<String> {
    let words: Vec<&str> = words.split(' ').chain(["-b", bootstrap]).collect();
    let printed = CmdOutput::by_sapwood(&words)?;
    ensure!(printed.code == Some(0), "{words:?}: {}", printed.err);
    Ok(printed.out)
}
