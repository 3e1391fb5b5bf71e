//! Share groups, through the wire (docs/guides/queues.md).

mod access;
mod admin;
mod commands;
mod delivery;
mod dispatch;
mod faults;
mod features;
mod handover;
mod hints;
mod letters;
mod memory;
mod requests;

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use client::admin::{ConfigChange, NewTopic, Resource};
use client::producer::Record;
use client::share::Verdict;
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs, TopicName};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::share::*;
use protocol::messages::share_fetch_response::PartitionData as Fetched;
use protocol::messages::{FindCoordinatorRequest, ProduceRequest, ShareFetchResponse};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Properties, Sapwood, free_port, run_sapwood, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::{TestClient, partition};
use uuid::Uuid;

const LIMIT: Duration = Duration::from_secs(60);
const GROUP: &str = "workers";
const TOPIC: &str = "jobs";
const LETTERS: &str = "dlq.jobs";

/// A broker with a topic of one partition, and a group that starts at its first record.
struct Queue {
    broker: Sapwood,
    http: SocketAddr,
    id: Uuid,
}

impl Queue {
    async fn start(settings: &[(&str, &str)]) -> Self {
        Self::start_with(settings, |_| {}).await
    }

    async fn start_with(settings: &[(&str, &str)], change: impl FnOnce(&mut Properties)) -> Self {
        let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let broker = Sapwood::start_with(|properties| {
            properties
                .set("http.listener", &http.to_string())
                .set("log.dir.usage.max.percent", "100");
            change(
                properties
                    .set("group.share.min.record.lock.duration.ms", "1000")
                    .set("num.partitions", "1"),
            );
        });
        let mut queue = Self { broker: broker.expect("a broker"), http, id: Uuid::nil() };
        let topic = queue.client().create(NewTopic::new(TOPIC)).await.expect("a topic");
        let view =
            queue.client().cluster().require(std::slice::from_ref(&topic)).await.expect("metadata");
        queue.id = view.topics[&topic].id.0;
        queue.set(&[("share.auto.offset.reset", "earliest")]).await.expect("it is valid");
        queue.set(settings).await.expect("they are valid");
        queue
    }

    fn client(&self) -> TestClient {
        TestClient::to(self.broker.address())
    }

    fn run(&self, words: &str) -> String {
        run_sapwood(&self.broker.address().to_string(), words).expect(words)
    }

    async fn set(&self, settings: &[(&str, &str)]) -> Result<(), client::Error> {
        let changes = settings
            .iter()
            .map(|(key, value)| ((*key).to_owned(), ConfigChange::Set((*value).to_owned())));
        self.client()
            .admin()
            .alter_configs(&Resource::Group(GROUP.into()), &Vec::from_iter(changes), false)
            .await
    }

    /// Writes one batch of records without keys.
    fn write(&self, count: usize) {
        self.write_batch(std::iter::repeat_n(Record::new(name(TOPIC), "job"), count));
    }

    fn write_batch(&self, records: impl IntoIterator<Item = Record>) {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for it in records {
            batch.append(
                it.timestamp.unwrap_or(TimestampMs(wait::wall_ms())),
                it.key.as_deref(),
                it.value.as_deref(),
                &it.headers,
            );
        }
        self.write_built(batch);
    }

    fn write_built(&self, batch: BatchBuilder) {
        let data = PartitionProduceData::default()
            .with_records(Some(batch.build(Offset::ZERO).expect("a batch").into_bytes()));
        let topic = TopicProduceData::default()
            .with_name(text(TOPIC).into())
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![topic]);
        assert_eq!(
            RawClient::connect(self.broker.address()).call(9, &request).responses[0]
                .partition_responses[0]
                .error_code,
            0
        );
    }

    fn join(&self, member: &'static str) -> Worker {
        let mut worker = Worker {
            client: RawClient::connect(self.broker.address()),
            member,
            topic: self.id,
            epoch: 0,
        };
        worker.join();
        worker
    }

    /// Returns the start offset and the lag.
    async fn progress(&self) -> (Option<i64>, Option<i64>) {
        let offsets = self.client().admin().share_offsets(GROUP).await.expect("the offsets");
        offsets
            .get(&partition(&name(TOPIC), 0))
            .map_or((None, None), |it| (it.start.map(Offset::get), it.lag))
    }

    async fn describe(&self) -> protocol::extension::Queue {
        let mut queues = self.client().admin().describe_queues(GROUP).await.expect("the queues");
        queues.items.pop().expect("the leader has a window").1
    }

    /// Waits until a counter of the group has this value. `labels` follows the group and the topic.
    fn await_count(&self, metric: &str, labels: &str, wanted: f64) {
        let sample =
            format!("sapwood_share_{metric}_total{{group=\"{GROUP}\",topic=\"{TOPIC}\"{labels}}}");
        let value = || Samples::of(self.http).expect("the page").get(&sample);
        wait::until(&sample, LIMIT, || (value() == Some(wanted)).then_some(()))
            .unwrap_or_else(|late| panic!("{late}: {:?}", value()));
    }

    async fn create_dead_letter_topic(&self) {
        self.client()
            .create(NewTopic::new(LETTERS).config("errors.deadletterqueue.group.enable", "true"))
            .await
            .expect("a topic");
    }

    async fn dead_letters(&self, count: usize) -> Vec<client::consumer::Record> {
        let read = async || {
            self.client()
                .read_all(&name(LETTERS), 1)
                .await
                .ok()
                .and_then(|mut all| all.pop_first())
                .map(|it| it.1)
        };
        wait::until_async("the dead letters", LIMIT, async || {
            read().await.is_some_and(|all| all.len() >= count)
        })
        .await
        .expect("they arrive");
        read().await.expect("they are there")
    }
}

