//! Runs the client commands without the broker:
//! `cargo run -p sapwood-cli --example sapwood-client -- topic list`.

use std::process::ExitCode;

use clap::Parser;

#[derive(Debug, Parser)]
struct Arguments {
    #[command(subcommand)]
    commands: sapwood_cli::Commands,
}

fn main() -> ExitCode {
    sapwood_cli::run(Arguments::parse().commands)
}
