//! `--generate`: proposes an assignment for the partitions of some topics.
//!
//! Kafka's tool creates a new random assignment each time. Sapwood's tool uses the same planner as
//! `sapwood cluster balance`, and leaves replicas where they are if the result is balanced. Like
//! Kafka's tool, it ignores the sizes of partitions.

use std::collections::BTreeSet;

use client::cluster::{ClusterView, TopicSelection};
use protocol::ids::{NodeId, TopicName};
use protocol::placement::Planner;

use super::assignment::{self, Replicas, failed, invalid_input};
use super::options::{BROKER_LIST, DISABLE_RACK_AWARE, TOPICS_TO_MOVE_JSON_FILE};
use super::{existing, log_dirs, replicas_of};
use crate::commands::placement;
use crate::kafka_scripts::java::string_hash;
use crate::kafka_scripts::{
    JavaException, LazyAdmin, Output, Parsed, broker_ids, duplicates, json,
};

/// Prints the current and the proposed assignment.
pub(super) async fn generate(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), JavaException> {
    let text = json::file(&parsed.value(TOPICS_TO_MOVE_JSON_FILE)?.unwrap_or_default())?;
    let brokers = brokers(&parsed.value(BROKER_LIST)?.unwrap_or_default())?;
    let topics = topics(&text)?;
    client.reach("listNodes", output).await.map_err(JavaException::in_execution)?;
    let mut view = ClusterView::clone(&*client.admin.cluster().refresh(TopicSelection::All).await?);
    let topics: BTreeSet<TopicName> =
        existing(&view, topics)?.into_iter().map(|topic| topic.name.clone()).collect();
    view.topics.retain(|name, _| topics.contains(name));
    let current = current_replicas(&view);
    let dirs = log_dirs::current(client, replicas_of(&current, &view)).await?;
    view.brokers.retain(|id, _| brokers.contains(id));
    check_racks(&mut view, !parsed.has(DISABLE_RACK_AWARE))?;
    let proposed = proposed(&view)?;
    output.line("Current partition replica assignment");
    output.line(assignment::to_json(&current, &dirs));
    output.line("\nProposed partition reassignment configuration");
    output.line(assignment::to_json(&proposed, &Default::default()));
    Ok(())
}

fn brokers(list: &str) -> Result<Vec<NodeId>, JavaException> {
    let ids = list.trim_end_matches(',').split(',').map(broker_ids::parse);
    let ids = ids.collect::<Result<Vec<_>, _>>()?;
    let repeated = duplicates(&ids, broker_ids::hash);
    if repeated.is_empty() {
        Ok(ids)
    } else {
        let repeated = broker_ids::bracketed(&repeated);
        Err(failed(format!("Broker list contains duplicate entries: {repeated}")))
    }
}

fn topics(text: &str) -> Result<Vec<String>, JavaException> {
    let topics = assignment::topics(text)?;
    let repeated = duplicates(&topics, |topic| string_hash(topic));
    if repeated.is_empty() {
        Ok(topics)
    } else {
        let repeated = repeated.join(", ");
        let what = "List of topics to reassign contains duplicate entries";
        Err(failed(format!("{what}: [{repeated}]")))
    }
}

/// Returns the current replicas of all partitions in the view.
fn current_replicas(view: &ClusterView) -> Replicas {
    placement::partitions(view).into_iter().map(|one| (one.id, one.replicas)).collect()
}

/// Clears the racks if rack awareness is disabled. Otherwise, either all brokers or none must have
/// a rack.
fn check_racks(view: &mut ClusterView, is_rack_aware: bool) -> Result<(), JavaException> {
    if !is_rack_aware {
        for broker in view.brokers.values_mut() {
            broker.rack = None;
        }
    }
    let without = view.brokers.values().filter(|broker| broker.rack.is_none()).count();
    if without == 0 || without == view.brokers.len() {
        return Ok(());
    }
    Err(invalid_input(
        "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment without \
         rack information.",
    ))
}

