//! Benchmarks the metadata of large clusters, with three controllers on separate log directories
//! and three brokers without logs.
//!
//! `cargo bench -p sapwood-raft --bench metadata` prints a row for each number of partitions. Each
//! topic has a thousand partitions with three replicas. The log directories are created below
//! `TMPDIR`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{
    self, AnyConfig, BrokerGone, CreateTopics, Heartbeat, NewTopic, RegisterBroker,
};
use engine::metadata::{Endpoint, Image, KNOWN_FEATURES, framing};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use platform::{Clock, Platform, Random};
use protocol::ids::{NodeId, TopicId};
use sapwood_raft::{Deps, Member, MessageClass, RaftHost, RaftOptions, Transport};
use storage::dir::DirectoryId;
use storage::disk::AnyDisk;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use uuid::Uuid;

const SIZES: [usize; 3] = [10_000, 30_000, 100_000];
/// The number of partitions of each topic. Every broker has a replica of each.
const PARTITIONS_PER_TOPIC: usize = 1_000;
const CONTROLLERS: [i32; 3] = [1, 2, 3];
const BROKERS: [i32; 3] = [11, 12, 13];
const LIMIT: Duration = Duration::from_secs(600);

/// The controllers by port. All of them run in this process.
type Hosts = Arc<Mutex<BTreeMap<u16, Arc<RaftHost>>>>;

struct InProcessTransport(Hosts);

impl Transport for InProcessTransport {
    fn call(
        &self,
        to: &Arc<[Endpoint]>,
        _: MessageClass,
        message: Vec<u8>,
    ) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let host = to.first().and_then(|at| self.0.lock().get(&at.port).cloned());
        async move { Ok(host.ok_or(io::ErrorKind::ConnectionRefused)?.receive(message).await) }
            .boxed()
    }

    fn is_refused(&self, to: &Arc<[Endpoint]>) -> BoxFuture<'static, bool> {
        let hosts = self.0.lock();
        let is_refused = !to.is_empty() && to.iter().all(|at| !hosts.contains_key(&at.port));
        std::future::ready(is_refused).boxed()
    }
}

fn endpoint(id: i32) -> Endpoint {
    Endpoint {
        listener: "CONTROLLER".into(),
        host: "controller".into(),
        port: id.try_into().expect("it is small"),
        security_protocol: 0,
    }
}

fn directory(id: i32) -> DirectoryId {
    DirectoryId::from_random(u128::try_from(id).expect("it is positive") << 8)
}

async fn open(root: &Path, id: i32, hosts: &Hosts) -> Arc<RaftHost> {
    let log_dir = root.join(id.to_string());
    std::fs::create_dir_all(&log_dir).expect("a directory");
    let member = |id: i32| {
        let endpoints = vec![endpoint(id)];
        (
            directory(id),
            Member { node_id: NodeId(id), endpoints, features: KNOWN_FEATURES.to_vec() },
        )
    };
    let options = RaftOptions {
        initial_voters: CONTROLLERS.map(member).into(),
        endpoints: vec![endpoint(id)],
        ..RaftOptions::alone(log_dir, directory(id), NodeId(id))
    };
    let deps = Deps {
        controller: Arc::new(controller::Options::default()),
        rules: Arc::new(AnyConfig),
        platform: Platform::system(),
        transport: Arc::new(InProcessTransport(Arc::clone(hosts))),
    };
    let host = RaftHost::open(AnyDisk::OS, options, deps).await.expect("the log opens");
    hosts.lock().insert(endpoint(id).port, Arc::clone(&host));
    host
}

/// Registers a broker, and sends its heartbeats until the returned task is aborted.
async fn start_broker(host: &Arc<RaftHost>, id: NodeId) -> (i64, JoinHandle<()>) {
    let registration = RegisterBroker {
        id,
        cluster_id: None,
        incarnation: Uuid::from_u128(id.get() as u128),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced: true,
    };
    let epoch = host.submit(registration).await.expect("an answer").expect("it is new");
    let host = Arc::clone(host);
    let heartbeat = Heartbeat {
        id,
        epoch,
        caught_up: true,
        want_fence: false,
        is_stopping: false,
        want_shut_down: false,
        read_only: false,
    };
    let heartbeats = tokio::spawn(async move {
        loop {
            let _ = host.submit(heartbeat).await;
            sleep(Duration::from_millis(500)).await;
        }
    });
    (epoch, heartbeats)
}

