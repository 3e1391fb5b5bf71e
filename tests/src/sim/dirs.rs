//! Faults of log dirs: one or all disks of a node fail or are replaced, or partition directories
//! disappear from them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use client::admin::Admin;
use storage::dir::SIBLINGS_FILE_NAME;
use storage::disk::{AnyDisk, Disk, read_file};
use tokio::time::{Instant, sleep, timeout};

use super::fleet::Fleet;
use super::history::Event;
use super::network::{Flow, PacketFault};
use super::plan::METRICS;
use super::process::Crash;
use super::world::{PORT, World};

/// The id of the client that unregisters brokers.
const ADMIN_ID: u32 = 77;

/// The longest time until a leader has removed silent followers from the ISR.
const ISR_SHRINK_MAX: Duration = Duration::from_secs(10);

/// Replaces the victim's machine with one that has empty disks. Returns false and does nothing if
/// the cluster could not survive that: if a controller was lost before, or if the victim has the
/// last complete replica of a partition.
pub(super) async fn replace_all(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    downtime: Duration,
    is_silent: bool,
) -> bool {
    let process = &fleet.processes[victim];
    let controllers = world.shape.controllers();
    let is_controller = controllers.contains(&process.id);
    let is_last = is_controller && (controllers.len() == 1 || fleet.has_lost_a_controller);
    if is_last || !world.durability.allow_replica_loss(world, process.id, None) {
        return false;
    }
    fleet.has_lost_a_controller |= is_controller;
    let process = &mut fleet.processes[victim];
    process.die(Crash::PowerCut);
    process.disk.replace();
    process.stay_down(downtime, is_silent).await;
    fleet.start().await;
    true
}

/// Fails one of the victim's disks, and lets the node run without it. Then repairs the disk and
/// restarts the node.
pub(super) async fn fail(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    dir: usize,
    duration: Duration,
) {
    let disk = fleet.processes[victim].disk.clone();
    let dir = world.shape.dir(dir);
    disk.set_broken(&dir, true);
    fleet.supervise(Instant::now() + duration).await;
    fleet.processes[victim].die(Crash::Killed);
    world.log_event(Event::UnsyncedLost(world.name));
    disk.set_broken(&dir, false);
    fleet.start().await;
}

/// Replaces one of several disks, as `docs/operating/disks.md` describes. The new disk is empty or
/// holds an older copy of the data. The broker may be unregistered first. Returns whether the disk
/// was replaced.
pub(super) async fn replace(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    dir: usize,
    is_old: bool,
    downtime: Duration,
) -> bool {
    let is_blackout = dir.is_multiple_of(3);
    let is_unregistered = dir % 4 < 2;
    let dir = world.shape.dir(dir);
    if is_old && fleet.processes[victim].backup(&dir).is_none() {
        fleet.processes[victim].stop().await;
        fleet.processes[victim].back_up();
        fleet.start().await;
        fleet.supervise(Instant::now() + Duration::from_secs(1)).await;
    }
    let process = &mut fleet.processes[victim];
    if is_unregistered {
        let admin = Admin::new(world.cluster(ADMIN_ID));
        let _ = timeout(Duration::from_secs(1), admin.unregister_broker(process.id)).await;
    }
    let backup = process.backup(&dir).filter(|_| is_old);
    if is_old && backup.is_none() || !world.durability.allow_replica_loss(world, process.id, None) {
        return false;
    }
    process.die(Crash::PowerCut);
    process.disk.restore(&dir, backup.as_ref());
    let siblings =
        |dir: PathBuf| read_file(&process.disk.any(), &dir.join(SIBLINGS_FILE_NAME)).ok();
    if world.shape.dirs().any(|other| siblings(other) != siblings(dir.clone())) {
        // Otherwise the broker would refuse to start, because one of its dirs is missing.
        for other in world.shape.dirs() {
            process.disk.restore(&other.join(SIBLINGS_FILE_NAME), None);
        }
    }
    restart_later(fleet, is_blackout, downtime).await;
    true
}

/// Deletes the directory of a partition while the node is down. Returns false if the node has none,
/// or the loss would be unsafe.
pub(super) async fn lose_partition(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    nth: usize,
    downtime: Duration,
) -> bool {
    let process = &mut fleet.processes[victim];
    let subdirs: Vec<PathBuf> =
        world.shape.dirs().flat_map(|dir| partitions(&process.disk.any(), &dir)).collect();
    if subdirs.is_empty() || !world.durability.allow_replica_loss(world, process.id, None) {
        return false;
    }
    process.die(Crash::Killed);
    let subdir = &subdirs[nth % subdirs.len()];
    world.log_event(Event::Note(format!("{} is deleted", subdir.display())));
    process.disk.restore(subdir, None);
    restart_later(fleet, nth.is_multiple_of(3), downtime).await;
    true
}

/// Lets the victim's followers fall behind by different amounts, and then deletes the victim's
/// directories of the metrics topic. Returns whether they were deleted.
pub(super) async fn lose_last(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    gap: Duration,
) -> bool {
    let id = fleet.processes[victim].id;
    let host = fleet.processes[victim].host.clone();
    let followers = world.shape.brokers().into_iter().filter(|other| *other != id);
    let flows: Vec<Flow> =
        followers.map(|other| Flow::to_port(&world.host(other), &host, PORT)).collect();
    for flow in flows.chunks(1) {
        world.network.add_fault(flow, PacketFault::Blackhole);
        fleet.supervise(Instant::now() + gap).await;
    }
    let leads_alone = || {
        let image = world.metadata.image();
        let mut partitions = image.topic(METRICS).into_iter().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| *partition.isr == [id])
    };
    let limit = Instant::now() + ISR_SHRINK_MAX;
    while Instant::now() < limit && !leads_alone() {
        fleet.supervise(Instant::now() + Duration::from_millis(500)).await;
    }
    let is_lost = leads_alone() && world.durability.allow_replica_loss(world, id, Some(METRICS));
    if is_lost {
        let process = &mut fleet.processes[victim];
        process.die(Crash::Killed);
        let subdirs = world.shape.dirs().flat_map(|dir| partitions(&process.disk.any(), &dir));
        let metrics = subdirs.filter(|subdir| subdir.to_string_lossy().contains(METRICS));
        for subdir in metrics {
            process.disk.restore(&subdir, None);
        }
    }
    world.network.heal(&flows, PacketFault::Blackhole);
    fleet.start().await;
    is_lost
}

/// Restarts the victim after a while. In a blackout (all nodes lose power), no leader removes the
/// victim from the ISR, so the victim itself must report that it has lost data.
async fn restart_later(fleet: &mut Fleet, is_blackout: bool, downtime: Duration) {
    if is_blackout {
        for process in fleet.processes.iter_mut() {
            process.die(Crash::PowerCut);
        }
    }
    sleep(downtime).await;
    fleet.start().await;
}

/// Returns the partition directories in a log dir.
fn partitions(disk: &AnyDisk, dir: &Path) -> Vec<PathBuf> {
    let entries = disk.list(dir).unwrap_or_default().into_iter();
    let is_partition = |name: &str| {
        let number = name.rsplit_once('-').map(|(_, number)| number);
        number.is_some_and(|number| number.parse::<u32>().is_ok()) && name != "__cluster_metadata-0"
    };
    let subdirs = entries.filter(|entry| entry.is_dir && is_partition(&entry.name));
    subdirs.map(|entry| dir.join(entry.name)).collect()
}
