//! Moves of replicas between the log dirs of a broker: under load, with crashes, and with invalid requests.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use client::admin::{Admin, ConfigChange, NewTopic, Resource};
use client::producer::Record;
use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicName, TopicPartition};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Properties, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);
const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const RECORDS: usize = 50;

/// A broker with two log dirs.
struct TwoDisks {
    broker: Sapwood,
    dirs: [PathBuf; 2],
}

impl TwoDisks {
    fn start() -> Self {
        let dirs = |root: &Path| ["a", "b"].map(|name| root.join(name));
        let broker = Sapwood::start_with(|properties| {
            let [a, b] = dirs(properties.dir());
            properties.set("log.dirs", &format!("{},{}", a.display(), b.display()));
        });
        let broker = broker.expect("a broker");
        Self { dirs: dirs(broker.properties().dir()), broker }
    }

    fn client(&self) -> TestClient {
        TestClient::to(self.broker.address())
    }

    fn admin(&self) -> Admin {
        self.client().admin()
    }

    fn id(&self) -> NodeId {
        NodeId(self.broker.properties().get("node.id").parse().expect("a number"))
    }

    /// Creates a partition with records in the first dir, and starts a move to the second that never finishes by itself.
    async fn begin_slow_move(&self) -> TopicPartition {
        let topic = self.client().create(NewTopic::new("t").partitions(1)).await.expect("a topic");
        let records = (0..RECORDS).map(|number| Record::new(topic.clone(), number.to_string()));
        self.client().write(records).await.expect("records are written");
        let of = partition(&topic, 0);
        self.throttle(ConfigChange::Set("1".into())).await;
        assert_eq!(self.start_move(&of, &self.dirs[1]).await, None);
        assert_eq!(self.places(&of).await, [Some(false), Some(true)]);
        of
    }

    async fn throttle(&self, change: ConfigChange) {
        let (broker, change) = (Resource::Broker(Some(self.id())), [(RATE.into(), change)]);
        self.admin().alter_configs(&broker, &change, false).await.expect("the rate is set");
    }

    async fn start_move(&self, of: &TopicPartition, to: &Path) -> Option<ErrorCode> {
        let target = BTreeMap::from([(of.clone(), to.display().to_string())]);
        let each = self.admin().move_replicas(self.id(), &target).await.expect("a response");
        each[0].1.as_ref().err().map(|error| error.code().expect("the broker's error"))
    }

    /// Returns what each dir has: the replica (`Some(false)`), a future copy (`Some(true)`), or neither (`None`).
    async fn places(&self, of: &TopicPartition) -> Vec<Option<bool>> {
        let dirs = self.admin().log_dirs_with(self.id(), std::slice::from_ref(of)).await;
        let dirs = dirs.expect("a response").into_iter().map(|(_, dir)| dir.expect("it is online"));
        dirs.map(|dir| dir.partitions.first().map(|found| found.is_future)).collect()
    }

    /// Waits until the replica is in this dir, and no other directory of the partition is left on disk.
    async fn await_only_in(&self, of: &TopicPartition, dir: usize) {
        let expected = [self.dirs[dir].join(of.to_string())];
        let has_arrived =
            async || self.folders(of) == expected && self.places(of).await[dir] == Some(false);
        wait::until_async("the move to end", LIMIT, has_arrived).await.expect("in time");
    }

    fn folders(&self, of: &TopicPartition) -> Vec<PathBuf> {
        let entries = self.dirs.iter().flat_map(|dir| fs::read_dir(dir).expect("listed")).flatten();
        let ours =
            entries.filter(|one| one.file_name().to_string_lossy().starts_with(&of.to_string()));
        ours.map(|entry| entry.path()).collect()
    }

    async fn assert_complete(&self, of: &TopicPartition) {
        let read = self.client().read_all(&of.topic, 1).await.expect("the topic is read");
        assert_eq!(read[of].len(), RECORDS);
    }
}

#[tokio::test]
async fn no_record_is_lost_while_partitions_move_back_and_forth_and_the_broker_is_killed() {
    let mut disks = TwoDisks::start();
    let endurance = Endurance::new(disks.broker.address(), "busy").expect("the client");
    endurance.run("create").expect("the topic");
    let topic = TopicName::new("busy").expect("a valid name");
    let partitions = [0, 1, 2].map(|index| partition(&topic, index));
    let mut shipping = endurance.ship().expect("the client starts");
    for round in 0..8 {
        let dir = round % 2;
        endurance.await_more(100, &mut shipping).expect("records are acknowledged");
        for of in &partitions {
            assert_eq!(disks.start_move(of, &disks.dirs[dir]).await, None);
        }
        if round % 3 == 1 {
            disks.broker.kill();
            disks.broker.restart().expect("the broker recovers");
        }
        for of in &partitions {
            disks.await_only_in(of, dir).await;
        }
    }
    endurance.finish(&mut shipping).expect("the client saw no faults");
    disks.broker.stop().expect("a clean shutdown");
    disks.broker.restart().expect("the broker restarts");
    endurance.verify().expect("every acknowledged record is there, once and in order");
}

