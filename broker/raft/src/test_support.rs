//! Helpers for controller tests: a platform with one thread, and fixed requests.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use engine::controller::{self, AnyConfig, CreateTopics, NewTopic, RegisterBroker};
use platform::{Clock, Platform, Random, Workers};
use protocol::ids::{NodeId, TimestampMs, TopicId};
use storage::dir::DirectoryId;
use storage::disk::{AnyDisk, Disk, MemDisk};
use uuid::Uuid;

use super::*;

pub(crate) const ME: NodeId = NodeId(1);

static CLOCK_ERROR: AtomicI64 = AtomicI64::new(0);

/// Returns dependencies with one thread, virtual time, and a disk that takes two milliseconds for
/// each operation.
pub(crate) fn deps() -> Deps {
    deps_with(Arc::new(AtomicU64::new(1)))
}

/// Like `deps`, but each disk operation sleeps for `delay` milliseconds before and after it takes
/// effect.
pub(crate) fn deps_with(delay: Arc<AtomicU64>) -> Deps {
    let options = controller::Options { local: Some(ME), ..controller::Options::default() };
    let platform = Platform {
        clock: Clock::simulated(TimestampMs(0), &CLOCK_ERROR),
        random: Random::seeded(1),
        workers: Workers::simulated(move || Duration::from_millis(delay.load(Ordering::Relaxed))),
        disk: AnyDisk::OS,
        connector: Arc::new(client::platform::Tcp),
        store: None,
        memory_bytes: 1 << 30,
        processors: 2,
    };
    let transport = Arc::new(NoTransport);
    Deps { controller: Arc::new(options), rules: Arc::new(AnyConfig), platform, transport }
}

pub(crate) fn directory(number: u128) -> DirectoryId {
    DirectoryId::from_random(number << 8)
}

pub(crate) fn options() -> RaftOptions {
    RaftOptions::alone("/log", directory(1), ME)
}

/// Creates a log dir, as the broker does before it starts the host.
pub(crate) fn make_log_dir(disk: &MemDisk) {
    disk.create_dir(Path::new("/log")).expect("the directory can be created");
    disk.sync_dir(Path::new("/")).expect("the disk works");
}

pub(crate) async fn start(disk: &MemDisk) -> Arc<RaftHost> {
    make_log_dir(disk);
    let host = RaftHost::start(disk.any(), options(), deps()).await;
    host.expect("the metadata log opens")
}

pub(crate) async fn register(host: &RaftHost) -> i64 {
    let request = RegisterBroker {
        id: ME,
        cluster_id: None,
        // Different in each run.
        incarnation: Uuid::from_u128(host.quorum().epoch as u128),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced: false,
    };
    let reply = host.submit(request).await.expect("this node is the controller");
    reply.expect("a single broker can register")
}

/// Returns a topic id derived from the name.
pub(crate) fn topic_id(name: &str) -> TopicId {
    let bytes = name.bytes().rev().enumerate();
    TopicId(Uuid::from_u128(bytes.map(|(at, byte)| u128::from(byte) << (8 * at)).sum()))
}

pub(crate) fn topic(name: &str) -> NewTopic {
    NewTopic {
        name: name.into(),
        id: topic_id(name),
        partitions: 2,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    }
}

pub(crate) fn create(name: &str) -> CreateTopics {
    CreateTopics { topics: vec![topic(name)], validate_only: false }
}

/// Returns whether tests try all their cases, as in `tests/run extended`, or only a few.
pub(crate) fn tries_all_cases() -> bool {
    std::env::var_os("SAPWOOD_ALL_CASES").is_some()
}
