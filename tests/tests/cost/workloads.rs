//! The requests whose cost [`hot_paths`](crate::hot_paths) limits. Each workload has its own topics
//! and connections, and checks every response, so that a refusal cannot pass for a cheap request.

use std::io::{Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::codec::RequestBody;
use protocol::fields::text;
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    CreateTopicsRequest, FetchRequest, FindCoordinatorRequest, IncrementalAlterConfigsRequest,
    OffsetCommitRequest, ProduceRequest,
};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use sapwood_tests::authority::Authority;
use sapwood_tests::fixtures::listeners;
use sapwood_tests::fixtures::queue::{self, Worker};
use sapwood_tests::process::{Properties, free_port, http, wait};
use sapwood_tests::raw_client::{RawClient, frame};
use uuid::Uuid;

/// Many short windows, so that one of them falls between the broker's periodic tasks even on a busy
/// machine.
const REQUESTS: SamplingPlan = SamplingPlan { count: 16, requests: 5 };
const SCRAPES: SamplingPlan = SamplingPlan { count: 6, requests: 1 };
/// The topics or groups that are added between two measurements of a scrape.
const ADDED: usize = 30;
/// The time for which scrapes reuse the facts about pipelines (`platform::Cached`).
const FACTS_CACHED_FOR: Duration = Duration::from_secs(1);
const GROUP_PARTITIONS: i32 = 16;
const EVENT_BYTES: usize = 545;
/// The version of produce and fetch requests: the last one that names its topics.
const VERSION: i16 = 12;
const LIMIT: Duration = Duration::from_secs(120);

/// Reads two counters of the broker, which only grow.
pub(crate) type Meter<'a> = dyn FnMut() -> [usize; 2] + 'a;

/// A request that is repeated, with one in flight. Producers use `acks=1` unless stated otherwise.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Workload {
    /// A batch in this codec, with this many events.
    Produce(Compression, usize),
    /// The same, for a topic with `compression.type=zstd`.
    Recompress(Compression, usize),
    /// One uncompressed event with `acks=all`.
    AcksAll,
    /// One uncompressed event over TLS.
    Tls,
    /// A fetch that waits at the end of the log, and the produce request that completes it.
    ReadAlong,
    /// A share fetch of one job from a zstd batch of 500.
    ShareFetch,
    /// The part of a scrape that one more topic adds.
    ScrapeOfTopic,
    /// The part of a scrape that one more partition of a lagging group adds.
    ScrapeOfGroupPartition,
}

impl Workload {
    /// Returns the growth of the counters for one request.
    pub(crate) fn measure(self, target: &Target, meter: &mut Meter) -> [f64; 2] {
        let topic = format!("{self:?}").replace(|letter: char| !letter.is_alphanumeric(), "-");
        let (compression, request) = match self {
            Self::Produce(codec, events) => ("producer", produce(&topic, codec, events)),
            Self::Recompress(codec, events) => ("zstd", produce(&topic, codec, events)),
            Self::AcksAll => ("producer", produce(&topic, Compression::None, 1).with_acks(-1)),
            Self::Tls => ("producer", produce(&topic, Compression::None, 1)),
            Self::ReadAlong => return read_along(target, meter),
            Self::ShareFetch => return share_fetch(target, meter),
            Self::ScrapeOfTopic => return scrape_of_topic(target, meter),
            Self::ScrapeOfGroupPartition => return scrape_of_group_partition(target, meter),
        };
        target.create(&topic, 1, compression);
        let mut producer = match self {
            Self::Tls => target.connect_with_tls(),
            _ => target.connect(),
        };
        REQUESTS.lowest(meter, || producer.produce(&request))
    }
}

/// The number of measurements, and of the requests in each.
struct SamplingPlan {
    count: usize,
    requests: usize,
}

impl SamplingPlan {
    /// Returns the growth of each counter for one request, in the window in which it grew least.
    fn lowest(&self, meter: &mut Meter, mut request: impl FnMut()) -> [f64; 2] {
        let mut least = [usize::MAX; 2];
        for _ in 0..self.count {
            let before = meter();
            for _ in 0..self.requests {
                request();
            }
            let after = meter();
            least = [0, 1].map(|counter| least[counter].min(after[counter] - before[counter]));
        }
        least.map(|count| count as f64 / self.requests as f64)
    }
}

