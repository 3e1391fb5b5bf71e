//! Scripted changes of a leader. The next backup must have a record that only the end of the
//! successor's log shows.
//!
//! The record is the first of its partition. A wrong snapshot is then empty and needs no incremental
//! segment. With an incremental segment, the checks of the reads would drop that snapshot, and the
//! backup would merely be inconsistent.

use std::time::Duration;

use anyhow::Result;
use client::admin::NewTopic;
use client::producer::ProducerOptions;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use tokio::time::Instant;

use super::Scenario;
use super::clients::{attempt, send};
use super::faults::{
    BACKUP_COORDINATOR, cut_off_controllers, elect, inject_packet_fault, other_follower, reassign,
};
use crate::sim::network::PacketFault;
use crate::sim::partial::harness::{PROMPTLY, TIMEOUT};
use crate::sim::store::{Gate, StoreFault};

/// The topic whose leader changes.
const MOVING_TOPIC: &str = "failover";

/// Carries out one script on a healthy cluster, and heals it.
pub(super) async fn inject(scenario: &mut Scenario<'_>) -> Result<()> {
    // An election of a controller would outlast the leader's session.
    let active = attempt(scenario.harness.admin().active_controller()).await.flatten();
    let leader = if active == Some(NodeId(2)) { NodeId(3) } else { NodeId(2) };
    let replicas = [leader, BACKUP_COORDINATOR, other_follower(leader)];
    let topic_partition = scenario.harness.create(NewTopic::new(MOVING_TOPIC), &replicas).await?;
    // A commit that waits for a disturbed broker would make the backup inconsistent.
    scenario.pause_commits(true);
    scenario.watch(Duration::from_secs(1), |_| false).await?;
    Box::pin(stop_backup_coordinator(scenario)).await?;
    if scenario.harness.rng.random() {
        Box::pin(elect_lagging_replica(scenario, &topic_partition, leader)).await?;
    } else {
        Box::pin(depose_unnoticed(scenario, &topic_partition, leader)).await?;
    }
    scenario.harness.world.network.heal_all();
    scenario.pause_commits(false);
    Box::pin(scenario.await_backups()).await
}

/// Lets the store refuse a backup and all later requests. Once it heals, the backup coordinator
/// lists the backups and takes one before any other backup generation.
async fn stop_backup_coordinator(scenario: &mut Scenario<'_>) -> Result<()> {
    let bucket = scenario.harness.world.bucket.clone();
    bucket.close(Gate::Backup, 0);
    scenario.until("the backup coordinator sends a backup", |_| bucket.holds_a_request()).await?;
    bucket.fail(StoreFault::Refuses, TIMEOUT);
    bucket.open();
    Ok(())
}

/// Elects the backup coordinator before it learns that the record is committed, and keeps its high
/// watermark from advancing.
async fn elect_lagging_replica(
    scenario: &mut Scenario<'_>,
    topic_partition: &TopicPartition,
    leader: NodeId,
) -> Result<()> {
    let world = scenario.harness.world.clone();
    let delay = PacketFault::Delay(Duration::from_millis(100));
    let flows = inject_packet_fault(scenario, (leader, BACKUP_COORDINATOR), delay);
    let is_written = write(scenario, topic_partition).await?;
    // The response with the new high watermark is still under way.
    world.network.add_fault(&flows, PacketFault::Blackhole);
    inject_packet_fault(
        scenario,
        (other_follower(leader), BACKUP_COORDINATOR),
        PacketFault::Firewall,
    );
    elect(scenario, topic_partition, BACKUP_COORDINATOR).await;
    // The backup coordinator needs a moment to take the lead.
    scenario.watch(Duration::from_millis(200), |_| false).await?;
    world.network.heal(&flows, PacketFault::Blackhole);
    world.network.heal(&flows, delay);
    world.bucket.heal();
    let now = Some(Instant::now());
    let has_backup =
        scenario.watch(PROMPTLY, |scenario| scenario.sites[0].audit.newest > now).await?;
    if is_written
        && has_backup
        && scenario.harness.partition(topic_partition).leader == Some(BACKUP_COORDINATOR)
    {
        scenario.count("lagging high watermark");
    }
    Ok(())
}

/// Replaces a leader that has the last backup generation, but receives no more metadata until it
/// has recorded its next snapshot.
async fn depose_unnoticed(
    scenario: &mut Scenario<'_>,
    topic_partition: &TopicPartition,
    leader: NodeId,
) -> Result<()> {
    cut_off_controllers(scenario, leader);
    scenario.harness.avoided = Some(leader);
    reassign(scenario, topic_partition, vec![BACKUP_COORDINATOR, other_follower(leader)]).await;
    let is_written = write(scenario, topic_partition).await?;
    scenario.harness.avoided = None;
    let backup_generation =
        |scenario: &Scenario<'_>| scenario.harness.world.metadata.image().remote().last_number();
    let last = backup_generation(scenario);
    scenario.harness.world.bucket.heal();
    // A backup generation follows its snapshot. The report waits for that backup generation, so the
    // network must heal then.
    let has_snapshot =
        scenario.watch(PROMPTLY, |scenario| backup_generation(scenario) > last).await?;
    if is_written && has_snapshot {
        scenario.count("snapshot of a deposed leader");
    }
    Ok(())
}

/// Tries to write a record, and records it in the model. Returns whether it is acknowledged.
async fn write(scenario: &Scenario<'_>, topic_partition: &TopicPartition) -> Result<bool> {
    // A producer id might have to come from the deposed leader.
    let options = ProducerOptions { idempotent: false, ..ProducerOptions::default() };
    let producer = scenario.harness.producer(options)?;
    let model = &scenario.sites[0].model;
    let record_id = model.lock().next_record_id();
    let Some(ack) = send(&producer, topic_partition.clone(), record_id).await else {
        return Ok(false);
    };
    model.lock().acks.push((Instant::now(), ack));
    Ok(true)
}
