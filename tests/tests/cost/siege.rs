//! A siege: one client sends the most expensive requests, while another keeps requesting metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::StrBytes;
use protocol::message::RequestBody;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::*;
use sapwood_tests::process::{Sapwood, cpu_seconds, forget_peak_bytes, peak_bytes, wait};
use sapwood_tests::raw_client::{Advertised, RawClient, frame};
use uuid::Uuid;

use super::bystander::Bystander;
use super::crowd::{Crowd, Kind};

/// The size of a request.
const MEGABYTE: usize = 1 << 20;
/// The longest acceptable delay of another client: a tenth of a second, minus the pause between two of its requests.
const DELAY_MAX: Duration = Duration::from_millis(90);
/// The limit for a request's memory and response size, as a multiple of its own size.
const TIMES_MAX: u64 = 40;
/// The limit for a request's processor time in seconds. A request whose work grows with the square of its size takes many, and any other a
/// quarter at most.
const PROCESSOR_MAX: f64 = 1.0;
/// On a busy machine, a request takes twice as long now and then. An expensive request takes long every time.
const ATTEMPTS: usize = 5;

const TOPICS: usize = 100;
const PARTITIONS: i32 = 10;

pub(crate) struct Siege {
    broker: Sapwood,
    attacker: RawClient,
    bystander: Bystander,
    advertised: Advertised,
    ids: BTreeMap<String, Uuid>,
    problems: Vec<String>,
}

/// The cost of a request.
#[derive(Debug)]
struct Cost {
    /// The longest delay of the bystander.
    delay: Duration,
    /// The broker's processor time, in seconds.
    processor: f64,
    memory: u64,
    answer: u64,
}

impl Siege {
    /// Starts a broker with a hundred topics, and a group that has committed offsets for all of them.
    pub(crate) fn begin() -> Self {
        // A single worker thread: with more of them, a long request would delay others only occasionally.
        let environment = vec![("TOKIO_WORKER_THREADS", "1".into())];
        let broker = Sapwood::start_in(environment, |_| ()).expect("a broker");
        let mut attacker = RawClient::connect(broker.address());
        let advertised = Advertised::by(&mut attacker);
        let topics = (0..TOPICS).map(|number| {
            CreatableTopic::default()
                .with_name(TopicName(text(&format!("t{number}"))))
                .with_num_partitions(PARTITIONS)
                .with_replication_factor(1)
        });
        let create = CreateTopicsRequest::default().with_topics(topics.collect());
        let created = attacker.ask(5, &create.with_timeout_ms(60_000));
        assert!(created.topics.iter().all(|topic| topic.error_code == 0));
        let all = attacker.ask(12, &MetadataRequest::default().with_topics(None));
        let id = |topic: MetadataResponseTopic| Some((topic.name?.to_string(), topic.topic_id));
        let ids = all.topics.into_iter().filter_map(id).collect();
        commit_everywhere(&mut attacker);
        let bystander = Bystander::start(broker.address());
        Self { broker, attacker, bystander, advertised, ids, problems: Vec::new() }
    }

    /// Sends a megabyte of each kind of crowd in every version that is served. `request` creates the request for a version.
    pub(crate) fn every<R: RequestBody>(&mut self, request: impl Fn(i16, Crowd<'_>) -> R) {
        for version in self.advertised.take(R::KEY) {
            for kind in Kind::ALL {
                let frame = megabyte(|size| {
                    frame(version, &request(version, Crowd { kind, size, ids: &self.ids }))
                });
                if let Some(frame) = frame {
                    self.send(&format!("{:?} {version} {kind:?}", R::KEY), &frame);
                }
            }
        }
    }

    fn send(&mut self, name: &str, frame: &[u8]) {
        let mut cost = self.cost_of(frame);
        for _ in 1..ATTEMPTS {
            if cost.delay < DELAY_MAX && cost.processor < PROCESSOR_MAX {
                break;
            }
            let again = self.cost_of(frame);
            cost.delay = cost.delay.min(again.delay);
            cost.processor = cost.processor.min(again.processor);
        }
        println!("{name}: {} KB, {cost:?}", frame.len() >> 10);
        let limit = frame.len() as u64 * TIMES_MAX;
        let takes_long = cost.delay >= DELAY_MAX || cost.processor >= PROCESSOR_MAX;
        if takes_long || cost.memory >= limit || cost.answer >= limit {
            self.problems.push(format!("{name}: {cost:?}"));
        }
    }

    fn cost_of(&mut self, frame: &[u8]) -> Cost {
        let before = forget_peak_bytes(self.broker.pid());
        let (worked, mut answer) = (cpu_seconds(self.broker.pid()), 0);
        let delay = self.bystander.wait_during(|| answer = self.attacker.send(frame).len() as u64);
        let processor = cpu_seconds(self.broker.pid()) - worked;
        let memory = peak_bytes(self.broker.pid()).saturating_sub(before);
        Cost { delay, processor, memory, answer }
    }

    /// Checks that every API was covered, and that no request cost too much.
    pub(crate) fn end(self) {
        assert_eq!(self.advertised.rest(), [0_i16; 0], "these APIs are advertised but not covered");
        assert!(self.problems.is_empty(), "{}", self.problems.join("\n"));
    }
}

/// Encodes a request that is about a megabyte long. Returns `None` if the request does not grow with its `size`.
fn megabyte(frame: impl Fn(usize) -> Vec<u8>) -> Option<Vec<u8>> {
    let (few, more) = (frame(8).len(), frame(16).len());
    let each = more.checked_sub(few).filter(|each| *each > 0)?;
    Some(frame((MEGABYTE * 8 / each).max(1)))
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Commits an offset with metadata for every partition, as the group `t0`.
fn commit_everywhere(client: &mut RawClient) {
    let partition = |index| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(index)
            .with_committed_offset(1)
            .with_committed_metadata(Some(text(&"m".repeat(100))))
    };
    let topics = (0..TOPICS).map(|number| {
        OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(&format!("t{number}"))))
            .with_partitions((0..PARTITIONS).map(partition).collect())
    });
    let commit = OffsetCommitRequest::default()
        .with_group_id(GroupId(text("t0")))
        .with_topics(topics.collect());
    let find = FindCoordinatorRequest::default().with_key(text("t0"));
    // The broker opens a thousand partitions first, which takes a while on a busy disk.
    let committed = wait::until("a coordinator", Duration::from_secs(120), || {
        client.ask(0, &find);
        let answer = client.ask(5, &commit);
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.all(|partition| partition.error_code == 0).then_some(())
    });
    committed.expect("the group commits");
}