/// A member that sends each request by hand.
struct Worker {
    client: RawClient,
    member: &'static str,
    topic: Uuid,
    /// The session epoch of its next request.
    epoch: i32,
}

impl Worker {
    fn heartbeat(&mut self, member_epoch: i32) -> ShareGroupHeartbeatResponse {
        let subscribed_topic_names = (member_epoch == 0).then(|| vec![text(TOPIC)]);
        let (group_id, member_id) = (text(GROUP), text(self.member));
        self.client.call(
            1,
            &ShareGroupHeartbeatRequest {
                group_id,
                member_id,
                member_epoch,
                rack_id: None,
                subscribed_topic_names,
            },
        )
    }

    fn join(&mut self) {
        let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![text(GROUP)]);
        let has_partition = || {
            self.client.call(6, &find);
            self.heartbeat(0).assignment.filter(|it| !it.topic_partitions.is_empty())
        };
        wait::until("an assignment", LIMIT, has_partition).expect("the member joins");
    }

    fn leave(mut self) {
        assert_eq!(self.heartbeat(-1).error_code, 0);
    }

    /// Returns the next fetch, for exactly this many records.
    fn request(&mut self, max_records: i32, max_wait_ms: i32) -> ShareFetchRequest {
        self.epoch += 1;
        ShareFetchRequest {
            group_id: Some(text(GROUP)),
            member_id: Some(text(self.member)),
            share_session_epoch: self.epoch - 1,
            max_wait_ms,
            max_records,
            share_acquire_mode: 1,
            topics: self.topics(Vec::new()),
            ..ShareFetchRequest::default()
        }
    }

    fn topics(&self, acknowledgement_batches: Vec<AcknowledgementBatch>) -> Vec<AcknowledgeTopic> {
        vec![AcknowledgeTopic {
            topic_id: self.topic,
            partitions: vec![AcknowledgePartition { partition_index: 0, acknowledgement_batches }],
        }]
    }

    fn fetch(&mut self, max_records: i32, max_wait_ms: i32) -> ShareFetchResponse {
        let request = self.request(max_records, max_wait_ms);
        self.client.call(2, &request)
    }

    /// Waits for records, and returns their offsets and delivery counts.
    fn take(&mut self, max_records: i32) -> Vec<(i64, i16)> {
        let some = || {
            Some(acquired(&self.fetch(max_records, 1_000))).filter(|records| !records.is_empty())
        };
        wait::until("records", LIMIT, some).expect("records are delivered")
    }

    fn take_offsets(&mut self, max_records: i32) -> Vec<i64> {
        self.take(max_records).into_iter().map(|(offset, _)| offset).collect()
    }

    #[track_caller]
    fn assert_idle(&mut self) {
        assert_eq!(acquired(&self.fetch(500, 100)), []);
    }

    fn send_batches(
        &mut self,
        batches: Vec<AcknowledgementBatch>,
        is_renew_ack: bool,
    ) -> ErrorCode {
        let ShareFetchRequest { group_id, member_id, share_session_epoch, .. } = self.request(0, 0);
        let request = ShareAcknowledgeRequest {
            group_id,
            member_id,
            share_session_epoch,
            is_renew_ack,
            topics: self.topics(batches),
        };
        let response = self.client.call(2, &request);
        code(
            response
                .responses
                .first()
                .map_or(response.error_code, |topic| topic.partitions[0].error_code),
        )
    }

    fn try_decide(&mut self, offsets: Range<i64>, verdict: Verdict) -> ErrorCode {
        self.send_batches(vec![batch(offsets, &[verdict as i8])], verdict == Verdict::Renew)
    }

    #[track_caller]
    fn decide(&mut self, offsets: Range<i64>, verdict: Verdict) {
        assert_eq!(self.try_decide(offsets, verdict), ErrorCode::None);
    }
}

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid name")
}

fn header<'a>(record: &'a client::consumer::Record, name: &str) -> &'a str {
    let header = record.headers.iter().find(|it| it.key == name).and_then(|it| it.value.as_deref());
    std::str::from_utf8(header.expect(name)).expect("text")
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).expect("a known code")
}

fn batch(offsets: Range<i64>, types: &[i8]) -> AcknowledgementBatch {
    AcknowledgementBatch {
        first_offset: offsets.start,
        last_offset: offsets.end - 1,
        acknowledge_types: types.into(),
    }
}

fn results(response: &ShareFetchResponse) -> impl Iterator<Item = &Fetched> {
    response.responses.iter().flat_map(|topic| &topic.partitions)
}

#[track_caller]
fn acquired(response: &ShareFetchResponse) -> Vec<(i64, i16)> {
    assert!(
        response.error_code == 0 && results(response).all(|it| it.error_code == 0),
        "{response:?}"
    );
    let ranges = results(response).flat_map(|it| &it.acquired_records);
    ranges
        .flat_map(|it| (it.first_offset..=it.last_offset).map(|offset| (offset, it.delivery_count)))
        .collect()
}

/// Returns these offsets, each with this delivery count.
fn counted(offsets: Range<i64>, count: i16) -> Vec<(i64, i16)> {
    offsets.map(|offset| (offset, count)).collect()
}