#[tokio::test]
async fn a_throttled_move_survives_restarts_and_ends_when_the_throttle_is_removed() {
    let mut disks = TwoDisks::start();
    let of = disks.begin_slow_move().await;
    disks.broker.kill();
    disks.broker.restart().expect("the broker recovers");
    disks.broker.stop().expect("a clean shutdown");
    disks.broker.restart().expect("the broker restarts");
    assert_eq!(disks.places(&of).await, [Some(false), Some(true)]);
    disks.throttle(ConfigChange::Delete).await;
    disks.await_only_in(&of, 1).await;
    disks.assert_complete(&of).await;
}

#[tokio::test]
async fn a_move_to_the_current_dir_cancels_the_move_for_good() {
    let mut disks = TwoDisks::start();
    let of = disks.begin_slow_move().await;
    assert_eq!(disks.start_move(&of, &disks.dirs[0]).await, None);
    disks.broker.kill();
    disks.broker.restart().expect("the broker recovers");
    assert_eq!(disks.places(&of).await, [Some(false), None]);
    disks.await_only_in(&of, 0).await;
    disks.assert_complete(&of).await;
}

#[tokio::test]
async fn deleting_a_topic_removes_the_copy_of_its_replica_even_if_the_move_is_still_queued() {
    let disks = TwoDisks::start();
    disks.begin_slow_move().await;
    let topic = disks.client().create(NewTopic::new("queued").partitions(1)).await;
    let of = partition(&topic.expect("a topic"), 0);
    disks.await_only_in(&of, 1).await;
    assert_eq!(disks.start_move(&of, &disks.dirs[0]).await, None);
    assert_eq!(disks.folders(&of).len(), 2);
    disks
        .admin()
        .delete_topics(std::slice::from_ref(&of.topic))
        .await
        .expect("the topic is deleted");
    let is_gone = || disks.folders(&of).is_empty().then_some(());
    wait::until("both directories to be removed", LIMIT, is_gone).expect("in time");
}

#[tokio::test]
async fn an_unfinished_copy_never_replaces_an_original_that_was_lost() {
    let mut disks = TwoDisks::start();
    let of = disks.begin_slow_move().await;
    disks.broker.kill();
    fs::remove_dir_all(disks.dirs[0].join(of.to_string())).expect("the original is deleted");
    disks.broker.restart().expect("the broker starts");
    let output = disks.broker.child().output();
    assert!(output.contains("records of these replicas are missing"), "{output}");
    assert!(disks.folders(&of).iter().any(|path| path.to_string_lossy().ends_with("-stray")));
}

#[tokio::test]
async fn a_replica_is_created_in_the_dir_that_was_requested_for_it_earlier() {
    let disks = TwoDisks::start();
    let topic = TopicName::new("later").expect("a valid name");
    let partitions = [0, 1, 2].map(|index| partition(&topic, index));
    for of in &partitions {
        let error = disks.start_move(of, &disks.dirs[1]).await;
        assert_eq!(error, Some(ErrorCode::UnknownTopicOrPartition));
    }
    disks.client().create(NewTopic::new("later").partitions(3)).await.expect("the topic");
    for of in &partitions {
        disks.await_only_in(of, 1).await;
    }
}

#[tokio::test]
async fn an_impossible_move_is_rejected_and_leaves_nothing_behind() {
    let mut disks = TwoDisks::start();
    let long = disks.client().create(NewTopic::new("l".repeat(249)).partitions(1)).await;
    let long = partition(&long.expect("a topic"), 0);
    let of = partition(
        &disks.client().create(NewTopic::new("t").partitions(1)).await.expect("a topic"),
        0,
    );
    disks.await_only_in(&of, 1).await;
    assert_eq!(disks.start_move(&of, Path::new("/etc")).await, Some(ErrorCode::LogDirNotFound));
    assert_eq!(
        disks.start_move(&long, &disks.dirs[1]).await,
        Some(ErrorCode::InvalidTopicException)
    );

    disks.client().write([Record::new(of.topic.clone(), "x")]).await.expect("a record");
    disks.broker.stop().expect("a clean shutdown");
    let reserve_everything = |properties: &mut Properties| {
        properties.set("storage.min.free.bytes", &i64::MAX.to_string());
    };
    disks.broker.restart_with(reserve_everything).expect("the broker restarts");
    assert_eq!(disks.start_move(&of, &disks.dirs[0]).await, Some(ErrorCode::KafkaStorageError));
    disks.await_only_in(&of, 1).await;
}
