//! Changing the number of replicas of a topic.

use std::io::Write;

use client::admin::Admin;
use client::cluster::Wanted;
use protocol::ids::{TopicName, TopicPartition};

use crate::commands::placement::Plan;
use crate::failure::Failure;

/// Changes the number of replicas of each partition of the topic.
pub(super) async fn replicate(
    admin: &Admin,
    name: &TopicName,
    factor: usize,
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    // Fetch all topics, since new replicas go to the brokers with the fewest replicas.
    let view = admin.cluster().refresh(Wanted::All).await?;
    let Some(topic) = view.topics.get(name) else {
        return Err(Failure::usage(format!("topic \"{name}\" was deleted in the meantime")));
    };
    if topic.partitions.iter().all(|partition| partition.replicas.len() == factor) {
        return Ok(writeln!(out, "topic \"{name}\" already has {}", counted(factor))?);
    }
    if view.brokers.len() < factor {
        let what = format!("topic \"{name}\" cannot have {}", counted(factor));
        let why = format!("each needs its own broker; live brokers: {}", view.brokers.len());
        return Err(Failure::usage(what).because(why));
    }
    let mut plan = Plan::new(&view);
    let moves = topic.partitions.iter().map(|partition| {
        let id = TopicPartition { topic: name.clone(), partition: partition.index };
        (id, plan.with_replicas(partition, factor))
    });
    let moves: Vec<_> = moves.collect();
    if dry_run {
        return Ok(writeln!(out, "would change topic \"{name}\" to {}", counted(factor))?);
    }
    admin.reassign(&moves).await?;
    writeln!(out, "changed topic \"{name}\" to {}", counted(factor))?;
    let copies = topic.partitions.iter().any(|partition| partition.replicas.len() < factor);
    if copies {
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
