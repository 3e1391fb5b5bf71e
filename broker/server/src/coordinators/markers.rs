//! Markers: tell the partitions of a transaction how it has ended.
//!
//! The coordinator sends the markers once its decision is on disk. This task resends them until
//! each partition's leader has written its marker to all replicas, even if leaders change, and then
//! reports to the coordinator. If the coordinator moves to another broker, that broker starts over.
//!
//! Each transactional id has one delivery at a time. Before `transaction.version` 2, a producer
//! reuses its epoch for the next transaction, so a repeated marker would end that transaction.
//! A marker that was given up can still arrive, so it names the leader epoch that it is meant for,
//! and has a [fencing token](super::marker_fencing).
//!
//! A topic in the trash cannot receive a marker. Its [history](engine::metadata::History) keeps it
//! instead, before the transaction completes.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut, Bytes};
use engine::controller::StoreMissedMarkers;
use engine::metadata::{Image, MissedMarker};
use engine::txn::{Markers, Output, TransactionalId};
use futures::FutureExt;
use futures::future::join_all;
use protocol::control::Outcome;
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{
    ProducerId as WireProducerId, TopicName as WireTopicName, WriteTxnMarkersRequest,
};
use protocol::tags;
use protocol::{ErrorCode, StrBytes};
use tokio::task::JoinSet;

use super::Coordinators;
use super::coordinator_map::Outbox;
use super::transactions::by_topic;

/// The first delay before a marker is sent again. It doubles up to [`BACKOFF_MAX`].
const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

const VERSION: i16 = 2;

/// The lowest level of `transaction.version` at which markers bump the producer epoch.
const EPOCH_BUMP_VERSION: i8 = 2;

/// The decision of a coordinator for one transactional id.
struct Delivery {
    partition: PartitionIndex,
    /// The leader epoch of the coordinator's partition.
    epoch: LeaderEpoch,
    markers: Markers,
}

/// The coordinator's partition and the transactional id.
type DeliveryKey = (PartitionIndex, TransactionalId);

/// Runs until it is aborted, which also aborts its deliveries.
pub(super) async fn run(coordinators: Arc<Coordinators>, mut outbox: Outbox<Output>) {
    let mut deliveries = JoinSet::new();
    // The deliveries in progress, each with the delivery that is queued behind it.
    let mut in_flight: BTreeMap<DeliveryKey, Option<Delivery>> = BTreeMap::new();
    loop {
        let next = tokio::select! {
            outgoing = outbox.recv() => match outgoing {
                Some(outgoing) => match outgoing.content {
                    Output::Markers(markers) => {
                        Some(Delivery { partition: outgoing.partition, epoch: outgoing.epoch, markers })
                    }
                    Output::Reply(..) => None,
                },
                None => return,
            },
            Some(done) = deliveries.join_next() => {
                let key = done.expect("a delivery catches its panics");
                in_flight.remove(&key).flatten()
            }
        };
        let Some(delivery) = next else { continue };
        match in_flight.entry((delivery.partition, delivery.markers.id.clone())) {
            Entry::Occupied(mut busy) => drop(busy.insert(Some(delivery))),
            Entry::Vacant(free) => {
                let key = free.key().clone();
                let coordinators = Arc::clone(&coordinators);
                free.insert(None);
                drop(deliveries.spawn(async move {
                    // After a panic, the coordinator requests the undelivered markers again.
                    let _ = AssertUnwindSafe(deliver(&coordinators, delivery)).catch_unwind().await;
                    key
                }));
            }
        }
    }
}