fn read_along(target: &Target, meter: &mut Meter) -> [f64; 2] {
    const TOPIC: &str = "tailed";
    target.create(TOPIC, 1, "producer");
    let event = produce(TOPIC, Compression::None, 1);
    let mut producer = target.connect();
    let mut consumer = target.connect();
    let mut end = 0;
    REQUESTS.lowest(meter, || {
        let partition =
            FetchPartition::default().with_fetch_offset(end).with_partition_max_bytes(1 << 20);
        let topic =
            FetchTopic::default().with_topic(text(TOPIC).into()).with_partitions(vec![partition]);
        let fetch = FetchRequest::default().with_max_wait_ms(60_000).with_min_bytes(1);
        consumer.send(&fetch.with_topics(vec![topic]));
        // Lets the fetch begin to wait. If the event overtakes it, it only costs a little less.
        wait::pause(Duration::from_millis(3));
        producer.produce(&event);
        let response = consumer.receive::<FetchRequest>();
        let records = response.responses[0].partitions[0].records.as_ref();
        assert!(records.is_some_and(|records| records.len() > EVENT_BYTES), "{response:?}");
        end += 1;
    })
}

fn share_fetch(target: &Target, meter: &mut Meter) -> [f64; 2] {
    const GROUP_RESOURCE: i8 = 32;
    let topic = target.create(queue::TOPIC, 1, "producer");
    target.connect().produce(&produce(queue::TOPIC, Compression::Zstd, 500));
    let mut client = RawClient::connect(target.plain);
    let earliest = AlterableConfig::default()
        .with_name(text("share.auto.offset.reset"))
        .with_value(Some(text("earliest")));
    let group = AlterConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(text(queue::GROUP))
        .with_configs(vec![earliest]);
    let alter = IncrementalAlterConfigsRequest::default().with_resources(vec![group]);
    assert_eq!(client.call(1, &alter).responses[0].error_code, 0);

    let mut worker = Worker { client, member: "worker", topic, epoch: 0 };
    worker.join();
    REQUESTS.lowest(meter, || assert_eq!(worker.take(1).len(), 1))
}

fn scrape_of_topic(target: &Target, meter: &mut Meter) -> [f64; 2] {
    let mut producer = target.connect();
    scrape_of_added(target, meter, "topic", |name| {
        target.create(name, 1, "producer");
        producer.produce(&produce(name, Compression::None, 1));
    })
}

fn scrape_of_group_partition(target: &Target, meter: &mut Meter) -> [f64; 2] {
    const TOPIC: &str = "lagging";
    target.create(TOPIC, GROUP_PARTITIONS, "producer");
    let mut producer = target.connect();
    let mut offsets = OffsetCommitRequestTopic::default().with_name(text(TOPIC).into());
    for index in 0..GROUP_PARTITIONS {
        let mut request = produce(TOPIC, Compression::None, 2);
        request.topic_data[0].partition_data[0].index = index;
        producer.produce(&request);
        let partition = OffsetCommitRequestPartition::default().with_partition_index(index);
        offsets.partitions.push(partition.with_committed_offset(1));
    }

    let mut client = RawClient::connect(target.plain);
    let of_group = scrape_of_added(target, meter, "group", |name| {
        let find = FindCoordinatorRequest::default().with_key(text(name));
        let commit = OffsetCommitRequest::default()
            .with_group_id(text(name).into())
            .with_topics(vec![offsets.clone()]);
        let committed = wait::until("a coordinator", LIMIT, || {
            client.call(1, &find);
            (client.call(5, &commit).topics[0].partitions[0].error_code == 0).then_some(())
        });
        committed.expect("the group commits");
    });
    of_group.map(|count| count / f64::from(GROUP_PARTITIONS))
}

/// Returns the cost that each call of `add` adds to a scrape. `add` creates a topic or a group with
/// the given name.
fn scrape_of_added(
    target: &Target,
    meter: &mut Meter,
    prefix: &str,
    mut add: impl FnMut(&str),
) -> [f64; 2] {
    // The first one is added before both measurements, because it may bring new metrics.
    let [few, many] = [0..1, 1..1 + ADDED].map(|numbers| {
        let names = Vec::from_iter(numbers.map(|number| format!("{prefix}-{number:02}")));
        for name in &names {
            add(name);
        }
        let reported = wait::until_slowly("their metrics", LIMIT, || {
            let page = target.scrape();
            names.iter().all(|name| page.contains(name)).then_some(())
        });
        reported.expect("the page names all of them");
        // Each scrape checks the facts about pipelines, which must include the additions.
        wait::pause(FACTS_CACHED_FOR);
        SCRAPES.lowest(meter, || drop(target.scrape()))
    });
    [0, 1].map(|counter| (many[counter] - few[counter]) / ADDED as f64)
}

