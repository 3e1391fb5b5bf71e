//! `sapwood bench …`: load tests for any broker that speaks Kafka's protocol.
//!
//! There is one file per command. Commands that produce load turn their arguments into a
//! [`Plan`](crate::engine::Plan) and pass it to a `Session`, which runs it, shows its progress, and
//! writes the requested files.

mod args;
mod assess;
mod consume;
mod e2e;
mod outputs;
mod produce;
mod queue;
mod report;
mod run;
mod session;
mod topic;

use std::io::Write;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cli::Failure;

use args::ADVANCED;

/// Load-test any broker that speaks Kafka's protocol
///
/// Without a command, it tests the cluster for about a minute, with topics of its own that it
/// removes. It shows the highest sustainable rate, the latencies at half of it, what limits it, and
/// whether every record arrived.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
// Only some of the subcommands take a cluster, so they do not inherit its flags.
#[command(mut_args(|flag| flag.global(false)))]
#[command(mut_subcommands(list_advanced_flags_last))]
pub struct Bench {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    assess: assess::Assess,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Write records at a given rate or as fast as possible, and measure their latencies
    Produce(produce::Produce),
    /// Read records as fast as possible, and check those marked by `--verify`
    Consume(consume::Consume),
    /// Drain a topic with the members of a share group, and measure the rate
    Queue(queue::Queue),
    /// Write and read at the same time, measure end-to-end latencies, and check for lost records
    E2e(e2e::EndToEnd),
    /// Run an unmodified workload file of OpenMessaging's benchmark
    Run(run::Run),
    /// Turn a result into a page with charts
    Report(report::Report),
}

impl Bench {
    /// Runs the command to its end.
    pub fn run(self) -> ExitCode {
        cli::perform(async |out| match self.command {
            Some(command) => Box::pin(command.perform(out)).await,
            None => Box::pin(self.assess.run(out)).await,
        })
    }
}

impl Command {
    async fn perform(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Produce(produce) => produce.run(out).await,
            Self::Consume(consume) => consume.run(out).await,
            Self::Queue(queue) => queue.run(out).await,
            Self::E2e(both) => both.run(out).await,
            Self::Run(run) => run.run(out).await,
            Self::Report(report) => report.run(out),
        }
    }
}

/// Moves the advanced flags to the end, because `--help` orders its headings by their first flags.
fn list_advanced_flags_last(mut command: clap::Command) -> clap::Command {
    let flags = command.get_arguments().filter(|flag| flag.get_help_heading() == Some(ADVANCED));
    let ids: Vec<clap::Id> = flags.map(|flag| flag.get_id().clone()).collect();
    for id in ids {
        // `mut_arg` removes the flag, and appends it again.
        command = command.mut_arg(id, |flag| flag);
    }
    command
}
