//! The nemesis (the fault injector): carries out the [faults](super::fault) against nodes, their
//! disks and their network.

use std::path::PathBuf;
use std::time::Duration;

use engine::metadata::Image;
use storage::disk::{Fault, MemDisk, Work};
use tokio::time::{Instant, sleep};

use super::fault::{Direction, NodeFault};
use super::fleet::Fleet;
use super::history::Event;
use super::leaderless::leaderless;
use super::network::{Flow, PacketFault};
use super::plan::{Plan, PlannedFault};
use super::process::{Crash, Process};
use super::world::World;
use super::{alternating_leaders, dirs};

/// The number of times that each kind of fault had an effect, by name.
pub type FaultCounts = std::collections::BTreeMap<&'static str, u32>;

/// The time limit for a cluster with one missing node to elect all leaders.
const TAKEOVER: Duration = Duration::from_secs(30);

/// Carries out the faults, each at its time and on its victim. At the end, all nodes are running
/// again on healthy disks.
pub(super) async fn inject_faults(world: &World, fleet: &mut Fleet, plan: &Plan) -> FaultCounts {
    let began = Instant::now();
    let mut fault_counts = FaultCounts::new();
    for (number, PlannedFault { at, kind, fault, victim }) in plan.faults.iter().enumerate() {
        fleet.supervise(began + *at).await;
        for disk in world.disks.iter() {
            disk.set_time(world.wall_time());
        }
        let victim = victim % fleet.processes.len();
        world.log_event(Event::Note(format!("{fault:?} at {}", fleet.processes[victim].host)));
        let had_effect = inject(world, fleet, victim, *fault).await;
        world.durability.check(world);
        if had_effect {
            *fault_counts.entry(kind).or_default() += 1;
        }
        let next = number % fleet.processes.len();
        fleet.processes[next].back_up();
    }
    // Give the last faults time to take effect.
    fleet
        .supervise(began + plan.length + Duration::from_secs(if plan.is_long { 10 } else { 2 }))
        .await;
    world.network.heal_all();
    for disk in &world.disks {
        disk.set_latency(Work::Sync, Duration::ZERO);
        disk.set_capacity(None);
        for dir in world.shape.dirs() {
            disk.set_free_bytes(&dir, None);
        }
    }
    if fleet.processes.len() > 1 {
        correct_clocks(fleet, true).await;
        if plan.is_long {
            fleet.supervise(Instant::now() + Duration::from_secs(10)).await;
        }
    }
    fault_counts
}

