//! The command line.
//!
//! - [`commands`]: Sapwood's own commands, with one file each;
//! - [`kafka_scripts`]: `kafka-topics.sh` and similar tools, with the same output as Kafka's;
//! - the rest is shared by commands: arguments, output, failures.
//!
//! A command must start in about a millisecond. It uses one thread, one connection if possible, and
//! only requests data that it prints.

mod args;
mod brokers;
mod clock;
mod closed_pipe;
pub mod commands;
pub mod complete;
mod confirm;
mod denials;
mod dump_file;
mod escape;
mod failure;
mod filter;
mod format;
pub mod kafka_scripts;
mod leading_flags;
mod lines;
pub mod output;
mod parse;
pub mod permissions;
mod profiles;
mod progress;
mod signals;
pub mod terminal;
mod unprinted;
mod watch;
pub mod yaml;

use std::ffi::OsString;
use std::io::{self, Write};
use std::pin::Pin;
use std::process::ExitCode;
use std::time::Duration;

use tokio::runtime::Runtime;

pub use args::{AcksArg, Codec, DurationArg};
pub use brokers::BrokerArgs;
pub use clock::local_zone;
pub use commands::Commands;
pub use failure::{Exit, Failure};
pub use leading_flags::move_leading_flags;
pub use parse::{key_value, setting};
pub use progress::Status;
pub use signals::{Signals, may_ignore_hangup};

/// Runs a command on its own runtime, with standard output and standard error.
pub fn run(commands: Commands) -> ExitCode {
    perform_raw(async |out| {
        let mut text = output::Escaping(out);
        let out: &mut (dyn Write + Send) =
            if commands.prints_records() { text.0 } else { &mut text };
        commands.run(out).await
    })
}

/// Runs an operation on its own runtime, with standard output for text. Prints a failure to
/// standard error.
pub fn perform(
    operation: impl AsyncFnOnce(&mut (dyn Write + Send)) -> Result<(), Failure>,
) -> ExitCode {
    perform_raw(async |out| operation(&mut output::Escaping(out)).await)
}

/// Like [`perform`], but passes all bytes to standard output unchanged.
fn perform_raw(
    operation: impl AsyncFnOnce(&mut (dyn Write + Send)) -> Result<(), Failure>,
) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return report(&Failure::other("start", &error)),
    };
    let mut out = io::BufWriter::with_capacity(64 << 10, io::stdout());
    let done = block_on(&runtime, operation(&mut out));
    let done = done.and_then(|()| out.flush().map_err(Failure::from));
    shut_down(runtime);
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            // Flush the output that the command wrote before it failed.
            let _ = out.flush();
            report(&failure)
        }
    }
}

/// Runs the main future of a process to completion.
///
/// tokio's own `block_on` is compiled three times for each future, and a command's future takes
/// about 100 KB. Boxing the future avoids that, which makes the program two megabytes smaller.
pub fn block_on<T>(runtime: &Runtime, operation: impl Future<Output = T>) -> T {
    let operation: Pin<Box<dyn Future<Output = T> + '_>> = Box::pin(operation);
    runtime.block_on(operation)
}

/// Ends a runtime without waiting long for a thread that may still be reading standard input.
///
/// The other threads must end first: detaching a thread while it ends can crash the process (glibc
/// bug 19951).
fn shut_down(runtime: Runtime) {
    runtime.shutdown_timeout(Duration::from_millis(100));
}

/// Returns the exit code for a command line that cannot be parsed. For `cluster diff`, the usual
/// code means a difference.
pub fn usage_exit(words: &[OsString]) -> Exit {
    let is_diff = words.iter().skip_while(|word| *word != "cluster").any(|word| word == "diff");
    if is_diff { Exit::Failed } else { Exit::Usage }
}

fn report(failure: &Failure) -> ExitCode {
    if !failure.is_silent() {
        terminal::print_error(failure);
    }
    failure.exit().into()
}

/// The kind of this build: `release` if it is optimized, otherwise `debug`.
pub const BUILD: &str = env!("SAPWOOD_BUILD");

/// Returns the note that brokers and load tests print if this build is not optimized.
pub fn unoptimized_note() -> Option<&'static str> {
    if BUILD == "release" {
        return None;
    }
    Some("This build is not optimized. To measure or deploy Sapwood, use `cargo build --release`.")
}
