//! `sapwood install-shims`: creates links that let this binary run under the names of Kafka's
//! scripts.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use cli::Failure;

use super::kafka_scripts;

/// Create Kafka's scripts (kafka-topics.sh and the others) in a directory, as links to this binary
///
/// Each script also gets Confluent's name, without .sh.
///
/// Put the directory first in PATH, or use it where a program asks for Kafka's bin directory. Some
/// programs ask for the parent of that directory (KAFKA_HOME, or KAFKA_PATH in librdkafka's test
/// suite). For these, create the links in X/bin and give the program X. Existing files are kept,
/// unless --force is given.
#[derive(Debug, Args)]
pub struct InstallShims {
    /// The directory, which is created if it does not exist
    dir: PathBuf,
    /// Replace existing files that have the name of a script
    #[arg(long)]
    force: bool,
}

impl InstallShims {
    /// Creates the links, and prints them.
    pub fn run(&self) -> ExitCode {
        super::run_with_output(|out| self.links(out))
    }

    fn links(&self, out: &mut dyn Write) -> Result<(), Failure> {
        let binary = std::env::current_exe()
            .map_err(|error| Failure::other("find the path of this binary", &error))?;
        fs::create_dir_all(&self.dir).map_err(|error| self.failure("create", &self.dir, &error))?;
        let mut names = kafka_scripts::names();
        names.sort_unstable();
        let mut failed = Ok(());
        for name in names.into_iter().flat_map(|name| [format!("{name}.sh"), name.to_owned()]) {
            let path = self.dir.join(name);
            match self.link(&binary, &path) {
                Ok(outcome) => writeln!(out, "{outcome} {}", path.display())?,
                // Continue with the other links.
                Err(error) => failed = failed.and(Err(self.failure("link", &path, &error))),
            }
        }
        failed
    }

    /// Creates one link, and returns the outcome to print before its path.
    fn link(&self, binary: &Path, path: &Path) -> io::Result<&'static str> {
        let exists = fs::symlink_metadata(path).is_ok();
        if exists && fs::read_link(path).is_ok_and(|target| target == binary) {
            return Ok("already exists:");
        }
        if exists && self.force {
            fs::remove_file(path)?;
        }
        symlink(binary, path)?;
        Ok(if exists { "replaced" } else { "created" })
    }

    fn failure(&self, operation: &str, path: &Path, error: &io::Error) -> Failure {
        let failure = Failure::other(&format!("{operation} {}", path.display()), error);
        match error.kind() {
            io::ErrorKind::AlreadyExists => failure.advise("--force replaces it"),
            _ => failure,
        }
    }
}
