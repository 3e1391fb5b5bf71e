//! `sapwood cluster drain`, `balance` and `forget`: moving partitions between brokers, and removing brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use clap::Args;
use client::admin::{Admin, RaftVoter};
use client::cluster::Wanted;
use protocol::ids::NodeId;
use protocol::placement::{Load, Move, Partition, Planner};

use crate::brokers::BrokerArgs;
use crate::commands::placement;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, counted, size};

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

const MOVE_COLUMNS: &[Column] = &[
    Column::text("partition"),
    Column::text("replicas"),
    Column::text("new_replicas"),
    Column::number("copied_bytes"),
];

const BROKER_COLUMNS: &[Column] = &[
    Column::number("broker"),
    Column::text("size"),
    Column::text("replicas"),
    Column::text("leaders"),
];

impl Drain {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (admin, leaving) = (self.moving.brokers.admin()?, NodeId(self.broker));
        registered(&admin, leaving).await?;
        let drain = |planner: &mut Planner| {
            planner.drain(leaving).map_err(|stuck| {
                Failure::usage(format!("broker {leaving} cannot be drained"))
                    .because(format!("no other live broker can take its replica of {stuck}"))
                    .advise(format!(
                        "start another broker, free disk space, or run `sapwood topic alter {} --replicas N`",
                        stuck.topic
                    ))
            })
        };
        let nothing = format!("broker {leaving} has no partitions");
        self.moving.carry_out(&admin, drain, &nothing, out).await
    }
}

impl Balance {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.moving.brokers.admin()?;
        let balance = |planner: &mut Planner| {
            planner.balance();
            Ok(())
        };
        self.moving.carry_out(&admin, balance, "the brokers are balanced", out).await
    }
}

impl MoveArgs {
    /// Makes a plan and shows it, asks for confirmation, and starts the moves.
    async fn carry_out(
        &self,
        admin: &Admin,
        plan: impl FnOnce(&mut Planner) -> Result<(), Failure>,
        nothing: &str,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let mut planner = placement::planner(admin).await?;
        let before = planner.loads();
        plan(&mut planner)?;
        let moves = planner.moves();
        if moves.is_empty() {
            match admin.reassignments().await?.len() {
                0 => writeln!(out, "{nothing}; there is nothing to move")?,
                count => writeln!(
                    out,
                    "still reassigning {}; no further moves are needed",
                    counted(count, "partition")
                )?,
            }
            return self.wait_for(admin, &moves).await;
        }
        for listing in [moves_listing(&moves), loads_listing(&before, &planner.loads())] {
            OutputArgs::default().print(out, &listing)?;
            writeln!(out)?;
        }
        let count = counted(moves.len(), "partition");
        let copied = size(moves.iter().map(Move::bytes).sum());
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would reassign {count} and copy {copied}")?);
        }
        self.confirm.ask(&format!("reassign {count} and copy {copied}?"))?;
        admin.reassign(&placement::targets(&moves)).await?;
        writeln!(
            out,
            "reassigning {count}; old replicas are removed once the new ones are in sync"
        )?;
        self.wait_for(admin, &moves).await
    }

    /// With `--wait`, waits for these moves and for earlier ones, which the plan has assumed to be complete.
    async fn wait_for(&self, admin: &Admin, moves: &[Move]) -> Result<(), Failure> {
        let should_wait = self.wait && !self.confirm.dry_run;
        while should_wait
            && !(admin.reassignments().await?.is_empty() && is_done(admin, moves).await?)
        {
            tokio::time::sleep(LOOK).await;
        }
        Ok(())
    }
}

fn moves_listing(moves: &[Move]) -> Listing {
    let listed = |ids: &[NodeId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let mut listing = Listing::new(MOVE_COLUMNS);
    for one in moves {
        let [before, after] =
            [&one.partition.replicas, &one.replicas].map(|ids| listed(ids).into());
        let copied = Cell::bytes(one.bytes().try_into().ok());
        listing.row([one.partition.id.to_string().into(), before, after, copied]);
    }
    listing
}

fn loads_listing(before: &BTreeMap<NodeId, Load>, after: &BTreeMap<NodeId, Load>) -> Listing {
    let mut listing = Listing::new(BROKER_COLUMNS);
    for ((id, before), after) in before.iter().zip(after.values()) {
        listing.row([
            (*id).into(),
            format!("{} -> {}", size(before.bytes), size(after.bytes)).into(),
            format!("{} -> {}", before.replicas, after.replicas).into(),
            format!("{} -> {}", before.leaders, after.leaders).into(),
        ]);
    }
    listing
}

/// Returns whether each partition has exactly its new replicas, all in sync. Deleted partitions count as done.
async fn is_done(admin: &Admin, moves: &[Move]) -> Result<bool, Failure> {
    let view = admin.cluster().refresh(Wanted::All).await?;
    Ok(moves.iter().all(|Move { partition: Partition { id, .. }, replicas: wanted }| {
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