/// Carries out one fault. Returns whether it had an effect.
async fn inject(world: &World, fleet: &mut Fleet, victim: usize, fault: NodeFault) -> bool {
    let process = &mut fleet.processes[victim];
    let disk = process.disk.clone();
    match fault {
        NodeFault::PowerCut { changes, downtime, again, is_silent } => {
            die_after(process, changes, Crash::PowerCut).await;
            world.durability.check(world);
            process.stay_down(downtime, is_silent).await;
            restore_power(fleet, victim, again).await;
        }
        NodeFault::Kill { changes, downtime } => {
            die_after(process, changes, Crash::Killed).await;
            sleep(downtime).await;
            fleet.start().await;
        }
        NodeFault::Restart => restart(fleet, victim).await,
        NodeFault::SlowDisk { latency, duration } => {
            disk.set_latency(Work::Sync, latency);
            after(duration, move || disk.set_latency(Work::Sync, Duration::ZERO));
        }
        NodeFault::FullDisk { free_bytes, duration } => {
            disk.set_capacity(Some(disk.bytes() + free_bytes));
            after(duration, move || disk.set_capacity(None));
        }
        NodeFault::FailingDisk { fault, nth } => fail_once(world, fleet, victim, fault, nth).await,
        NodeFault::Evict => disk.evict(),
        NodeFault::Blackout { downtime, victim_downtime } => {
            cut_all_power(world, fleet, victim, downtime, victim_downtime).await;
        }
        NodeFault::WrongClock { ahead, restarts, is_inherited } => {
            if is_inherited {
                skew_clock(fleet, (victim + 1) % fleet.processes.len(), ahead, false).await;
                fleet.supervise(Instant::now() + Duration::from_secs(2)).await;
            }
            skew_clock(fleet, victim, ahead, restarts).await;
        }
        NodeFault::ReplaceMachine { downtime, is_silent } => {
            return dirs::replace_all(world, fleet, victim, downtime, is_silent).await;
        }
        NodeFault::FullDir { dir, free_bytes, duration } => {
            fill(disk, world.shape.dir(dir), free_bytes, duration)
        }
        NodeFault::BrokenDir { dir, duration } => {
            dirs::fail(world, fleet, victim, dir, duration).await
        }
        NodeFault::ReplaceDir { dir, is_old, downtime } => {
            return dirs::replace(world, fleet, victim, dir, is_old, downtime).await;
        }
        NodeFault::LosePartition { nth, downtime } => {
            return dirs::lose_partition(world, fleet, victim, nth, downtime).await;
        }
        NodeFault::LoseLastReplica { gap } => {
            return dirs::lose_last(world, fleet, victim, gap).await;
        }
        NodeFault::AlternatingLeaders { steps } => {
            let brokers = world.shape.brokers();
            let pair = [victim, victim + 1].map(|index| brokers[index % brokers.len()]);
            tokio::spawn(alternating_leaders::alternate_leaders(world.clone(), pair, steps));
            fleet.supervise(Instant::now() + alternating_leaders::DURATION).await;
        }
        _ => return inject_network_fault(world, fleet, victim, fault),
    }
    true
}

/// Carries out one network fault. Returns whether it had an effect.
fn inject_network_fault(world: &World, fleet: &Fleet, victim: usize, fault: NodeFault) -> bool {
    let host = &fleet.processes[victim].host;
    let (flows, packet_fault, duration) = match fault {
        NodeFault::CutConnections { percent } => {
            return world.network.cut(None, f64::from(percent) / 100.0) > 0;
        }
        NodeFault::StallConnections { percent, duration } => {
            world.log_event(Event::Stalled(duration));
            return world.network.stall(f64::from(percent) / 100.0, duration) > 0;
        }
        NodeFault::SlowLinks { latency, duration } => {
            (Flow::of(host), PacketFault::Delay(latency), duration)
        }
        NodeFault::Isolate { duration } => (Flow::of(host), PacketFault::Blackhole, duration),
        NodeFault::Link { other, direction, latency, duration } => {
            let others = fleet.processes.len() - 1;
            let other = &fleet.processes[(victim + 1 + other % others) % (others + 1)].host;
            let [out, back] = Flow::between(host, other);
            let flows = match direction {
                Direction::Both => vec![out, back],
                Direction::Out => vec![out],
                Direction::In => vec![back],
            };
            (flows, latency.map_or(PacketFault::Blackhole, PacketFault::Delay), duration)
        }
        _ => return false,
    };
    let network = world.network.clone();
    network.add_fault(&flows, packet_fault);
    after(duration, move || network.heal(&flows, packet_fault));
    true
}

/// Shuts a node down, and starts it again.
async fn restart(fleet: &mut Fleet, victim: usize) {
    let process = &mut fleet.processes[victim];
    // A shutdown waits for the disk. On a slow disk, it would take as long as all its syncs
    // combined.
    process.disk.set_latency(Work::Sync, Duration::ZERO);
    process.stop().await;
    fleet.start().await;
}

/// Starts a node after a power cut. The power may fail `again` during the start, after this many
/// disk operations.
async fn restore_power(fleet: &mut Fleet, victim: usize, again: Option<u64>) {
    if let Some(changes) = again {
        let process = &mut fleet.processes[victim];
        process.disk.cut_power_after(changes);
        process.start().await;
        die_after(process, 0, Crash::PowerCut).await;
    }
    fleet.start().await;
}

