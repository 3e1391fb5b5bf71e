//! `sapwood man`: prints the manual pages, one for each command, from the same definition as
//! `--help`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap_mangen::Man;
use cli::Failure;

/// The arguments of `sapwood man`.
#[derive(Clone, Debug, clap::Args)]
pub struct Manual {
    /// Write a page for each command to this directory; without it, the top-level page is printed
    #[arg(value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl Manual {
    /// Runs `sapwood man`, generating the pages from `command`.
    pub fn run(&self, command: clap::Command) -> ExitCode {
        super::run_with_output(|out| match &self.dir {
            None => Ok(Man::new(command).render(&mut *out)?),
            Some(dir) => write_all(command, dir).map_err(|error| {
                Failure::other(&format!("write manual pages to {}", dir.display()), &error)
            }),
        })
    }
}

fn write_all(command: clap::Command, dir: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(dir)?;
    clap_mangen::generate_to(command, dir)
}