/// Proposes replicas on the brokers of the view.
fn proposed(view: &ClusterView) -> Result<Replicas, JavaException> {
    let existing_replicas = current_replicas(view);
    let factor = existing_replicas.values().map(Vec::len).max().unwrap_or(0);
    let refused =
        |message: String| Err(JavaException::kafka("InvalidReplicationFactorException", message));
    match view.brokers.len() {
        0 if factor > 0 => {
            return refused(
                "All brokers are currently fenced, or have all their log directories cordoned."
                    .into(),
            );
        }
        count if count < factor => {
            return refused(format!(
                "The target replication factor of {factor} cannot be reached because only {count} broker(s) are registered."
            ));
        }
        _ => {}
    }
    let mut planner = Planner::new(placement::brokers(view), placement::partitions(view));
    for unlisted in planner.loads().into_keys().filter(|id| !view.brokers.contains_key(id)) {
        planner.drain(unlisted).expect("there are enough brokers for all replicas");
    }
    planner.balance();
    Ok(existing_replicas.into_iter().chain(placement::targets(&planner.moves())).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use client::Address;
    use client::cluster::{Broker, Partition, Topic};
    use protocol::ids::{LeaderEpoch, PartitionIndex, TopicId};

    use super::*;

    /// Returns the proposal for these topics and brokers: the replicas of each partition, by topic.
    fn proposal(
        brokers: &[i32],
        topics: &[&[&[i32]]],
    ) -> Result<Vec<Vec<Vec<i32>>>, JavaException> {
        let broker = |id: &i32| {
            let id = NodeId(*id);
            (id, Broker { id, address: Address::new("localhost", 9092), rack: None })
        };
        let topic = |(number, partitions): (usize, &&[&[i32]])| {
            let partition = |(index, replicas): (i32, &&[i32])| Partition {
                index: PartitionIndex(index),
                leader: None,
                leader_epoch: LeaderEpoch::NONE,
                replicas: replicas.iter().copied().map(NodeId).collect(),
                in_sync: Vec::new(),
                offline: Vec::new(),
            };
            let name = TopicName::new(&format!("topic{number}")).expect("a valid name");
            let partitions = (0..).zip(*partitions).map(partition).collect();
            let id = TopicId::ZERO;
            (name.clone(), Arc::new(Topic { name, id, internal: false, partitions }))
        };
        let view = ClusterView {
            brokers: brokers.iter().map(broker).collect(),
            topics: topics.iter().enumerate().map(topic).collect(),
            ..ClusterView::default()
        };
        let mut proposal = vec![Vec::new(); topics.len()];
        for (id, replicas) in proposed(&view)? {
            let topic: usize = id.topic["topic".len()..].parse().expect("its number");
            proposal[topic].push(replicas.iter().map(|id| id.get()).collect());
        }
        Ok(proposal)
    }

    #[test]
    fn only_topics_that_are_not_spread_are_moved() {
        let topics: [&[&[i32]]; 2] = [&[&[1, 2], &[2, 3], &[3, 1]], &[&[1], &[1], &[1]]];
        let proposal = proposal(&[1, 2, 3], &topics).expect("there are enough brokers");
        assert_eq!(proposal[0], [[1, 2], [2, 3], [3, 1]]);
        let mut second = proposal[1].concat();
        second.sort_unstable();
        assert_eq!(second, [1, 2, 3]);
    }

    #[test]
    fn brokers_that_are_not_listed_get_no_replicas() {
        let proposal = proposal(&[2, 4], &[&[&[1, 2], &[3, 1]]]).expect("there are enough");
        for replicas in &proposal[0] {
            let mut replicas = replicas.clone();
            replicas.sort_unstable();
            assert_eq!(replicas, [2, 4]);
        }
        let refused = self::proposal(&[2], &[&[&[1, 2]]]).expect_err("one broker is too few");
        assert!(refused.message().contains("only 1 broker(s)"), "{refused}");
    }
}