fn topic(number: usize) -> CreateTopics {
    let topic = NewTopic {
        name: format!("topic-{number}"),
        id: TopicId(Uuid::from_u128(number as u128 + 1_000)),
        partitions: PARTITIONS_PER_TOPIC as i32,
        replication_factor: BROKERS.len() as i16,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    CreateTopics { topics: vec![topic], validate_only: false }
}

async fn until(host: &RaftHost, condition: impl Fn(&Image) -> bool) {
    let mut images = host.subscribe();
    drop(images.wait_for(|image| condition(image)).await.expect("the controller runs"));
}

fn partitions(image: &Image) -> usize {
    image.topics().iter().map(|topic| topic.partitions.len()).sum()
}

fn leads(image: &Image, id: NodeId) -> bool {
    let mut partitions = image.topics().iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.leader == Some(id))
}

async fn measure(size: usize) {
    let clock = Clock::system();
    let root = tempfile::tempdir().expect("a directory");
    let seconds = |since| clock.instant().since(since).as_secs_f64();
    let hosts = Hosts::default();
    let all: Vec<_> = join_all(CONTROLLERS.map(|id| open(root.path(), id, &hosts))).await;
    let random = Random::system();
    let joined =
        join_all(all.iter().map(|host| host.join_cluster(None, Vec::new(), &random))).await;
    for joined in joined {
        joined.expect("they are a majority");
    }
    let first = &all[0];
    let last = &all[2];
    let mut brokers = Vec::new();
    for id in BROKERS {
        brokers.push(start_broker(first, NodeId(id)).await);
    }
    until(first, |image| image.brokers().active().count() == BROKERS.len()).await;

    let began = clock.instant();
    for number in 0..size / PARTITIONS_PER_TOPIC {
        let results = first.submit_within(topic(number), LIMIT).await.expect("an answer");
        for result in results {
            drop(result.expect("it is new"));
        }
    }
    until(last, |image| partitions(image) == size).await;
    let created = seconds(began);

    let victim = NodeId(BROKERS[2]);
    let (epoch, heartbeats) = &brokers[2];
    heartbeats.abort();
    let began = clock.instant();
    let gone = BrokerGone { id: victim, epoch: *epoch };
    first.submit_within(gone, LIMIT).await.expect("an answer").expect("the topic exists");
    until(last, |image| !leads(image, victim)).await;
    let failed_over = seconds(began);

    let image = first.image();
    let began = clock.instant();
    let mut snapshot = Vec::new();
    framing::encode(&image.to_records(), image.features().metadata_version(), &mut snapshot);
    let taken = seconds(began);
    let began = clock.instant();
    let loaded = Image::default().apply(&framing::decode(&snapshot).expect("a valid snapshot"));
    let read = seconds(began);
    assert!(loaded == *image, "the snapshot must rebuild the image");

    hosts.lock().remove(&endpoint(CONTROLLERS[2]).port);
    last.shutdown().await;
    let began = clock.instant();
    let again = open(root.path(), CONTROLLERS[2], &hosts).await;
    until(&again, |image| partitions(image) == size && !leads(image, victim)).await;
    let restarted = seconds(began);

    println!(
        "| {size} | {created:.2} | {failed_over:.2} | {taken:.3} | {:.1} | {read:.3} | {restarted:.2} |",
        snapshot.len() as f64 / 1e6
    );
    for (_, heartbeats) in brokers.iter() {
        heartbeats.abort();
    }
    let running: Vec<_> = hosts.lock().values().cloned().collect();
    join_all(running.iter().map(|host| host.shutdown())).await;
}

#[tokio::main]
async fn main() {
    println!(
        "| partitions | created, s | taken over, s | snapshot written, s | snapshot size, MB | snapshot read, s | controller restarted, s |"
    );
    println!("|---:|---:|---:|---:|---:|---:|---:|");
    for size in SIZES {
        measure(size).await;
    }
}
