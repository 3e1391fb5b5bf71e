//! Changing the number of replicas of a topic.

use std::collections::BTreeSet;
use std::io::Write;

use client::admin::Admin;
use client::cluster::TopicSelection;
use protocol::acl::Operation;
use protocol::ids::TopicName;

use crate::commands::placement;
use crate::failure::Failure;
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
        planner.replicate(name, factor).map_err(|unplaced| {
            let reason = match view.brokers.len() {
                live if live < factor => format!("each needs its own broker; live brokers: {live}"),
                _ => format!("no other live broker that is not cordoned has space for {unplaced}"),
            };
            Failure::usage(format!("topic \"{name}\" cannot have {}", describe_factor(factor)))
                .because(reason)
        })?;
    }
    let moves = planner.moves();
    let changed: BTreeSet<_> =
        placement::targets(&moves).into_iter().map(|(partition, _)| partition.topic).collect();
    if dry_run && !moves.is_empty() {
        permissions::require_on_cluster(admin, Operation::Alter, "change the number of replicas")
            .await?;
    }
    if !dry_run {
        for moves in moves.chunks(MOVES_PER_REQUEST) {
            admin.reassign(&placement::targets(moves)).await?;
        }
    }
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

fn describe_factor(factor: usize) -> String {
    match factor {
        1 => "1 replica per partition".into(),
        more => format!("{more} replicas per partition"),
    }
}
