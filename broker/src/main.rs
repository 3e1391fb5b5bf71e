//! `sapwood`: the broker, its command line and its load tester.

use std::process::ExitCode;

use broker::commands::install_shims::InstallShims;
use broker::commands::kafka_scripts;
use broker::commands::log::LogCommand;
use broker::commands::{
    CanStop, CheckConfig, Completion, ConfigCommand, Generate, Kubernetes, LinkCommand, Manual,
    Probe, RecoverQuorum, Secure,
};
use broker::migration::{Adopt, Migrate, Release, Restore};
use broker::process::{DevOptions, start};
use clap::{CommandFactory, FromArgMatches, Parser};
use clap_complete::CompleteEnv;
use cli::terminal::{self, TerminalArgs};

/// Uses mimalloc, because a broker constantly allocates and frees megabytes of memory.
///
/// Its feature `no_thp` keeps the kernel from backing small allocations with huge pages of 2 MB. An
/// idle broker uses 29 MB with them and 18 MB without (`bench/compare startup`), with the same CPU
/// time under load.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Getting-started hints for new users. The list of commands alone does not show where to begin.
const GETTING_STARTED: &str = "\
Getting started:
  sapwood dev                              Start a broker on 127.0.0.1:9092, without configuration
  echo hello | sapwood topic produce logs  Write a record
  sapwood topic consume logs -o start      Read it and wait for more

-b HOST:PORT selects another broker, before or after the command.";

/// A Kafka-compatible log broker, its command line and its load tester
///
/// Exit codes: 0 success, 1 failure, 2 invalid usage or configuration, 3 not found or already
/// exists, 4 permission denied, 5 no broker can be reached, 10 the cluster is not healthy.
#[derive(Debug, Parser)]
#[command(
    name = "sapwood",
    version,
    disable_help_subcommand = true,
    max_term_width = 100,
    after_help = GETTING_STARTED
)]
struct Arguments {
    #[command(flatten)]
    terminal: TerminalArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
#[expect(clippy::large_enum_variant, reason = "there is only one per process")]
enum Command {
    /// Run a broker for development: nothing to configure, topics are created on first use
    Dev(DevOptions),
    /// Run a broker from a configuration file
    #[command(subcommand)]
    Server(ServerCommand),
    #[command(flatten)]
    Client(cli::Commands),
    Migrate(Migrate),
    /// Copy a running Kafka cluster, and switch to the copy
    #[command(subcommand)]
    Link(LinkCommand),
    /// Inspect partitions on disk, even while a broker is running; changes nothing
    #[command(subcommand)]
    Log(LogCommand),
    Bench(bench::command::Bench),
    InstallShims(InstallShims),
    /// Write a Grafana dashboard, alert rules, or a Prometheus configuration
    #[command(subcommand)]
    Generate(Generate),
    /// Commands that the pods of the Helm chart run
    #[command(subcommand, hide = true)]
    Kubernetes(Kubernetes),
    /// Print a shell completion script
    Completion(Completion),
    /// Print the manual, or write a page for each command
    Man(Manual),
}

#[derive(Debug, clap::Subcommand)]
enum ServerCommand {
    /// Run a broker in the foreground until SIGTERM
    Start(start::StartArguments),
    /// Check whether a broker would start with a configuration, and print the resulting values
    CheckConfig(CheckConfig),
    Secure(Secure),
    Probe(Probe),
    CanStop(CanStop),
    RecoverQuorum(RecoverQuorum),
    Adopt(Adopt),
    Release(Release),
    Restore(Restore),
    /// Explain and list configuration keys
    #[command(subcommand)]
    Config(ConfigCommand),
}

impl ServerCommand {
    fn run(self) -> ExitCode {
        match self {
            Self::Start(arguments) => start::run(&arguments),
            Self::CheckConfig(check) => check.run(),
            Self::Secure(secure) => secure.run(),
            Self::Probe(probe) => probe.run(),
            Self::CanStop(check) => check.run(),
            Self::RecoverQuorum(recover) => recover.run(),
            Self::Adopt(adopt) => adopt.run(),
            Self::Release(release) => release.run(),
            Self::Restore(restore) => restore.run(),
            Self::Config(config) => config.run(),
        }
    }
}

fn main() -> ExitCode {
    match kafka_scripts::run_if_invoked() {
        Some(code) => code,
        None => sapwood(),
    }
}

fn sapwood() -> ExitCode {
    // If the shell requests completions, this prints them and exits.
    CompleteEnv::with_factory(Arguments::command).complete();
    let arguments = arguments();
    arguments.terminal.choose();
    match arguments.command {
        Command::Dev(arguments) => start::dev(&arguments),
        Command::Log(command) => command.run(),
        Command::Server(command) => command.run(),
        Command::Completion(completion) => completion.run(),
        Command::Man(manual) => manual.run(Arguments::command()),
        Command::Client(command) => cli::run(command),
        Command::Migrate(migrate) => migrate.run(),
        Command::Link(command) => command.run(),
        Command::Bench(command) => command.run(),
        Command::InstallShims(command) => command.run(),
        Command::Generate(generate) => generate.run(),
        Command::Kubernetes(command) => command.run(),
    }
}

/// Parses the command line. Exits on invalid usage, and after printing help.
fn arguments() -> Arguments {
    let color = terminal::color_of(std::env::args_os());
    let program = Arguments::command().color(color);
    let words = cli::move_leading_flags(&program, std::env::args_os());
    let matches = program.try_get_matches_from(&words).unwrap_or_else(|error| {
        // The request for help is an error too.
        if !error.use_stderr() {
            error.exit();
        }
        let _ = error.print();
        std::process::exit(cli::usage_exit(&words) as i32)
    });
    Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_command_has_a_flag_twice() {
        Arguments::command().debug_assert();
    }
}
