//! `find-hanging`: finds hanging transactions.

use std::collections::BTreeSet;

use client::admin::{ActiveProducer, OpenTransaction, open_transactions};
use client::cluster::TopicSelection;
use client::error::Error;
use protocol::ids::{NodeId, ProducerId, TimestampMs, TopicName, TopicPartition};

use super::messages::failed;
use super::options::{MAX_TIMEOUT, SEARCHED_BROKER, SEARCHED_PARTITION, SEARCHED_TOPIC};
use super::{partition, reach};
use crate::clock;
use crate::kafka_scripts::argparse::Parsed;
use crate::kafka_scripts::java::sized_order;
use crate::kafka_scripts::{JavaException, LazyAdmin, Output, hash_order, partition_hash, table};

const MINUTE_MS: i64 = 60_000;
/// The number of partitions per request. Error messages include this number.
const BATCH: usize = 500;

pub(super) async fn run(
    parsed: &Parsed,
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<(), String> {
    let broker = parsed.number(&SEARCHED_BROKER).map(NodeId);
    if !parsed.has(&SEARCHED_TOPIC) && broker.is_none() {
        return Err("The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search".into());
    }
    if parsed.has(&SEARCHED_PARTITION) && !parsed.has(&SEARCHED_TOPIC) {
        return Err("The --partition argument requires --topic to be provided".into());
    }
    let partitions = if parsed.has(&SEARCHED_PARTITION) {
        vec![partition(parsed, &SEARCHED_TOPIC, &SEARCHED_PARTITION)?]
    } else {
        partitions(parsed, client, broker, output).await?
    };
    let now = clock::now();
    let timeout_ms = parsed.number(&MAX_TIMEOUT).unwrap_or(0_i64).saturating_mul(MINUTE_MS);
    let idle_since = TimestampMs(now.get().saturating_sub(timeout_ms));
    let mut open = Vec::new();
    for batch in partitions.chunks(BATCH) {
        let found = producers(client, batch, broker).await;
        let at = broker.map_or("Optional.empty".into(), |id| format!("Optional[{id}]"));
        let what =
            format!("Failed to describe producers for {} partitions on broker {at}", batch.len());
        let found = found.map_err(|error| failure_message(what, error))?;
        let found =
            sized_order(found, batch.len(), |(topic_partition, _)| partition_hash(topic_partition));
        open.extend(open_transactions(found, idle_since));
    }
    let hanging = hanging(client, in_order(&open)).await?;
    print(&hanging, now, output);
    Ok(())
}

fn failure_message(what: String, error: Error) -> String {
    failed(what, JavaException::from(error).message())
}

/// Returns the partitions of the given topic, or of all topics. If a broker is given, returns only
/// those with a replica on it.
async fn partitions(
    parsed: &Parsed,
    client: &LazyAdmin,
    broker: Option<NodeId>,
    output: &mut Output,
) -> Result<Vec<TopicPartition>, String> {
    const ALL: &str = "Failed to list topics";
    const ONE: &str = "Failed to describe 1 topics";
    let view = match parsed.text(&SEARCHED_TOPIC) {
        Some(name) => {
            reach(client, "listNodes", ONE, output).await?;
            let name = TopicName::new(&name).map_err(|error| failed(ONE, &error.to_string()))?;
            let view = client.admin.cluster().require(std::slice::from_ref(&name)).await;
            let view = view.map_err(|error| failure_message(ONE.into(), error))?;
            view.topics.get(&name).cloned().into_iter().collect::<Vec<_>>()
        }
        None => {
            reach(client, "listTopics", ALL, output).await?;
            let view = client.admin.cluster().refresh(TopicSelection::All).await;
            view.map_err(|error| failure_message(ALL.into(), error))?
                .topics
                .values()
                .cloned()
                .collect()
        }
    };
    let partitions = view.iter().flat_map(|topic| {
        let replicated = topic.partitions.iter().zip(topic.topic_partitions());
        let on_broker = replicated
            .filter(|(metadata, _)| broker.is_none_or(|id| metadata.replicas.contains(&id)));
        on_broker.map(|(_, partition)| partition)
    });
    Ok(partitions.collect())
}

async fn producers(
    client: &LazyAdmin,
    partitions: &[TopicPartition],
    broker: Option<NodeId>,
) -> Result<Vec<(TopicPartition, Vec<ActiveProducer>)>, Error> {
    let each = match broker {
        Some(id) => client.admin.describe_producers_on(id, partitions).await?,
        None => client.admin.describe_producers(partitions.iter().cloned()).await?,
    };
    // A single failure makes the whole command fail.
    each.into_iter().map(|(partition, producers)| Ok((partition, producers?))).collect()
}

/// Sorts transactions by producer, in the order of a `HashMap`.
fn in_order(open: &[OpenTransaction]) -> Vec<OpenTransaction> {
    let mut seen = BTreeSet::new();
    let producers: Vec<ProducerId> =
        open.iter().map(|one| one.producer.id).filter(|id| seen.insert(*id)).collect();
    let hash = |id: &ProducerId| {
        let id = id.get().cast_unsigned();
        (id ^ (id >> 32)) as u32
    };
    let producers = hash_order(producers, hash);
    let of_producer =
        |id: ProducerId| open.iter().filter(move |one| one.producer.id == id).cloned();
    producers.into_iter().flat_map(of_producer).collect()
}

async fn hanging(
    client: &LazyAdmin,
    open: Vec<OpenTransaction>,
) -> Result<Vec<OpenTransaction>, String> {
    let producers: BTreeSet<ProducerId> = open.iter().map(|one| one.producer.id).collect();
    let what = format!("Failed to list transactions for {} producers", producers.len());
    let ids = client.admin.transactional_ids(producers).await;
    let ids = ids.map_err(|error| failure_message(what, error))?;
    let what = format!("Failed to describe {} transactions", ids.len());
    client.admin.hanging(open, &ids).await.map_err(|error| failure_message(what, error))
}

fn print(hanging: &[OpenTransaction], now: TimestampMs, output: &mut Output) {
    let row = |one: &OpenTransaction| {
        let producer = &one.producer;
        let idle_ms = now.get() - producer.last_timestamp.get();
        [
            one.partition.topic.to_string(),
            one.partition.partition.to_string(),
            producer.id.to_string(),
            producer.epoch.to_string(),
            producer.coordinator_epoch.unwrap_or(-1).to_string(),
            one.since.to_string(),
            producer.last_timestamp.to_string(),
            (idle_ms / MINUTE_MS).to_string(),
        ]
    };
    let headings = [
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ];
    table::print(headings, &hanging.iter().map(row).collect::<Vec<_>>(), output);
}
