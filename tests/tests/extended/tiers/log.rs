//! The partition under test. The value of each record is its offset.

use std::net::SocketAddr;
use std::ops::Range;

use client::offsets::Isolation;
use client::producer::Record;
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs, TopicName};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{FetchRequest, ProduceRequest};
use sapwood_tests::fixtures::tiers::{EARLIEST, EARLIEST_LOCAL, LATEST, list_offset};
use sapwood_tests::process::{CmdOutput, run_sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::TestClient;
use serde_json::Value;

use super::{HISTORY, LIMIT};

const TOPIC: &str = "logs";
/// Eight batches fit into a remote segment.
const BATCH_RECORDS: usize = 32;
const VALUE_BYTES: usize = 1_000;
const MINUTE_MS: i64 = 60_000;

/// The only partition of the topic `logs`, as one broker serves it.
pub(super) struct Log {
    pub(super) leader: SocketAddr,
    began_ms: i64,
}

impl Log {
    pub(super) fn at(leader: SocketAddr) -> Self {
        Self { leader, began_ms: wait::wall_ms() }
    }

    pub(super) fn topic() -> TopicName {
        TopicName::new(TOPIC).expect("a valid name")
    }

    pub(super) fn client(&self) -> TestClient {
        TestClient::to(self.leader)
    }

    pub(super) fn run(&self, words: &str) -> String {
        run_sapwood(&self.leader.to_string(), words).expect(words)
    }

    /// Returns the findings of `doctor`.
    fn doctor(&self) -> Vec<Value> {
        let printed =
            CmdOutput::by_sapwood(&["doctor", "-o", "json", "-b", &self.leader.to_string()]);
        serde_json::from_str(&printed.expect("it runs").out).expect("JSON")
    }

    /// Waits for the finding of `doctor` with this name, and returns its advice.
    #[track_caller]
    pub(super) fn await_advice(&self, check: &str) -> String {
        let find = || {
            let mut findings = self.doctor().into_iter().filter(|it| it["try"].is_string());
            findings.find(|finding| finding["check"] == check && finding["status"] != "ok")
        };
        let finding = wait::until_slowly(check, LIMIT, find)
            .unwrap_or_else(|_| panic!("{:#?}", self.doctor()));
        finding["try"].as_str().expect("it has advice").to_owned()
    }

    /// Waits until `doctor` has checked the store, and reports no problem with this name.
    #[track_caller]
    pub(super) fn await_no_advice(&self, check: &str) {
        let is_gone = || {
            let findings = self.doctor();
            let is_checked =
                findings.iter().any(|finding| finding["check"] == "object store of broker 1");
            let has_finding = findings
                .iter()
                .any(|finding| finding["check"] == check && finding["status"] != "ok");
            (is_checked && !has_finding).then_some(())
        };
        let gone = wait::until_slowly(check, LIMIT, is_gone);
        assert!(gone.is_ok(), "{:#?}", self.doctor());
    }

    /// Creates the topic with these arguments, and waits until the broker leads it.
    pub(super) fn create(&self, arguments: &str) {
        self.run(&format!("topic create {TOPIC} {arguments}"));
        self.await_offset(LATEST, 0);
    }

    /// Creates a tiered topic, writes the history, and waits until only the store has it.
    pub(super) fn create_with_history(&self, arguments: &str) {
        self.create(&format!("{arguments} -c remote.storage.enable=true"));
        self.write(0..HISTORY);
        // An earlier limit would make uploads urgent, and so the sizes of remote segments a matter
        // of chance.
        self.run("topic alter logs -c local.retention.ms=1h");
        self.await_offset(EARLIEST_LOCAL, HISTORY);
    }

    /// Returns the timestamp of a record. The history began three hours ago, with a record each
    /// second. Later records are recent.
    pub(super) fn time_of(&self, offset: i64) -> i64 {
        match offset {
            ..HISTORY => self.began_ms - 180 * MINUTE_MS + offset * 1_000,
            _ => self.began_ms - MINUTE_MS + offset,
        }
    }

    /// Writes records, which must get these offsets at the first attempt.
    pub(super) fn write(&self, offsets: Range<i64>) {
        let mut client = RawClient::connect(self.leader);
        for offsets in Vec::from_iter(offsets).chunks(BATCH_RECORDS) {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            for &offset in offsets {
                let time = TimestampMs(self.time_of(offset));
                batch.append(time, None, Some(value_of(offset).as_bytes()), &[]);
            }
            let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
            let topic =
                TopicProduceData::default().with_name(text(TOPIC).into()).with_partition_data(
                    vec![PartitionProduceData::default().with_records(Some(batch))],
                );
            let request = ProduceRequest::default()
                .with_acks(-1)
                .with_timeout_ms(30_000)
                .with_topic_data(vec![topic]);
            let response = client.call(9, &request);
            let written = &response.responses[0].partition_responses[0];
            assert_eq!((written.error_code, written.base_offset), (0, offsets[0]));
        }
    }

    /// Returns the result of ListOffsets.
    pub(super) fn offset(&self, timestamp: i64) -> i64 {
        list_offset(self.leader, (TOPIC, 0), timestamp)
    }

    #[track_caller]
    pub(super) fn await_offset(&self, timestamp: i64, wanted: i64) {
        let is_reached = || (self.offset(timestamp) == wanted).then_some(());
        let reached = wait::until("an offset", LIMIT, is_reached);
        assert!(reached.is_ok(), "{timestamp} gives {}, not {wanted}", self.offset(timestamp));
    }

    /// Waits until retention has run, which a topic outside the store shows. Can be called once.
    pub(super) async fn await_retention(&self) {
        self.run("topic create witness -p 1 -c remote.backup.enable=false");
        let offset = |timestamp| list_offset(self.leader, ("witness", 0), timestamp);
        let expired = Record::new(TopicName::new("witness").expect("a valid name"), "x");
        let expired = expired.timestamp(TimestampMs(1));
        self.client().write([expired]).await.expect("a record");
        let is_deleted = || (offset(EARLIEST) == 1).then_some(());
        wait::until("retention", LIMIT, is_deleted).expect("the record expires");
    }

    /// Fetches committed records, until the response has some or an error.
    pub(super) fn fetch(&self, offset: i64) -> (ErrorCode, PartitionData) {
        let partition =
            FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(1);
        let topic =
            FetchTopic::default().with_topic(text(TOPIC).into()).with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_isolation_level(1)
            .with_min_bytes(1)
            .with_max_wait_ms(100)
            .with_topics(vec![topic]);
        let mut client = RawClient::connect(self.leader);
        let fetched = wait::until("records or an error", LIMIT, || {
            let fetched = client.call(11, &request).responses.remove(0).partitions.remove(0);
            let has_records = fetched.records.as_ref().is_some_and(|it| !it.is_empty());
            (has_records || fetched.error_code != 0).then_some(fetched)
        });
        let fetched = fetched.expect("the fetch has an outcome");
        (ErrorCode::from_code(fetched.error_code).expect("a known code"), fetched)
    }

    /// Checks that a consumer reads exactly these records, in order.
    pub(super) async fn assert_has(&self, offsets: Range<i64>) {
        self.assert_reads(Isolation::ReadUncommitted, offsets).await;
    }

    pub(super) async fn assert_reads(
        &self,
        isolation: Isolation,
        offsets: impl IntoIterator<Item = i64>,
    ) {
        // The broker may have only just started.
        self.offset(LATEST);
        let read = self.client().read_as(&Self::topic(), 1, isolation).await;
        let mut records = read.expect("the topic is read").into_values().flatten();
        for offset in offsets {
            let record = records.next().unwrap_or_else(|| panic!("the log ends before {offset}"));
            assert_eq!(record.offset, Offset(offset));
            assert_eq!(record.value.as_deref(), Some(value_of(offset).as_bytes()));
        }
        assert_eq!(records.next().map(|record| record.offset), None);
    }
}

pub(super) fn value_of(offset: i64) -> String {
    format!("{offset:0>VALUE_BYTES$}")
}
