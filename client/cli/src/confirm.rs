//! Asking for confirmation before data is destroyed.

use std::io::{self, IsTerminal, Write};

use clap::Args;
use client::untrusted::printable_lines;

use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of a destructive command.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct ConfirmArgs {
    /// Do not ask for confirmation; required in scripts
    #[arg(short, long)]
    yes: bool,
    /// Only show what would happen
    #[arg(long)]
    pub(super) dry_run: bool,
}

impl ConfirmArgs {
    /// Returns whether the user will be asked.
    pub(super) fn asks(self) -> bool {
        !self.yes
    }

    /// Asks the user to confirm a destructive operation. Without a terminal (in a script, a pipe,
    /// or a command over ssh) there is no way to ask, so `--yes` is required.
    pub(super) fn ask(self, brokers: &BrokerArgs, what: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        self.ask_about(&format!("cluster at {}", brokers.bootstrap()?), what)
    }

    /// Like [`ConfirmArgs::ask`], for a `target` that need not be a cluster.
    pub(super) fn ask_about(self, target: &str, what: &str) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        let what = &format!("{what} ({target})");
        let unchanged = Failure::usage("nothing was changed");
        if !io::stdin().is_terminal() {
            return Err(unchanged
                .because(format!("confirmation requires a terminal: {what}"))
                .advise("use --yes to proceed, or --dry-run to see what would happen"));
        }
        if confirmed(what)? { Ok(()) } else { Err(unchanged.advise("answer y, or use --yes")) }
    }
}

fn confirmed(what: &str) -> Result<bool, Failure> {
    eprint!("{} [y/N] ", printable_lines(what));
    io::stderr().flush().map_err(|error| Failure::other("ask", &error))?;
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer);
    read.map_err(|error| Failure::other("read the answer", &error))?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
