//! Repeating a command, with each output replacing the previous one.

use std::io::{self, IsTerminal, Write};
use std::ops::ControlFlow;

use clap::Args;

use crate::args::DurationArg;
use crate::failure::Failure;
use crate::output::{Tone, paint, terminal_height};
use crate::terminal::print_error;

/// The arguments of a command that can be repeated.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct WatchArgs {
    /// Repeat until interrupted
    #[arg(short, long)]
    watch: bool,
    /// Time between repetitions
    #[arg(long, value_name = "TIME", default_value = "2s", requires = "watch")]
    interval: DurationArg,
}

impl WatchArgs {
    /// Returns the arguments of a command that always repeats.
    pub(super) fn every(interval: DurationArg) -> Self {
        Self { watch: true, interval }
    }

    /// Returns whether to repeat the command.
    pub(super) fn is_on(self) -> bool {
        self.watch
    }

    /// Repeats `command` until it returns `Break` or standard output is closed. A failure is
    /// printed and does not end the loop, since the cluster may be available again the next time.
    pub(super) async fn repeat(
        self,
        out: &mut (dyn Write + Send),
        mut command: impl AsyncFnMut(&mut (dyn Write + Send)) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure> {
        loop {
            let mut output = Vec::new();
            let result = command(&mut output).await;
            show(out, &output)?;
            match result {
                Ok(ControlFlow::Break(())) => return Ok(()),
                Ok(ControlFlow::Continue(())) => {}
                Err(failure) => print_error(failure),
            }
            tokio::time::sleep(self.interval.0).await;
        }
    }
}

/// Prints the output of one run. On a terminal, it replaces the previous one.
fn show(out: &mut (dyn Write + Send), output: &[u8]) -> io::Result<()> {
    if !output.is_empty() && io::stdout().is_terminal() {
        // Move to the top left corner, and clear the screen. `out` would escape these codes.
        write!(io::stdout(), "\x1b[H\x1b[J")?;
    }
    match terminal_height() {
        Some(rows) => out.write_all(clipped(&String::from_utf8_lossy(output), rows).as_bytes())?,
        None => out.write_all(output)?,
    }
    out.flush()
}

/// Keeps the first lines of output that would scroll the headings off a terminal with this many
/// rows.
fn clipped(output: &str, rows: usize) -> String {
    let count = output.lines().count();
    if count < rows {
        return output.to_owned();
    }
    // One row is for the notice, and one for the cursor.
    let kept = rows.saturating_sub(2);
    let notice = format!("{} more lines do not fit; run it without --watch", count - kept);
    let lines = String::from_iter(output.split_inclusive('\n').take(kept));
    format!("{lines}{}\n", paint(Tone::Dim, &notice))
}
