//! `sapwood cluster drain`, `balance` and `forget`: moving partitions between brokers, and removing brokers.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::Duration;

use clap::Args;
use client::admin::{Admin, RaftVoter};
use client::cluster::{ClusterView, Wanted};
use protocol::ids::NodeId;

use crate::brokers::BrokerArgs;
use crate::commands::placement::{Move, Plan};
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, counted};

/// The interval at which `--wait` checks the progress.
const LOOK: Duration = Duration::from_millis(500);

/// The arguments of `drain`.
#[derive(Debug, Args)]
pub struct Drain {
    /// Broker to move all partitions from
    #[arg(value_name = "BROKER")]
    broker: i32,
    #[command(flatten)]
    moving: MoveArgs,
}

/// The arguments of `balance`.
#[derive(Debug, Args)]
pub struct Balance {
    #[command(flatten)]
    moving: MoveArgs,
}

/// Arguments of both commands.
#[derive(Debug, Args)]
struct MoveArgs {
    /// Wait until all new replicas are in sync and the old ones are removed
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `forget`.
#[derive(Debug, Args)]
pub struct Forget {
    /// Node to remove
    #[arg(value_name = "NODE")]
    node: i32,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] =
    &[Column::text("partition"), Column::text("replicas"), Column::text("then")];

impl Drain {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (admin, leaving) = (self.moving.brokers.admin()?, NodeId(self.broker));
        let view = admin.cluster().refresh(Wanted::All).await?;
        registered(&admin, leaving).await?;
        let moves = Plan::new(&view).without(leaving).map_err(|stuck| {
            Failure::usage(format!("broker {leaving} cannot be drained"))
                .because(format!("no other live broker can take its replica of {stuck}"))
                .advise(format!(
                    "start another broker, or run `sapwood topic alter {} --replicas N`",
                    stuck.topic
                ))
        })?;
        let nothing = format!("broker {leaving} has no partitions");
        self.moving.carry_out(&admin, &view, &moves, &nothing, out).await
    }
}

impl Balance {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.moving.brokers.admin()?;
        let view = admin.cluster().refresh(Wanted::All).await?;
        let moves = Plan::new(&view).balanced();
        self.moving.carry_out(&admin, &view, &moves, "the brokers are balanced", out).await
    }
}

impl MoveArgs {
    /// Shows the plan, asks for confirmation, and starts the moves.
    async fn carry_out(
        &self,
        admin: &Admin,
        view: &ClusterView,
        moves: &[Move],
        nothing: &str,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        if moves.is_empty() {
            return Ok(writeln!(out, "{nothing}; there is nothing to move")?);
        }
        OutputArgs::default().print(out, &plan(view, moves))?;
        let count = counted(moves.len(), "partition");
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would reassign {count}")?);
        }
        self.confirm.ask(&format!("reassign {count}, and copy their records?"))?;
        admin.reassign(moves).await?;
        writeln!(
            out,
            "reassigning {count}; old replicas are removed once the new ones are in sync"
        )?;
        while self.wait && !is_done(admin, moves).await? {
            tokio::time::sleep(LOOK).await;
        }
        Ok(())
    }
}

fn plan(view: &ClusterView, moves: &[Move]) -> Listing {
    let listed = |ids: &[NodeId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let mut listing = Listing::new(COLUMNS);
    for (id, replicas) in moves {
        let before = view.partition(id).map(|partition| listed(&partition.replicas));
        listing.row([id.to_string().into(), before.into(), listed(replicas).into()]);
    }
    listing
}

/// Returns whether each partition has exactly its new replicas, all in sync. Deleted partitions count as done.
async fn is_done(admin: &Admin, moves: &[Move]) -> Result<bool, Failure> {
    let view = admin.cluster().refresh(Wanted::All).await?;
    Ok(moves.iter().all(|(id, wanted)| {
        let set = |ids: &[NodeId]| ids.iter().copied().collect::<BTreeSet<_>>();
        view.partition(id).is_none_or(|partition| {
            set(&partition.replicas) == set(wanted) && set(&partition.in_sync) == set(wanted)
        })
    }))
}

/// Returns whether a broker is up, or an error if it is not registered.
pub(in crate::commands) async fn registered(admin: &Admin, id: NodeId) -> Result<bool, Failure> {
    let brokers = admin.describe_cluster().await?.brokers;
    match brokers.iter().find(|broker| broker.id == id) {
        Some(broker) => Ok(!broker.fenced),
        None => {
            let ids = brokers.iter().map(|broker| broker.id.to_string()).collect::<Vec<_>>();
            Err(Failure::missing(format!("broker {id} does not exist"))
                .because(format!("registered brokers: {}", ids.join(", "))))
        }
    }
}

impl Forget {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (admin, node) = (self.brokers.admin()?, NodeId(self.node));
        let quorum = admin.quorum().await?;
        let voter = quorum.voters.iter().find(|voter| voter.node == node);
        let is_up = match registered(&admin, node).await {
            // The node was only a controller.
            Err(_) if voter.is_some() => false,
            known => known?,
        };
        let refused = || Failure::usage(format!("cannot forget node {node}"));
        if is_up {
            return Err(refused().because("it is running").advise("stop it first"));
        }
        let view = admin.cluster().refresh(Wanted::All).await?;
        let partitions = view.topics.values().flat_map(|topic| &topic.partitions);
        let keeps = partitions.filter(|partition| partition.replicas.contains(&node)).count();
        if keeps > 0 {
            let why = format!("it has replicas of {}", counted(keeps, "partition"));
            return Err(refused().because(why).advise(format!("sapwood cluster drain {node}")));
        }
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would forget node {node}")?);
        }
        self.confirm.ask(&format!("permanently forget node {node}?"))?;
        if let Some(voter) = voter {
            admin.remove_voter(&RaftVoter { node, directory: voter.directory }).await?;
            writeln!(out, "removed node {node} from the controller quorum")?;
        }
        if registered(&admin, node).await.is_ok() {
            admin.unregister_broker(node).await?;
        }
        Ok(writeln!(out, "forgot node {node}")?)
    }
}