/// Returns a request with one batch of JSON events, for the first partition of a topic.
fn produce(topic: &str, compression: Compression, events: usize) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions { compression, ..BatchOptions::default() });
    for number in 0..events {
        let mut event = format!(r#"{{"host":"web-{number}","message":""#);
        while event.len() < EVENT_BYTES {
            event.push_str(&format!("GET /items/{} 200 ", number * event.len()));
        }
        event.truncate(EVENT_BYTES - 2);
        event.push_str("\"}");
        batch.append(TimestampMs(wait::wall_ms()), None, Some(event.as_bytes()), &[]);
    }
    let records = batch.build(Offset::ZERO).expect("a batch").into_bytes();
    let partition = PartitionProduceData::default().with_records(Some(records));
    let data = TopicProduceData::default()
        .with_name(text(topic).into())
        .with_partition_data(vec![partition]);
    ProduceRequest::default().with_acks(1).with_timeout_ms(60_000).with_topic_data(vec![data])
}

/// The listeners of the broker that is measured.
pub(crate) struct Target {
    plain: SocketAddr,
    tls: SocketAddr,
    http: SocketAddr,
    authority: Authority,
}

impl Target {
    /// Adds a TLS listener and an HTTP port.
    pub(crate) fn configure(properties: &mut Properties) -> Self {
        let authority = Authority::new("authority").expect("an authority");
        let key_store = authority.sign("broker", &["127.0.0.1"]).expect("a certificate");
        let tls = listeners::add_tls(properties, &key_store).parse().expect("an address");
        let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
        properties.set("http.listener", &http.to_string());
        // By default, every produce request would take the path of `Workload::AcksAll`.
        properties.set("min.acks", "1");
        Self { plain: properties.address(), tls, http, authority }
    }

    /// Creates a topic with this `compression.type`, waits until its partitions have a leader, and
    /// returns its id.
    fn create(&self, name: &str, partitions: i32, compression: &str) -> Uuid {
        let config = CreatableTopicConfig::default()
            .with_name(text("compression.type"))
            .with_value(Some(text(compression)));
        let topic = CreatableTopic::default()
            .with_name(text(name).into())
            .with_num_partitions(partitions)
            .with_replication_factor(1)
            .with_configs(vec![config]);
        let create = CreateTopicsRequest::default().with_topics(vec![topic]);
        let mut client = RawClient::connect(self.plain);
        let created = client.call(7, &create.with_timeout_ms(60_000));
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");

        let partition = |index| FetchPartition::default().with_partition(index);
        let topic = FetchTopic::default()
            .with_topic(text(name).into())
            .with_partitions((0..partitions).map(partition).collect());
        let fetch = FetchRequest::default().with_topics(vec![topic]);
        let served = wait::until("the leaders", LIMIT, || {
            let response = client.call(VERSION, &fetch);
            let partitions = &response.responses[0].partitions;
            partitions.iter().all(|partition| partition.error_code == 0).then_some(())
        });
        served.expect("the topic is served");
        created.topics[0].topic_id
    }

    fn connect(&self) -> Connection {
        Connection(Box::new(RawClient::connect(self.plain).into_stream()))
    }

    fn connect_with_tls(&self) -> Connection {
        let root = CertificateDer::from_pem_file(self.authority.certificate()).expect("PEM");
        let mut roots = RootCertStore::empty();
        roots.add(root).expect("a certificate");
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .expect("the default versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let host = ServerName::IpAddress(self.tls.ip().into());
        let session = ClientConnection::new(Arc::new(config), host).expect("a session");
        let socket = RawClient::connect(self.tls).into_stream();
        Connection(Box::new(StreamOwned::new(session, socket)))
    }

    fn scrape(&self) -> String {
        let page = http::get(self.http, "/metrics").expect("a response");
        assert_eq!(page.status, 200, "{}", page.body);
        page.body
    }
}

trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

/// Unlike a [`RawClient`], this may use TLS, and can leave a request waiting.
struct Connection(Box<dyn Stream>);

impl Connection {
    fn send<R: RequestBody>(&mut self, request: &R) {
        self.0.write_all(&frame(VERSION, request)).expect("the request is sent");
    }

    fn receive<R: RequestBody>(&mut self) -> R::Response {
        let mut size = [0; 4];
        self.0.read_exact(&mut size).expect("a response");
        let mut payload = vec![0; u32::from_be_bytes(size) as usize];
        self.0.read_exact(&mut payload).expect("the whole response");
        RawClient::decode::<R>(VERSION, payload)
    }

    fn produce(&mut self, request: &ProduceRequest) {
        self.send(request);
        let response = self.receive::<ProduceRequest>();
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0, "{response:?}");
    }
}
