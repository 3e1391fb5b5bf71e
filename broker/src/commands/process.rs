//! Finds the current user's processes that run this binary as a broker, and the settings that they
//! were started with.

use std::path::{Path, PathBuf};

use clap::Args;
use cli::terminal::TerminalArgs;
use config::{Sources, data_directory};
use rustix::process::{Pid, getuid};

use crate::commands::kafka_scripts::server_start;
use crate::process::DevOptions;
use crate::process::start::StartArguments;

/// The command line, environment and working directory of a process.
#[derive(Clone, Debug, Default)]
pub(super) struct Process {
    /// Its command line, including the program's name.
    words: Vec<String>,
    environment: Vec<(String, String)>,
    /// Its working directory, which the path of its configuration file is relative to.
    working_dir: PathBuf,
}

/// Returns the brokers that run as the current user, sorted by process id.
pub(super) fn brokers() -> impl Iterator<Item = (Pid, Process)> {
    let ours = std::env::current_exe().and_then(std::fs::canonicalize).ok();
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let broker = |entry: std::fs::DirEntry| {
        let number: i32 = entry.file_name().to_str()?.parse().ok()?;
        let path = entry.path();
        let is_other = u32::try_from(number) != Ok(std::process::id());
        let is_candidate = is_other && is_of_current_user(&path) && runs(&path, ours.as_deref()?);
        let process = is_candidate.then(|| Process::of(&path))?.filter(Process::is_broker)?;
        Some((Pid::from_raw(number)?, process))
    };
    let mut found: Vec<(Pid, Process)> = processes.filter_map(broker).collect();
    found.sort_unstable_by_key(|(pid, _)| pid.as_raw_nonzero());
    found.into_iter()
}

fn is_of_current_user(process: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata(process).is_ok_and(|info| info.uid() == getuid().as_raw())
}

/// Returns whether a process runs this binary, even if the file has been replaced by a newer one.
fn runs(process: &Path, ours: &Path) -> bool {
    let Ok(exe) = std::fs::read_link(process.join("exe")) else { return false };
    let exe = exe.to_string_lossy();
    Path::new(exe.trim_end_matches(" (deleted)")) == ours
}

impl Process {
    /// Reads the properties of a process from `/proc`.
    fn of(path: &Path) -> Option<Self> {
        let texts = |name: &str| -> Option<Vec<String>> {
            let bytes = std::fs::read(path.join(name)).ok()?;
            let texts = bytes.split(|byte| *byte == 0).filter(|text| !text.is_empty());
            Some(texts.map(|text| String::from_utf8_lossy(text).into_owned()).collect())
        };
        let pair = |text: String| {
            text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
        };
        Some(Self {
            words: texts("cmdline")?,
            environment: texts("environ")
                .unwrap_or_default()
                .into_iter()
                .filter_map(pair)
                .collect(),
            working_dir: std::fs::read_link(path.join("cwd")).unwrap_or_default(),
        })
    }

    /// Returns whether the process is `sapwood server start`, `sapwood dev`, or the script that
    /// starts a broker.
    fn is_broker(&self) -> bool {
        self.is_script()
            || matches!(self.command().as_slice(), ["dev", ..] | ["server", "start", ..])
    }

    fn is_script(&self) -> bool {
        let name = self.words.first().map(Path::new).and_then(Path::file_name);
        let name = name.and_then(|name| name.to_str()).unwrap_or_default();
        name.trim_end_matches(".sh") == "kafka-server-start"
    }

    /// Returns the arguments after the program's name, without the terminal flags, which may
    /// precede the command.
    fn command(&self) -> Vec<&str> {
        let pairs = self.words.iter().zip(self.words.iter().skip(1));
        let words = pairs.filter(|(before, _)| *before != "--color").map(|(_, word)| word.as_str());
        words
            .filter(|word| !matches!(*word, "-q" | "--quiet") && !word.starts_with("--color"))
            .collect()
    }

    /// Returns the sources of the broker's settings, read the way the broker reads them, or `None`
    /// if its file is gone.
    pub(super) fn sources(&self) -> Option<Sources> {
        let (file, overrides) = self.command_line_settings()?;
        let read = |file: PathBuf| {
            let path = self.working_dir.join(file);
            std::fs::read(&path).map(|bytes| (path, bytes))
        };
        Some(Sources {
            file: file.map(read).transpose().ok()?,
            environment: self.environment.clone(),
            overrides,
            lenient: true,
            data_directory: data_directory(&self.environment),
        })
    }

    /// Returns the configuration file on the command line, and the settings that take precedence
    /// over it.
    fn command_line_settings(&self) -> Option<(Option<PathBuf>, Vec<String>)> {
        if self.is_script() {
            let line = server_start::parse(self.words.iter().skip(1).cloned().collect()).ok()?;
            return Some((line.config, line.overrides));
        }
        match self.command().as_slice() {
            ["server", line @ ..] => {
                let start: StartArguments = parsed(line)?;
                Some((start.config.clone(), start.settings()))
            }
            line => Some((None, parsed::<DevOptions>(line)?.settings(&self.working_dir))),
        }
    }
}

/// Parses the arguments of a command in the same way as the binary does at startup.
fn parsed<A: Args>(line: &[&str]) -> Option<A> {
    let command = TerminalArgs::augment_args(A::augment_args(clap::Command::new("broker")));
    A::from_arg_matches(&command.try_get_matches_from(line).ok()?).ok()
}

#[cfg(test)]
impl Process {
    /// Returns a process with this command line.
    pub(super) fn with_command_line(line: &str) -> Self {
        Self { words: line.split(' ').map(str::to_owned).collect(), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use config::load;

    use super::*;

    #[test]
    fn brokers_are_distinguished_from_other_commands() {
        let is_broker = |line| Process::with_command_line(line).is_broker();
        assert!(is_broker("sapwood server start --config a"));
        assert!(is_broker("bin/kafka-server-start.sh a.properties"));
        assert!(is_broker("sapwood --quiet --color=never dev"));
        assert!(!is_broker("sapwood topic list"));
        assert!(!is_broker("sapwood server check-config a"));
    }

    #[test]
    fn a_brokers_settings_are_read_from_the_same_sources() {
        // Regression: `--node-id=2` was ignored if the file had id 1, so a command to stop broker 1
        // stopped broker 2.
        let working_dir = tempfile::tempdir().expect("a directory");
        fs::write(working_dir.path().join("one"), "node.id=1\n").expect("a file is written");
        let node = |line: &str, environment: &[(&str, &str)]| {
            let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
            let environment = environment.iter().map(pair).collect();
            let working_dir = working_dir.path().to_owned();
            let process = Process { environment, working_dir, ..Process::with_command_line(line) };
            let (settings, _) = load(&process.sources()?).into_settings().ok()?;
            Some(settings.broker().cluster.node_id.get())
        };
        for line in [
            "sapwood server start --config one --node-id 2",
            "sapwood server start --config=one --node-id=2 --quiet",
            "sapwood server start --config=one --override=node.id=2",
            "sapwood --color never server -q start --config=one --node-id=2",
            "sapwood dev --port=0 --override=node.id=2",
            "kafka-server-start.sh -name x one --override=node.id=2",
        ] {
            assert_eq!(node(line, &[]), Some(2), "{line}");
        }
        let line = "sapwood server start --config=one";
        assert_eq!(node(line, &[]), Some(1));
        assert_eq!(node(line, &[("SAPWOOD_NODE_ID", "2")]), Some(2));
        assert_eq!(node("sapwood server start --config gone", &[]), None);
    }
}
