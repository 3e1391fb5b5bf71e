//! `sapwood kubernetes`: the commands that the pods of the Helm chart run, because the image has no
//! shell.
//!
//! A broker's `node.id` is the index of its pod. The StatefulSet and a Lease share one name, and
//! each broker's Service has the name of its pod. `docs/decisions/kubernetes.md` explains the
//! design.

mod api;
mod cluster;
mod guard;
mod prepare;
mod restore;
mod scale;
mod webhook;

use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand;
use cli::{Failure, Signals};
use protocol::ids::NodeId;

/// The interval at which a command checks a condition that it waits for.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The commands for Kubernetes.
#[derive(Debug, Subcommand)]
pub enum Kubernetes {
    /// Write the configuration of a pod's broker (init container)
    Prepare(prepare::Prepare),
    /// Fill a pod's volume from a backup, until the restored cluster runs (init container)
    Restore(Box<restore::RestoreVolume>),
    /// Refuse to stop a broker's pod while clients would notice (admission webhook)
    Guard(guard::Guard),
    /// Refuse changes that cannot work, and drain the brokers that an upgrade removes
    PreUpgrade(scale::PreUpgrade),
    /// Wait for the pods, forget removed brokers, and move partitions to new ones
    PostUpgrade(scale::PostUpgrade),
}

impl Kubernetes {
    /// Runs the command.
    pub fn run(self) -> ExitCode {
        cli::perform(async |_| {
            // The first process of a container ignores the signals that it does not handle.
            let mut signals = Signals::new();
            let command = async {
                match self {
                    Self::Prepare(prepare) => prepare.run().await,
                    Self::Restore(restore) => restore.run().await,
                    Self::Guard(guard) => guard.run().await,
                    Self::PreUpgrade(hook) => hook.run().await,
                    Self::PostUpgrade(hook) => hook.run().await,
                }
            };
            tokio::select! {
                done = Box::pin(command) => done,
                _ = signals.next() => Err(Failure::failed("stopped by a signal")),
            }
        })
    }
}

/// Returns the id of the broker in a pod.
fn node_id(pod: &str) -> Result<NodeId, Failure> {
    let index = pod.rsplit_once('-').and_then(|(_, index)| index.parse().ok());
    index.map(NodeId).ok_or_else(|| {
        Failure::usage(format!("pod {pod:?} does not belong to a StatefulSet"))
            .because("its name does not end with an index")
    })
}