/// Makes the victim's clock the only wrong one.
async fn skew_clock(fleet: &mut Fleet, victim: usize, ahead: i64, restarts: bool) {
    correct_clocks(fleet, restarts).await;
    fleet.processes[victim].set_clock(ahead);
    if restarts {
        restart(fleet, victim).await;
    }
}

/// Corrects the clocks that are wrong, as an operator would, and may restart their nodes.
async fn correct_clocks(fleet: &mut Fleet, restarts: bool) {
    for number in 0..fleet.processes.len() {
        if fleet.processes[number].set_clock(0) && restarts {
            restart(fleet, number).await;
        }
    }
}

/// Cuts the power of all nodes, and restarts them. The victim may come back much later if the
/// others can go on without it.
async fn cut_all_power(
    world: &World,
    fleet: &mut Fleet,
    victim: usize,
    downtime: Duration,
    victim_downtime: Duration,
) {
    let before = world.metadata.image();
    for process in fleet.processes.iter_mut() {
        process.die(Crash::PowerCut);
    }
    world.durability.check(world);
    sleep(downtime).await;
    let id = fleet.processes[victim].id;
    let controllers = world.shape.controllers();
    let others = controllers.iter().filter(|other| **other != id).count();
    if victim_downtime > downtime && 2 * others > controllers.len() {
        fleet.absent = Some(id);
        fleet.start().await;
        let limit = Instant::now() + TAKEOVER;
        fleet.supervise(Instant::now() + (victim_downtime - downtime)).await;
        let has_leaders =
            |now: &Image| !now.brokers().is_active(id) && leaderless(&before, now).is_empty();
        while Instant::now() < limit && !has_leaders(&world.metadata.image()) {
            fleet.supervise(Instant::now() + Duration::from_millis(500)).await;
        }
        for partition in leaderless(&before, &world.metadata.image()) {
            world.record_violation(partition);
        }
        fleet.absent = None;
    }
    fleet.start().await;
}

/// Makes a disk operation fail, and then restarts the broker, as an operator or systemd would.
///
/// For a sync fault, syncs are slowed down so that the failing one covers more data, and the power
/// is cut some time after the restart. Until then, data that is in the page cache but was never
/// written looks fine.
async fn fail_once(world: &World, fleet: &mut Fleet, victim: usize, fault: Fault, nth: u64) {
    let disk = fleet.processes[victim].disk.clone();
    let is_sync = fault == Fault::Sync;
    if is_sync {
        disk.set_latency(Work::Sync, Duration::from_millis(400));
    }
    disk.inject(fault, if is_sync { nth.div_ceil(4) } else { nth });
    fleet.supervise(Instant::now() + Duration::from_secs(5)).await;
    fleet.processes[victim].die(Crash::Killed);
    // The next process does not see the data of the failed sync.
    world.log_event(Event::UnsyncedLost(world.name));
    disk.clear_faults();
    if is_sync {
        disk.set_latency(Work::Sync, Duration::ZERO);
    }
    fleet.start().await;
    if is_sync {
        fleet.supervise(Instant::now() + Duration::from_secs(2)).await;
        fleet.processes[victim].die(Crash::PowerCut);
        fleet.start().await;
    }
}

/// Ends a process after this many more disk operations, whatever it is doing then. Waits at most 5
/// s, since an idle broker does not write.
async fn die_after(process: &mut Process, changes: u64, crash: Crash) {
    if process.disk.is_powered() {
        process.disk.cut_power_after(changes);
    }
    for _ in 0..5_000 {
        if !process.disk.is_powered() {
            break;
        }
        sleep(Duration::from_millis(1)).await;
    }
    process.die(crash);
}

/// Limits the free space of a log dir for a while.
fn fill(disk: MemDisk, dir: PathBuf, free_bytes: u64, duration: Duration) {
    disk.set_free_bytes(&dir, Some(free_bytes));
    after(duration, move || disk.set_free_bytes(&dir, None));
}

fn after(time: Duration, heal: impl FnOnce() + Send + 'static) {
    tokio::spawn(async move {
        sleep(time).await;
        heal();
    });
}
