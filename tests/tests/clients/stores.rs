//! Buckets on real servers.

use bytes::Bytes;
use client::admin::NewTopic;
use client::producer::Record;
use platform::StoreErrorKind::Refused;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::store_contract::{self, assert_error, listing, put};
use sapwood_tests::peers::{Azurite, SeaweedFs};
use sapwood_tests::process::{Properties, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};
use std::path::PathBuf;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

/// Enough records for six segments.
const RECORDS: usize = 600;

/// A broker with a tiered topic that keeps little on its disk.
struct Tiered {
    broker: Sapwood,
    topic: TopicName,
}

impl Tiered {
    /// Starts the broker with these settings of the store, and writes the records.
    async fn filled(configure: impl FnOnce(&mut Properties)) -> Self {
        let broker = Sapwood::start_with(|properties| {
            properties
                .set("log.retention.check.interval.ms", "100")
                .set("remote.backup.interval.ms", "1000")
                .set("remote.object.bytes", "1048576");
            configure(properties);
        })
        .expect("a broker");
        let client = TestClient::to(broker.address());
        let topic = NewTopic::new("tiered")
            .partitions(1)
            .config("remote.storage.enable", "true")
            .config("segment.bytes", "1048576")
            .config("local.retention.bytes", "1048576")
            .config("file.delete.delay.ms", "200");
        let topic = client.create(topic).await.expect("the topic");
        let records = (0..RECORDS).map(|number| Record::new(topic.clone(), value(number)));
        client.write(records).await.expect("the records are acknowledged");
        Self { broker, topic }
    }

    fn first_segment(&self) -> PathBuf {
        let dir = self.broker.properties().log_dir().join(partition(&self.topic, 0).to_string());
        dir.join(format!("{:020}.log", 0))
    }

    /// Waits until the first records are only in the store, and reads them after a restart.
    async fn assert_reads_from_the_store(&mut self) {
        let segment = self.first_segment();
        let gone = wait::until("a short local log", LIMIT, || (!segment.exists()).then_some(()));
        assert!(gone.is_ok(), "{}", self.broker.child().output_tail());
        self.broker.restart().expect("the broker restarts");
        self.assert_has_all_records().await;
    }

    async fn assert_has_all_records(&self) {
        let client = TestClient::to(self.broker.address());
        let read = client.read_all(&self.topic, 1).await.expect("the topic is read");
        let values = read[&partition(&self.topic, 0)].iter().map(|record| record.value.clone());
        assert!(values.eq((0..RECORDS).map(|number| Some(value(number)))));
    }
}

fn value(number: usize) -> Bytes {
    format!("{number:.<10000}").into()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_s3_bucket_meets_the_store_contract() {
    let server = SeaweedFs::start().expect("SeaweedFS");
    let open = |prefix| store_contract::open(|properties| server.configure(properties, prefix));
    store_contract::check(&*open("one/cluster")).await;
    assert_eq!(listing(&*open(""), "one/").await, ["one/cluster/backups/first 6"]);

    let reader = store_contract::open(|properties| {
        server.configure(properties, "one/cluster");
        properties.set("remote.store.access.key", SeaweedFs::READER);
    });
    let error = put(&*reader, "remote-segments/a", "a").await.expect_err("refused");
    assert_error(
        &error,
        Refused,
        &["cannot write s3://records/one/cluster/remote-segments/a", "s3:PutObject"],
    );
    let error = reader.delete("backups/first").await.expect_err("refused");
    assert_error(&error, Refused, &["cannot delete", "s3:DeleteObject"]);
}

#[tokio::test]
async fn a_tiered_topic_is_read_from_an_s3_bucket() {
    let server = SeaweedFs::start().expect("SeaweedFS");
    let mut tiered = Tiered::filled(|properties| server.configure(properties, "logs")).await;
    tiered.assert_reads_from_the_store().await;
}

#[tokio::test]
async fn a_wrong_secret_or_bucket_is_named_and_costs_no_record() {
    let server = SeaweedFs::start().expect("SeaweedFS");
    for (key, wrong, code) in [
        ("remote.store.secret.key", "a-wrong-secret", "SignatureDoesNotMatch"),
        ("remote.store.url", "s3://missing/logs", "NoSuchBucket"),
    ] {
        let mut tiered = Tiered::filled(|properties| {
            server.configure(properties, "logs");
            properties.set(key, wrong);
        })
        .await;
        let child = tiered.broker.child();
        let names_the_key = |line: &str| line.contains(code) && line.contains(key);
        let logged = wait::until(code, LIMIT, || {
            let output = child.output();
            output.lines().any(names_the_key).then_some(output)
        });
        let output = logged.unwrap_or_else(|timeout| panic!("{timeout}: {}", child.output_tail()));
        assert!(!output.contains(SeaweedFs::SECRET) && !output.contains("a-wrong-secret"));
        assert!(tiered.first_segment().exists());
        tiered.assert_has_all_records().await;

        // Each cluster needs a prefix of its own.
        let corrected = |properties: &mut Properties| server.configure(properties, code);
        tiered.broker.restart_with(corrected).expect("the broker restarts");
        tiered.assert_reads_from_the_store().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: it installs Azurite"]
async fn an_azure_container_meets_the_store_contract_and_holds_a_tiered_topic() {
    let server = Azurite::start().expect("Azurite");
    let store = store_contract::open(|properties| server.configure(properties, "contract"));
    store_contract::check(&*store).await;
    let mut tiered = Tiered::filled(|properties| server.configure(properties, "logs")).await;
    tiered.assert_reads_from_the_store().await;
}
