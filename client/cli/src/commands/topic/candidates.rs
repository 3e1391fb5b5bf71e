//! The candidates for an unclean election: the records that each replica has, and those that would
//! be lost.

use std::collections::BTreeMap;

use client::admin::Admin;
use client::cluster::ClusterView;
use protocol::ids::{NodeId, TopicPartition};
use protocol::log_end::LogEnd;

use crate::output::{Cell, Column, Listing};

const COLUMNS: &[Column] = &[
    Column::text("partition"),
    Column::number("broker"),
    Column::text("state"),
    Column::number("leader_epoch"),
    Column::number("log_end"),
    Column::number("known_to_be_lost"),
];

/// Lists every replica of these partitions.
pub(super) async fn list(
    admin: &Admin,
    view: &ClusterView,
    partitions: &[TopicPartition],
) -> Listing {
    let mut ends: BTreeMap<(TopicPartition, NodeId), LogEnd> = BTreeMap::new();
    for broker in view.brokers.keys() {
        let hosted: Vec<TopicPartition> = partitions
            .iter()
            .filter(|partition| replicas(view, partition).contains(broker))
            .cloned()
            .collect();
        if hosted.is_empty() {
            continue;
        }
        // The state column shows which brokers did not respond.
        let dirs = admin.log_dirs_with(*broker, &hosted).await.unwrap_or_default();
        for replica in
            dirs.into_iter().filter_map(|(_, dir)| dir.ok()).flat_map(|dir| dir.partitions)
        {
            ends.extend(replica.end.map(|end| ((replica.partition, *broker), end)));
        }
    }
    let mut listing = Listing::new(COLUMNS).unabridged();
    for partition in partitions {
        let known = |id: &NodeId| ends.get(&(partition.clone(), *id)).copied();
        let all = replicas(view, partition);
        let best = all.iter().filter_map(known).max();
        // The high watermark of an empty log does not show which records the partition had.
        let with_records = all.iter().filter_map(known).filter(|end| end.offset.get() > 0);
        let high_watermark = with_records.map(|end| end.high_watermark).max();
        for id in all {
            let end = known(id);
            let state = match end {
                Some(_) if end == best => "would lead",
                Some(_) => "up",
                None if view.brokers.contains_key(id) => "unknown",
                None => "down",
            };
            let lost = end.zip(high_watermark);
            let lost = lost.map(|(end, watermark)| (watermark.get() - end.offset.get()).max(0));
            listing.row([
                Cell::from(partition.to_string()),
                (*id).into(),
                state.into(),
                end.map(|end| end.epoch).into(),
                end.map(|end| end.offset).into(),
                lost.into(),
            ]);
        }
    }
    listing
}

fn replicas<'a>(view: &'a ClusterView, topic_partition: &TopicPartition) -> &'a [NodeId] {
    view.partition(topic_partition).map_or(&[], |partition| &partition.replicas)
}
