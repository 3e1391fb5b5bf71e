//! Changing the number of replicas of a topic.

use std::collections::BTreeSet;
use std::io::Write;

use client::admin::{Admin, ClusterInventory};
use client::cluster::TopicSelection;
use protocol::acl::Operation;
use protocol::ids::TopicName;
use protocol::placement::{Move, Planner};

use crate::commands::placement;
use crate::failure::Failure;
use crate::output::{counted, shortened, size};
use crate::permissions;

/// The maximum number of partitions in one request.
const MOVES_PER_REQUEST: usize = 1_000;

/// Changes the number of replicas of each partition of these topics, with one inventory of the
/// cluster for all of them.
pub(crate) async fn replicate(
    admin: &Admin,
    names: &[TopicName],
    factor: usize,
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let mut planner = placement::inventory(admin).await?.planner();
    for name in names {
        if !view.topics.contains_key(name) {
            return Err(Failure::usage(format!("topic \"{name}\" was deleted in the meantime")));
        }
        plan(&mut planner, name, factor, view.brokers.len())?;
    }
    let moves = planner.moves();
    let changed = topics_of(&moves);
    start(admin, &moves, dry_run).await?;
    for name in names {
        match (changed.contains(name), dry_run) {
            (false, _) => {
                writeln!(out, "topic \"{name}\" already has {}", describe_factor(factor))?
            }
            (true, true) => {
                writeln!(out, "would change topic \"{name}\" to {}", describe_factor(factor))?
            }
            (true, false) => {
                writeln!(out, "changed topic \"{name}\" to {}", describe_factor(factor))?
            }
        }
    }
    if let Some(name) =
        changed.first().filter(|_| !dry_run && moves.iter().any(|one| one.added().next().is_some()))
    {
        writeln!(
            out,
            "new replicas are catching up; `sapwood topic describe {name}` shows the ISR"
        )?;
    }
    Ok(())
}

/// Adds replicas to each partition of these topics that has fewer than `factor`, and leaves the
/// others alone. A partition that is moving counts with its target, so a second call adds nothing.
pub(super) async fn raise(
    admin: &Admin,
    names: &[TopicName],
    factor: usize,
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let inventory = placement::inventory(admin).await?;
    let lacking = topics_below(&inventory, factor);
    let mut planner = inventory.planner();
    for name in names.iter().filter(|name| lacking.contains(name)) {
        plan(&mut planner, name, factor, inventory.brokers.len())?;
    }
    let mut moves = planner.moves();
    // The planner also shrinks the other partitions of a topic, if they have more replicas.
    moves.retain(|one| one.replicas.len() > one.partition.replicas.len());
    let factor = describe_factor(factor);
    if moves.is_empty() {
        return Ok(writeln!(out, "no topic is left to raise to {factor}")?);
    }
    start(admin, &moves, dry_run).await?;

    let raised = Vec::from_iter(topics_of(&moves).iter().map(ToString::to_string));
    let verb = if dry_run { "would raise" } else { "raising" };
    let count = counted(raised.len(), "topic");
    let bytes = size(moves.iter().map(Move::bytes).sum());
    let names = shortened(raised).join(", ");
    writeln!(out, "{verb} {count} to {factor}, which copies {bytes}: {names}")?;
    if !dry_run {
        writeln!(
            out,
            "`sapwood cluster moves` shows the progress; afterwards, `sapwood cluster balance` spreads the leaders"
        )?;
    }
    Ok(())
}

/// Returns the topics with a partition that has fewer than `factor` replicas once its move is done.
fn topics_below(inventory: &ClusterInventory, factor: usize) -> BTreeSet<&TopicName> {
    let mut topics = BTreeSet::new();
    for (id, replicas) in &inventory.replicas {
        let count = match inventory.ongoing.get(id) {
            Some(moving) => moving.replicas.len().saturating_sub(moving.removing.len()),
            None => replicas.len(),
        };
        if count < factor {
            topics.insert(&id.topic);
        }
    }
    topics
}

/// Plans the replicas of one topic, in a cluster with `live` brokers.
fn plan(
    planner: &mut Planner,
    name: &TopicName,
    factor: usize,
    live: usize,
) -> Result<(), Failure> {
    planner.replicate(name, factor).map_err(|unplaced| {
        let reason = if live < factor {
            format!("each needs its own broker; live brokers: {live}")
        } else {
            format!("no other live broker that is not cordoned has space for {unplaced}")
        };
        Failure::usage(format!("topic \"{name}\" cannot have {}", describe_factor(factor)))
            .because(reason)
    })
}

/// Starts the moves. A dry run only checks the permission.
async fn start(admin: &Admin, moves: &[Move], dry_run: bool) -> Result<(), Failure> {
    if !dry_run {
        for moves in moves.chunks(MOVES_PER_REQUEST) {
            admin.reassign(&placement::targets(moves)).await?;
        }
    } else if !moves.is_empty() {
        permissions::require_on_cluster(admin, Operation::Alter, "change the number of replicas")
            .await?;
    }
    Ok(())
}

fn topics_of(moves: &[Move]) -> BTreeSet<&TopicName> {
    moves.iter().map(|one| &one.partition.id.topic).collect()
}

fn describe_factor(factor: usize) -> String {
    match factor {
        1 => "1 replica per partition".into(),
        more => format!("{more} replicas per partition"),
    }
}