async fn deliver(coordinators: &Coordinators, delivery: Delivery) {
    let Delivery { partition, epoch, markers } = delivery;
    let is_ours = || {
        let image = coordinators.node.image();
        let state =
            image.topic(TopicName::TRANSACTION_STATE).and_then(|one| one.partition(partition));
        state.is_some_and(|state| state.leader_epoch == epoch)
    };
    let mut remaining = markers.partitions.clone();
    let mut backoff = BACKOFF_MIN;
    while is_ours() && coordinators.transactions.awaits(partition, &markers) {
        remaining = write(coordinators, epoch.get(), &markers, remaining).await;
        if remaining.is_empty() {
            return coordinators.transactions.written(partition, markers);
        }
        tokio::time::sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
}

/// Sends the markers to each leader once. Returns the partitions that still need a marker, which
/// excludes deleted partitions.
async fn write(
    coordinators: &Coordinators,
    coordinator_epoch: i32,
    markers: &Markers,
    partitions: BTreeSet<TopicPartition>,
) -> BTreeSet<TopicPartition> {
    let image = coordinators.node.image();
    let mut leaders: BTreeMap<NodeId, BTreeSet<TopicPartition>> = BTreeMap::new();
    let mut remaining = BTreeSet::new();
    let missed = missed(&image, markers);
    for one in partitions {
        if missed.contains_key(&one.topic) {
            remaining.insert(one);
            continue;
        }
        let known = image.topic(&one.topic).and_then(|topic| topic.partition(one.partition));
        match known.map(|partition| partition.leader) {
            Some(Some(leader)) => drop(leaders.entry(leader).or_default().insert(one)),
            Some(None) => drop(remaining.insert(one)),
            None => {}
        }
    }
    let writes = leaders.into_iter().map(async |(leader, partitions)| {
        let node = &coordinators.node;
        let token = coordinators.marker_fencing.token_field(node.id, node.peers.epoch());
        let request = request(&image, coordinator_epoch, token, markers, &partitions);
        // An unreachable leader is replaced without being fenced, and never responds.
        let is_obsolete = |current: &Image| have_new_leader_epochs(&partitions, &image, current);
        match node.peers.call_until_obsolete(leader, &request, VERSION, is_obsolete).await {
            Ok(response) => {
                let topics = response.markers.iter().flat_map(|marker| &marker.topics);
                let written = topics.flat_map(|topic| {
                    let done = topic.partitions.iter().filter(|one| needs_no_retry(one.error_code));
                    done.map(|one| (topic.name.as_str(), one.partition_index))
                });
                let written: BTreeSet<(&str, i32)> = written.collect();
                let is_remaining =
                    |one: &TopicPartition| !written.contains(&(&one.topic, one.partition.get()));
                partitions.into_iter().filter(is_remaining).collect()
            }
            Err(_) => {
                coordinators.marker_fencing.bump_generation();
                partitions
            }
        }
    });
    let store_missed = async {
        if !missed.is_empty() {
            // The next attempt sees in the metadata whether this has worked.
            drop(
                coordinators
                    .node
                    .controller
                    .submit(StoreMissedMarkers { markers: Vec::from_iter(missed) })
                    .await,
            );
        }
    };
    let (unwritten, ()) = tokio::join!(join_all(writes), store_missed);
    remaining.extend(unwritten.into_iter().flatten());
    remaining
}

/// Returns whether all partitions have another leader epoch than in `original`. Until then, the
/// transaction needs the response of their leader.
fn have_new_leader_epochs(
    partitions: &BTreeSet<TopicPartition>,
    original: &Image,
    current: &Image,
) -> bool {
    for one in partitions {
        let before = original.partition(&one.topic, one.partition);
        let after = current.partition(&one.topic, one.partition);
        let (Some(before), Some(after)) = (before, after) else { return false };
        if before.leader_epoch == after.leader_epoch {
            return false;
        }
    }
    true
}

/// Returns the marker for each name in a transaction under which a deleted topic still lacks it.
fn missed(image: &Image, markers: &Markers) -> BTreeMap<TopicName, MissedMarker> {
    let Markers { producer, outcome, bumps_epoch, .. } = *markers;
    let topics = by_topic(&markers.partitions).into_iter();
    let lacking =
        topics.filter(|(name, _)| image.lacking_marker(name, producer.id).next().is_some());
    let marker = |partitions: Vec<i32>| MissedMarker {
        producer: producer.id,
        epoch: producer.epoch.get(),
        bumps_epoch,
        commits: outcome == Outcome::Commit,
        partitions: partitions.into_iter().map(PartitionIndex).collect(),
    };
    lacking.map(|(name, partitions)| (name.clone(), marker(partitions))).collect()
}

/// A partition with a newer producer epoch or coordinator epoch no longer needs this marker.
fn needs_no_retry(code: i16) -> bool {
    use ErrorCode::{InvalidProducerEpoch, TransactionCoordinatorFenced};
    let code = ErrorCode::from_code(code);
    code.is_some_and(|code| {
        matches!(code, ErrorCode::None | InvalidProducerEpoch | TransactionCoordinatorFenced)
    })
}

fn request(
    image: &Image,
    coordinator_epoch: i32,
    fencing_token: Bytes,
    markers: &Markers,
    partitions: &BTreeSet<TopicPartition>,
) -> WriteTxnMarkersRequest {
    let mut topics = Vec::new();
    for (name, indexes) in by_topic(partitions) {
        let topic = image.topic(name).expect("the leader was found in this image");
        let mut leader_epochs = Vec::new();
        for index in &indexes {
            let partition = topic.partition(PartitionIndex(*index));
            let partition = partition.expect("the leader was found in this image");
            leader_epochs.put_i32(partition.leader_epoch.get());
        }
        let topic_id = Bytes::copy_from_slice(topic.id.0.as_bytes());
        let marked = WritableTxnMarkerTopic::default()
            .with_name(WireTopicName(StrBytes::from_string(name.to_string())))
            .with_partition_indexes(indexes)
            .with_unknown_tagged_field(tags::MARKED_TOPIC, topic_id)
            .with_unknown_tagged_field(tags::MARKED_LEADER_EPOCHS, leader_epochs.into());
        topics.push(marked);
    }
    let marker = WritableTxnMarker::default()
        .with_producer_id(WireProducerId(markers.producer.id.get()))
        .with_producer_epoch(markers.producer.epoch.get())
        .with_transaction_result(markers.outcome == Outcome::Commit)
        .with_topics(topics)
        .with_coordinator_epoch(coordinator_epoch)
        .with_unknown_tagged_field(tags::MARKER_FENCING_TOKEN, fencing_token)
        .with_transaction_version(if markers.bumps_epoch { EPOCH_BUMP_VERSION } else { 0 });
    WriteTxnMarkersRequest::default().with_markers(vec![marker])
}
