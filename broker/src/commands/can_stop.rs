//! `sapwood server can-stop`: the check that a package makes before it restarts a node.

use std::process::ExitCode;

use clap::Args;
use cli::Failure;
use client::admin::Admin;

use crate::commands::own_client;
use crate::process::start::StartArguments;

/// Check that the node with this configuration can stop without affecting clients; uses the node's
/// own credentials
///
/// The command takes the arguments and environment variables that the node was started with. It
/// makes the checks of `sapwood cluster health --can-stop`, except that the only node of a cluster
/// may always stop, because waiting would not help its clients.
#[derive(Debug, Args)]
#[command(
    after_help = "Exit codes: 0 it can stop, 10 it cannot; with any other code, the answer is unknown."
)]
pub struct CanStop {
    #[command(flatten)]
    node: StartArguments,
}

impl CanStop {
    /// Runs `sapwood server can-stop`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |_| {
            let settings = self.node.load()?;
            let config = settings.broker();
            let cluster =
                own_client(config).map_err(|error| Failure::other("set up TLS", &error))?;
            cli::commands::node_can_stop(&Admin::new(cluster), config.cluster.node_id).await
        })
    }
}
