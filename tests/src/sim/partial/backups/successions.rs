//! Scripted changes of a leader. The next backup must have a record that only the end of the
//! successor's log shows.
//!
//! The record is the first of its partition. A wrong cut is then empty and needs no incremental
//! segment. With an incremental segment, the checks of the reads would drop that cut, and the
//! backup would merely be inconsistent.

use std::time::Duration;

use anyhow::Result;
use client::admin::NewTopic;
use client::producer::ProducerOptions;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use tokio::time::Instant;

use super::Scene;
use super::clients::{attempt, send};
use super::faults::{
    BACKUP_COORDINATOR, cut_off_controllers, disturb, elect, other_follower, reassign,
};
use crate::sim::network::Trouble;
use crate::sim::partial::stage::{PROMPTLY, TIMEOUT};
use crate::sim::store::{Gate, StoreFault};

/// The topic whose leader changes.
const HEIRLOOM: &str = "heirloom";

/// Carries out one script on a healthy cluster, and heals it.
pub(super) async fn strike(scene: &mut Scene<'_>) -> Result<()> {
    // An election of a controller would outlast the leader's session.
    let active = attempt(scene.stage.admin().active_controller()).await.flatten();
    let leader = if active == Some(NodeId(2)) { NodeId(3) } else { NodeId(2) };
    let replicas = [leader, BACKUP_COORDINATOR, other_follower(leader)];
    let of = scene.stage.create(NewTopic::new(HEIRLOOM), &replicas).await?;
    // A commit that waits for a disturbed broker would make the backup inconsistent.
    scene.rest_commits(true);
    scene.watch(Duration::from_secs(1), |_| false).await?;
    Box::pin(stop_backup_coordinator(scene)).await?;
    if scene.stage.rng.random() {
        Box::pin(elect_laggard(scene, &of, leader)).await?;
    } else {
        Box::pin(depose_unawares(scene, &of, leader)).await?;
    }
    scene.stage.world.network.heal_all();
    scene.rest_commits(false);
    Box::pin(scene.await_backups()).await
}

/// Lets the store refuse a backup and all later requests. Once it heals, the backup coordinator
/// lists the backups and takes one before any other round.
async fn stop_backup_coordinator(scene: &mut Scene<'_>) -> Result<()> {
    let bucket = scene.stage.world.bucket.clone();
    bucket.close(Gate::Backup, 0);
    scene.until("the backup coordinator sends a backup", |_| bucket.holds_a_request()).await?;
    bucket.fail(StoreFault::Refuses, TIMEOUT);
    bucket.open();
    Ok(())
}

/// Elects the backup coordinator before it learns that the record is committed, and keeps its high
/// watermark from advancing.
async fn elect_laggard(scene: &mut Scene<'_>, of: &TopicPartition, leader: NodeId) -> Result<()> {
    let world = scene.stage.world.clone();
    let delay = Trouble::Delay(Duration::from_millis(100));
    let ways = disturb(scene, (leader, BACKUP_COORDINATOR), delay);
    let is_written = write(scene, of).await?;
    // The response with the new high watermark is still under way.
    world.network.trouble(&ways, Trouble::Silence);
    disturb(scene, (other_follower(leader), BACKUP_COORDINATOR), Trouble::Firewall);
    elect(scene, of, BACKUP_COORDINATOR).await;
    // The backup coordinator needs a moment to take the lead.
    scene.watch(Duration::from_millis(200), |_| false).await?;
    world.network.heal(&ways, Trouble::Silence);
    world.network.heal(&ways, delay);
    world.bucket.heal();
    let now = Some(Instant::now());
    let has_backup = scene.watch(PROMPTLY, |scene| scene.sites[0].audit.newest > now).await?;
    if is_written && has_backup && scene.stage.partition(of).leader == Some(BACKUP_COORDINATOR) {
        scene.count("lagging high watermark");
    }
    Ok(())
}

/// Replaces a leader that has the last round, but hears nothing more until it has noted its next
/// cut.
async fn depose_unawares(scene: &mut Scene<'_>, of: &TopicPartition, leader: NodeId) -> Result<()> {
    cut_off_controllers(scene, leader);
    scene.stage.avoided = Some(leader);
    reassign(scene, of, vec![BACKUP_COORDINATOR, other_follower(leader)]).await;
    let is_written = write(scene, of).await?;
    scene.stage.avoided = None;
    let backup_generation =
        |scene: &Scene<'_>| scene.stage.world.metadata.image().remote().last_number();
    let last = backup_generation(scene);
    scene.stage.world.bucket.heal();
    // A round follows its cut. The report waits for that round, so the network must heal then.
    let has_cut = scene.watch(PROMPTLY, |scene| backup_generation(scene) > last).await?;
    if is_written && has_cut {
        scene.count("cut of a deposed leader");
    }
    Ok(())
}

/// Tries to write a record, and notes it in the ledger. Returns whether it is acknowledged.
async fn write(scene: &Scene<'_>, of: &TopicPartition) -> Result<bool> {
    // A producer id might have to come from the deposed leader.
    let options = ProducerOptions { idempotent: false, ..ProducerOptions::default() };
    let producer = scene.stage.producer(options)?;
    let ledger = &scene.sites[0].ledger;
    let mark = ledger.lock().next_mark();
    let Some(ack) = send(&producer, of.clone(), mark).await else { return Ok(false) };
    ledger.lock().acks.push((Instant::now(), ack));
    Ok(true)
}
