//! A log that cannot be opened at startup: nothing is created in its place, nothing is lost, and it
//! is served once it can be opened. If a log is missing records, the broker serves the remaining
//! ones and reports the loss.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{Offset, TopicPartition};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{CmdOutput, Sapwood, free_port, http, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);
/// The start offset of the partition, after a deletion, and the end offset.
const EXTENT: (i64, i64) = (2, 5);

/// A broker that was started while one of its logs could not be opened.
struct Unopened {
    broker: Sapwood,
    http: SocketAddr,
    partition: TopicPartition,
    segment: Segment,
}

/// The only segment of the log, and the path that it is moved to while a directory takes its place.
struct Segment {
    name: PathBuf,
    aside: PathBuf,
}

impl Segment {
    fn find(dirs: &[PathBuf]) -> Self {
        let names = dirs.iter().map(|dir| dir.join("shut-0/00000000000000000000.log"));
        let name = names.into_iter().find(|name| name.exists()).expect("the partition");
        Self { aside: name.with_file_name("aside"), name }
    }

    fn corrupt(&self) {
        fs::rename(&self.name, &self.aside).expect("move the segment away");
        fs::create_dir(&self.name).expect("put a directory in its place");
    }

    fn restore(&self) {
        fs::remove_dir(&self.name).expect("remove the directory");
        fs::rename(&self.aside, &self.name).expect("move the segment back");
    }
}

fn dirs(root: &Path) -> [PathBuf; 2] {
    ["a", "b"].map(|name| root.join(name))
}

impl Unopened {
    async fn begin() -> Self {
        let http: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
        let mut broker = Sapwood::start_with(|properties| {
            let dirs = dirs(properties.dir()).map(|dir| dir.display().to_string());
            properties.set("log.dirs", &dirs.join(",")).set("http.listener", &http.to_string());
        })
        .expect("a broker with two log dirs");
        let client = TestClient::to(broker.address());
        // The next partition goes to the other directory, and so would a wrongly created
        // replacement for this partition.
        let topic = client.create(NewTopic::new("shut").partitions(1)).await.expect("the topic");
        client.create(NewTopic::new("open").partitions(2)).await.expect("another topic");
        let records = (0..EXTENT.1).map(|number| Record::new(topic.clone(), number.to_string()));
        client.write(records).await.expect("records are written");
        let partition = partition(&topic, 0);
        let before = BTreeMap::from([(partition.clone(), Some(Offset(EXTENT.0)))]);
        client.admin().delete_records(&before).await.expect("the first records are deleted");
        broker.stop().expect("a clean shutdown");
        let segment = Segment::find(&dirs(broker.properties().dir()));
        segment.corrupt();
        broker.restart().expect("the broker starts without the broken log");
        Self { broker, http, partition, segment }
    }

    async fn extent(&self) -> Option<(i64, i64)> {
        TestClient::to(self.broker.address()).offset_bounds(&self.partition).await.ok()
    }

    fn subdirs(&self) -> usize {
        let dirs = dirs(self.broker.properties().dir());
        dirs.iter().filter(|dir| dir.join(self.partition.to_string()).exists()).count()
    }
}

#[tokio::test]
async fn a_repaired_log_is_served_without_a_restart() {
    let unopened = Unopened::begin().await;
    let offline = || {
        let samples = Samples::of(unopened.http).expect("the page");
        samples.get("sapwood_cluster_offline_partitions")
    };
    assert_eq!((offline(), unopened.subdirs()), (Some(1.0), 1), "no new log may be created");
    unopened.segment.restore();
    let is_served = async || unopened.extent().await == Some(EXTENT);
    wait::until_async("the log to be served", LIMIT, is_served).await.expect("in time");
    assert_eq!(offline(), Some(0.0));
}

/// Previously, the log's checkpoints were lost when the broker wrote new checkpoint files without
/// that log, and deleted records came back.
#[tokio::test]
async fn the_checkpoints_of_a_log_survive_a_broker_that_could_not_open_it() {
    let mut unopened = Unopened::begin().await;
    unopened.broker.stop().expect("a clean shutdown");
    unopened.segment.restore();
    unopened.broker.restart().expect("the broker restarts");
    assert_eq!((unopened.extent().await, unopened.subdirs()), (Some(EXTENT), 1));
}

/// Previously, a file could become shorter without the broker reporting a problem.
#[tokio::test]
async fn missing_records_at_the_end_of_a_log_are_reported() {
    let http: SocketAddr = (Ipv4Addr::LOCALHOST, free_port()).into();
    let mut broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string());
    })
    .expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("cut").partitions(1)).await.expect("the topic");
    for number in 0..EXTENT.1 {
        let record = Record::new(topic.clone(), number.to_string());
        client.write([record]).await.expect("the record is written in its own batch");
    }
    broker.stop().expect("a clean shutdown");
    let segment = broker.properties().log_dir().join("cut-0/00000000000000000000.log");
    let file = fs::File::options().write(true).open(segment).expect("the segment");
    file.set_len(file.metadata().expect("a length").len() - 1).expect("truncate the file");
    let lost = || {
        let samples = Samples::of(http).expect("the page");
        let sample = "sapwood_partition_lost_records{topic=\"cut\",partition=\"0\"}";
        (samples.get(sample), http::get(http, "/readyz").expect("an answer"))
    };
    broker.restart().expect("the broker restarts with the rest of the log");
    let (missed, ready) = lost();
    assert_eq!((missed, ready.status), (Some(1.0), 200));
    assert!(ready.body.contains("offsets 4 to 5 of cut-0 were on disk"), "{}", ready.body);
    let doctor = CmdOutput::by_sapwood(&["doctor", "-b", &broker.address().to_string()])
        .expect("sapwood runs");
    assert_eq!(doctor.code, Some(10), "{}", doctor.out);
    assert!(doctor.out.contains("offsets 4 to 5 were on disk"), "{}", doctor.out);
    assert!(
        broker.child().output().contains("records that were on disk are missing"),
        "the loss must be logged"
    );
    broker.stop().expect("a clean shutdown");
    broker.restart().expect("the broker restarts");
    assert_eq!(lost().0, None, "the loss must be reported only once");

    // Health checks require no login, so they must not reveal a topic that ACLs may hide.
    broker.stop().expect("a clean shutdown");
    file.set_len(file.metadata().expect("a length").len() - 1).expect("truncate the file again");
    let restarted = broker.restart_with(|properties| {
        properties
            .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .set("super.users", "User:ANONYMOUS");
    });
    restarted.expect("the broker restarts with an authorizer");
    let ready = http::get(http, "/readyz").expect("an answer").body;
    assert!(ready.contains("of one partition were on disk"), "{ready}");
}
