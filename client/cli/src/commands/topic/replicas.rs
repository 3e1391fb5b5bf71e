//! Changing the number of replicas of a topic.

use std::io::Write;

use client::admin::Admin;
use client::cluster::TopicSelection;
use protocol::ids::TopicName;

use crate::commands::placement;
use crate::failure::Failure;

/// Changes the number of replicas of each partition of the topic.
pub(crate) async fn replicate(
    admin: &Admin,
    name: &TopicName,
    factor: usize,
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    if !view.topics.contains_key(name) {
        return Err(Failure::usage(format!("topic \"{name}\" was deleted in the meantime")));
    }
    let mut planner = placement::survey(admin).await?.planner();
    planner.replicate(name, factor).map_err(|stuck| {
        let why = match view.brokers.len() {
            live if live < factor => format!("each needs its own broker; live brokers: {live}"),
            _ => format!("no other live broker that is not cordoned has room for {stuck}"),
        };
        Failure::usage(format!("topic \"{name}\" cannot have {}", counted(factor))).because(why)
    })?;
    let moves = planner.moves();
    if moves.is_empty() {
        return Ok(writeln!(out, "topic \"{name}\" already has {}", counted(factor))?);
    }
    if dry_run {
        return Ok(writeln!(out, "would change topic \"{name}\" to {}", counted(factor))?);
    }
    admin.reassign(&placement::targets(&moves)).await?;
    writeln!(out, "changed topic \"{name}\" to {}", counted(factor))?;
    if moves.iter().any(|one| one.added().next().is_some()) {
        writeln!(
            out,
            "new replicas are catching up; `sapwood topic describe {name}` shows the ISR"
        )?;
    }
    Ok(())
}

fn counted(factor: usize) -> String {
    match factor {
        1 => "1 replica per partition".into(),
        more => format!("{more} replicas per partition"),
    }
}
