//! Tenants are charged for the requests, responses and sessions that they keep alive.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use client::admin::{NewTopic, Resource};
use client::producer::Record;
use protocol::extension::{CommittedOffsets, DescribeBacklogs, DescribeUnreadRecords, ListClients};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    DeleteRecordsRequest, DescribeConfigsRequest, FetchRequest, FindCoordinatorRequest,
    MetadataRequest, SaslHandshakeRequest, TopicName,
};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::fixtures::acls::AUTHORIZER;
use sapwood_tests::fixtures::listeners::{MODULE, add};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Cluster, Sapwood, free_port, resident_bytes, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, frame, one_record, one_record_of};
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(30);
const BUDGET: usize = 16 << 20;
const LOGS: &str = "logs";
/// The settings with which Ada has no permission.
const WITH_ACLS: [(&str, &str); 2] =
    [("authorizer.class.name", AUTHORIZER), ("super.users", "User:ANONYMOUS")];

struct Fixture {
    broker: Sapwood,
    http: SocketAddr,
    /// The listener on which Ada logs in.
    sasl: SocketAddr,
}

impl Fixture {
    /// Starts a broker whose topic has this many records of 500 KB.
    async fn start(records: usize, settings: &[(&str, &str)]) -> Self {
        let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let mut sasl = String::new();
        let broker = Sapwood::start_with(|properties| {
            sasl = add(properties, "SASL_PLAINTEXT");
            let users = format!("{MODULE} user_ada=\"secret\";");
            properties
                .set("sasl.enabled.mechanisms", "PLAIN")
                .set("listener.name.sasl_plaintext.plain.sasl.jaas.config", &users)
                .set("http.listener", &http.to_string())
                .set("client.memory.max.bytes", &BUDGET.to_string());
            for (key, value) in settings {
                properties.set(key, value);
            }
        });
        let broker = broker.expect("a broker");
        let client = TestClient::to(broker.address());
        let topic = client.create(NewTopic::new(LOGS).partitions(1)).await.expect("a topic");
        let records = (0..records).map(|_| Record::new(topic.clone(), vec![b'x'; 500_000]));
        client.write(records).await.expect("the records are acknowledged");
        Self { broker, http, sasl: sasl.parse().expect("an address") }
    }

    fn metric(&self, sample: &str) -> f64 {
        Samples::of(self.http).expect("the metrics").get(sample).unwrap_or(0.0)
    }

    fn ada(&self) -> RawClient {
        RawClient::log_in(self.sasl, "ada", "secret")
    }

    /// Opens a connection whose later responses stay behind a fetch that waits for an hour.
    fn blocked_connection(&self, end: i64) -> TcpStream {
        let mut stream = TcpStream::connect(self.broker.address()).expect("a connection");
        let waiting = fetch(end).with_min_bytes(1).with_max_wait_ms(3_600_000);
        stream.write_all(&frame(11, &waiting)).expect("the request is sent");
        stream
    }
}

fn logs() -> TopicName {
    TopicName(StrBytes::from_static_str(LOGS))
}

fn fetch(offset: i64) -> FetchRequest {
    let partition =
        FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(600_000);
    let topic = FetchTopic::default().with_topic(logs()).with_partitions(vec![partition]);
    FetchRequest::default().with_max_bytes(600_000).with_topics(vec![topic])
}

/// Returns a request of about a megabyte, whose response is as large.
fn large_metadata() -> MetadataRequest {
    let name = |number: usize| TopicName(StrBytes::from_string(format!("{number:0>200}")));
    let topics = (0..5_000).map(|it| MetadataRequestTopic::default().with_name(Some(name(it))));
    MetadataRequest::default()
        .with_topics(Some(topics.collect()))
        .with_allow_auto_topic_creation(false)
}

/// Sends most of a request that exceeds the memory limit of any tenant, so that the connection
/// keeps the overcommit.
fn overcommit(stream: &mut TcpStream) {
    let size = i32::try_from(2 * BUDGET).expect("a small budget");
    stream.write_all(&size.to_be_bytes()).expect("the length is sent");
    // A slow machine may stall the connection earlier.
    let _ = stream.write_all(&vec![0; BUDGET]);
}

/// Returns a connection that has said that it is broker 2.
fn as_follower(mut client: RawClient) -> RawClient {
    // ApiVersions version 0, with the client id of a broker.
    client.send(b"\0\0\0\x12\0\x12\0\0\0\0\0\x07\0\x08broker-2");
    client
}

/// Regression: the broker read all these requests, and their responses took 271 MB for one
/// connection.
#[tokio::test]
async fn large_queries_behind_a_waiting_fetch_are_not_all_read() {
    let it = Fixture::start(1, &[("client.memory.max.bytes", "67108864")]).await;
    let mut stream = it.blocked_connection(1);
    stream.set_write_timeout(Some(Duration::from_secs(3))).expect("a write timeout");
    let request = frame(9, &large_metadata());
    let sent = (0..255).take_while(|_| stream.write_all(&request).is_ok()).count();
    // The tenant has headroom for 32 of them, and the kernel buffers some more.
    assert!(sent < 128, "the broker has read {sent} requests of a megabyte");
}

#[tokio::test]
async fn responses_behind_a_waiting_fetch_stop_at_the_memory_limit_of_their_tenant() {
    let it = Fixture::start(1, &[]).await;
    let mut stream = it.blocked_connection(1);
    stream.write_all(&frame(11, &fetch(0)).repeat(255)).expect("the requests are sent");
    let held = || it.metric("sapwood_memory_pool_bytes{category=\"responses\"}");
    wait::until("queued responses", LIMIT, || (held() > 1e6).then_some(())).expect("a charge");
    assert!(held() < BUDGET as f64, "the responses hold {} bytes", held());

    let mut ada = it.ada();
    assert_eq!(ada.call(9, &large_metadata()).topics.len(), 5_000);
    let clients = ada.call(0, &ListClients {}).content.expect("the clients");
    assert!(
        clients
            .iter()
            .any(|client| client.address == "127.0.0.1" && client.held_bytes() > 1_000_000)
    );
}

/// Each connection got one waiting fetch, whatever its tenant held, which killed a small broker.
#[tokio::test]
async fn small_waiting_fetches_of_many_connections_stop_at_the_memory_limit_of_their_tenant() {
    let it = Fixture::start(0, &[]).await;
    run_sapwood(&it.broker.address().to_string(), "topic alter logs -p 240").expect("partitions");
    let mut request = fetch(0).with_min_bytes(i32::MAX).with_max_wait_ms(3_600_000);
    let numbered = |index| FetchPartition::default().with_partition(index);
    request.topics[0].partitions.extend((1..240).map(numbered));
    let request = frame(4, &request);
    let _waiting = [(); 300].map(|()| {
        let mut stream = TcpStream::connect(it.broker.address()).expect("a connection");
        stream.write_all(&request).expect("the request is sent");
        stream
    });
    let are_paused = || it.metric("sapwood_network_reads_paused_total") >= 100.0;
    wait::until("the pauses", LIMIT, || are_paused().then_some(())).expect("the headroom runs out");
    let held = it.metric("sapwood_memory_pool_bytes{category=\"requests\"}");
    assert!(held < 0.6 * BUDGET as f64, "the requests hold {held} bytes");
}

/// Each of these used three times its charge, so that many connections killed a small broker.
#[tokio::test]
async fn tiny_pipelined_fetches_are_charged_what_they_allocate() {
    let it = Fixture::start(0, &[("client.memory.max.bytes", "1073741824")]).await;
    let request = frame(4, &fetch(0).with_min_bytes(i32::MAX).with_max_wait_ms(3_600_000));
    let before = resident_bytes(it.broker.pid());
    let _waiting = [(); 200].map(|()| {
        let mut stream = TcpStream::connect(it.broker.address()).expect("a connection");
        stream.write_all(&request.repeat(250)).expect("the requests are sent");
        stream
    });
    let held = || it.metric("sapwood_memory_pool_bytes{category=\"requests\"}");
    let is_charged = || (held() > 200.0 * 250.0 * 3_000.0).then_some(());
    wait::until("the charges", LIMIT, is_charged).expect("each fetch has its overhead");
    let used = resident_bytes(it.broker.pid()) - before;
    assert!((used as f64) < 1.25 * held(), "{used} bytes are taken, and {} charged", held());
}

#[tokio::test]
async fn stalled_connections_of_a_tenant_without_headroom_are_closed() {
    let it = Fixture::start(1, &[("connection.stall.timeout.ms", "2000")]).await;
    // Ada does not use the brokers' listener, so her claim gets her none of their reserved memory.
    let mut stream = as_follower(it.ada()).into_stream();
    overcommit(&mut stream);
    stream.set_read_timeout(Some(LIMIT)).expect("a read timeout");
    let ended = stream.peek(&mut [0]).map_err(|error| error.kind());
    assert!(matches!(ended, Ok(0) | Err(std::io::ErrorKind::ConnectionReset)), "{ended:?}");
}

#[tokio::test]
async fn a_tenant_is_listed_with_its_reservations_before_its_first_request_has_arrived() {
    let it = Fixture::start(0, &[]).await;
    let mut stream = it.ada().into_stream();
    overcommit(&mut stream);
    let mut operator = RawClient::connect(it.broker.address());
    let listed = wait::until("the holder", LIMIT, || {
        let clients = operator.call(0, &ListClients {}).content?;
        clients
            .into_iter()
            .find(|client| client.principal == "User:ada" && client.held_bytes() > 1 << 20)
    });
    listed.expect("it is listed");
}

/// Each connection kept one response beyond the memory limit, however small its request was.
#[tokio::test]
async fn unread_responses_to_small_queries_stop_at_the_memory_limit_of_their_tenant() {
    let it = Fixture::start(1, &[]).await;
    let group = |number: usize| {
        let name = StrBytes::from_string(number.to_string());
        DescribeConfigsResource::default().with_resource_type(32).with_resource_name(name)
    };
    let request = DescribeConfigsRequest::default()
        .with_resources((0..300).map(group).collect())
        .with_include_documentation(true);
    let requests = frame(4, &request).repeat(20);
    let _unread = [(); 100].map(|()| {
        let mut stream = TcpStream::connect(it.broker.address()).expect("a connection");
        stream.write_all(&requests).expect("the requests are sent");
        stream
    });
    let are_handled = || it.metric("sapwood_requests_total{api=\"DescribeConfigs\"}") >= 100.0;
    wait::until("the queries", 2 * LIMIT, || are_handled().then_some(())).expect("they start");
    let held = it.metric("sapwood_memory_pool_bytes{category=\"responses\"}");
    assert!(held < BUDGET as f64, "the responses hold {held} bytes");

    let mut neighbour = RawClient::connect(it.broker.address());
    assert_eq!(neighbour.call(9, &MetadataRequest::default().with_topics(None)).error_code, 0);
    assert_eq!(it.ada().call(4, &request).results.len(), 300);
}

/// A fetch returns its first batch at any size, and each connection copied that batch to the heap.
#[tokio::test]
async fn unread_copies_of_a_huge_batch_stop_at_the_memory_limit_of_their_tenant() {
    let settings = [("message.max.bytes", "9000000"), ("connection.stall.timeout.ms", "3600000")];
    let it = Fixture::start(0, &settings).await;
    let written = it.ada().call(9, &one_record_of(LOGS, &vec![b'x'; 8_000_000], 30_000));
    assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
    let mut unread = Vec::new();
    for _ in 0..25 {
        unread.push(it.blocked_connection(1));
        unread.push(TcpStream::connect(it.broker.address()).expect("a connection"));
    }
    for stream in &mut unread {
        stream.write_all(&frame(11, &fetch(0))).expect("the request is sent");
    }
    let are_handled = || it.metric("sapwood_requests_total{api=\"Fetch\"}") >= 25.0;
    wait::until("the fetches", LIMIT, || are_handled().then_some(())).expect("they are answered");
    // All but one have timed out waiting for a permit, and have no records.
    let held = it.metric("sapwood_memory_pool_bytes{category=\"responses\"}");
    assert!(held < BUDGET as f64, "the responses hold {held} bytes");
    let read = it.metric("sapwood_topic_bytes_out_total{topic=\"logs\"}");
    assert!((8e6..2e7).contains(&read), "the broker has read {read} bytes");

    let fetched = it.ada().call(11, &fetch(0));
    let records = fetched.responses[0].partitions[0].records.as_ref();
    assert!(records.is_some_and(|records| records.len() > 8_000_000));
}

/// Regression: such readers repeatedly caused each other's connections to be closed.
#[tokio::test]
async fn slow_readers_of_a_huge_record_take_turns_and_stay_connected() {
    const RECORD_BYTES: usize = 12_000_000;
    let it = Fixture::start(0, &[("message.max.bytes", "13000000")]).await;
    let written = it.ada().call(9, &one_record_of(LOGS, &vec![b'x'; RECORD_BYTES], 30_000));
    assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
    let read_slowly = || {
        let mut stream = TcpStream::connect(it.broker.address()).expect("a connection");
        let mut size = 0;
        while size < RECORD_BYTES {
            stream.write_all(&frame(11, &fetch(0))).expect("the request is sent");
            let mut length = [0; 4];
            stream.read_exact(&mut length).expect("a response");
            size = u32::from_be_bytes(length) as usize;
            // About 5 MB a second.
            for chunk in vec![0; size].chunks_mut(100_000) {
                stream.read_exact(chunk).expect("the connection stays open");
                wait::pause(Duration::from_millis(20));
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(read_slowly);
        }
    });
}

#[test]
fn replication_continues_while_clients_at_the_same_address_have_no_headroom() {
    let cluster = Cluster::start_with(3, |_, properties| {
        properties
            .set("client.memory.max.bytes", &BUDGET.to_string())
            .set("connection.stall.timeout.ms", "3600000");
    });
    let cluster = cluster.expect("three brokers");
    let leader = cluster.brokers[0].address();
    run_sapwood(&leader.to_string(), "topic create logs --replica-assignment 1:2:3")
        .expect("a topic");
    let mut hostile = TcpStream::connect(leader).expect("a connection");
    overcommit(&mut hostile);

    let mut producer = RawClient::connect(leader);
    let replicated = wait::until("a replicated record", LIMIT, || {
        let response = producer.call(9, &one_record(LOGS, 5_000));
        (response.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    replicated.expect("the followers fetch");
    let mut follower = as_follower(RawClient::connect(leader));
    assert_eq!(follower.call(9, &large_metadata()).topics.len(), 5_000);
}

#[tokio::test]
async fn a_user_without_permissions_cannot_fill_the_memory_with_extensions() {
    let it = Fixture::start(1, &WITH_ACLS).await;
    let request = frame(0, &DescribeBacklogs { groups: vec![String::new(); 150_000] });
    let before = resident_bytes(it.broker.pid());
    let mut streams = [(); 100].map(|()| it.ada().into_stream());
    for stream in &mut streams {
        stream.write_all(&request).expect("the request is sent");
    }
    for stream in &streams {
        assert_eq!(stream.peek(&mut [0]).expect("a response"), 1);
        let grown = resident_bytes(it.broker.pid()).saturating_sub(before) >> 20;
        assert!(grown < 200, "the broker has grown by {grown} MB");
    }
}

#[tokio::test]
async fn a_large_request_for_unread_records_is_refused_without_the_permission_of_a_node() {
    let it = Fixture::start(1, &WITH_ACLS).await;
    let offsets = (0..1_000_000).collect();
    let partitions = vec![CommittedOffsets { topic: LOGS.into(), partition: 0, offsets }];
    let refused = it.ada().call(0, &DescribeUnreadRecords { partitions });
    assert_eq!(refused.error_code, ErrorCode::ClusterAuthorizationFailed.code());
    assert!(refused.content.is_none());
}

/// Each login to the console moved a thread's tasks to a new thread. A hundred threads then kept
/// 300 MB that had been freed.
#[tokio::test]
async fn logins_to_the_console_start_no_threads() {
    let it = Fixture::start(1, &[WITH_ACLS[0], ("super.users", "User:ANONYMOUS;User:ada")]).await;
    let tasks = format!("/proc/{}/task", it.broker.pid());
    let threads = || std::fs::read_dir(&tasks).expect("the threads").count();
    let before = threads();
    // The credentials are `ada:secret`.
    let head = "GET /clients HTTP/1.1\r\nauthorization: Basic YWRhOnNlY3JldA==\r\n";
    let requests = format!("{head}\r\n").repeat(50) + head + "connection: close\r\n\r\n";
    let mut streams = [(); 100].map(|()| TcpStream::connect(it.http).expect("a connection"));
    for stream in &mut streams {
        stream.write_all(requests.as_bytes()).expect("the requests are sent");
    }
    for stream in &mut streams {
        let mut pages = String::new();
        stream.read_to_string(&mut pages).expect("the responses");
        assert!(pages.starts_with("HTTP/1.1 ") && !pages.contains("HTTP/1.1 401"));
    }
    let after = threads();
    assert!(after < before + 10, "{before} threads have become {after}");
}

/// Each connection decoded its two million ids before any limit or permission was checked.
#[tokio::test]
async fn an_extension_with_huge_lists_is_not_decoded() {
    let it = Fixture::start(1, &[]).await;
    let request = |count| frame(0, &DescribeBacklogs { groups: vec![String::new(); count] });
    assert!(it.ada().try_send(&request(100_000)).is_some());
    assert_eq!(it.ada().try_send(&request(2_000_000)), None);
}

/// The overcommit let any request run, and 104 MB of names took 440 MB.
#[tokio::test]
async fn a_request_whose_names_cost_more_than_the_budget_gets_one_error() {
    let it = Fixture::start(0, &WITH_ACLS).await;
    let errors = |count: usize| -> Vec<i16> {
        let keys = (0..count).map(|number| StrBytes::from_string(format!("{number:0>5500}")));
        let request = FindCoordinatorRequest::default().with_coordinator_keys(keys.collect());
        it.ada().call(4, &request).coordinators.iter().map(|one| one.error_code).collect()
    };
    assert_eq!(errors(1000), [ErrorCode::GroupAuthorizationFailed.code(); 1000]);
    assert_eq!(errors(2000), [ErrorCode::PolicyViolation.code()]);
}

/// The broker replaces each invalid byte with three, in a copy of the whole request.
#[tokio::test]
async fn a_huge_request_with_invalid_text_is_not_copied() {
    let it = Fixture::start(0, &WITH_ACLS).await;
    let is_answered = |count: usize| {
        let keys = vec![StrBytes::from_string("k".repeat(5000)); count];
        let mut request = frame(4, &FindCoordinatorRequest::default().with_coordinator_keys(keys));
        request[1000] = 0xff;
        it.ada().try_send(&request).is_some()
    };
    assert_eq!([is_answered(100), is_answered(1000)], [true, false]);
}

/// A request of 236 KB for 19,000 groups took 406 MB.
#[tokio::test]
async fn descriptions_that_cost_more_than_the_budget_are_refused_unless_they_are_requested_in_parts()
 {
    let it = Fixture::start(0, &[]).await;
    let describe = |count: usize| {
        let group = |number: usize| {
            let name = StrBytes::from_string(number.to_string());
            DescribeConfigsResource::default().with_resource_type(32).with_resource_name(name)
        };
        let request = DescribeConfigsRequest::default()
            .with_resources((0..count).map(group).collect())
            .with_include_synonyms(true)
            .with_include_documentation(true);
        it.ada().call(3, &request).results
    };
    assert_eq!(describe(2000).iter().filter(|result| result.error_code == 0).count(), 2000);
    let refused = describe(3000);
    assert_eq!((refused.len(), refused[0].error_code), (1, ErrorCode::PolicyViolation.code()));
    let reason = refused[0].error_message.as_deref();
    assert!(reason.is_some_and(|reason| reason.contains("client.memory.max.bytes")), "{reason:?}");

    let groups: Vec<_> = (0..6000).map(|number| Resource::Group(format!("g{number}"))).collect();
    let client = TestClient::to(it.broker.address());
    let described = client.admin().describe_configs(&groups).await.expect("a response");
    assert_eq!(described.iter().filter(|(_, entries)| entries.is_ok()).count(), 6000);
}

/// In version 0, each partition gets a batch even if that exceeds the partition's limit.
#[tokio::test]
async fn an_old_fetch_that_repeats_a_partition_stops_at_the_memory_limit_and_at_the_limit_of_fetches()
 {
    let memory_limit = BUDGET / 2;
    for (fetch_max_bytes, bytes_max) in [("57671680", memory_limit), ("1000000", 1_600_000)] {
        let it = Fixture::start(1, &[("fetch.max.bytes", fetch_max_bytes)]).await;
        let mut request = fetch(0).with_max_bytes(i32::MAX);
        request.topics[0].partitions = vec![request.topics[0].partitions[0].clone(); 900];
        let bytes = it.ada().send(&frame(0, &request)).len();
        assert!((500_000..bytes_max).contains(&bytes), "the response has {bytes} bytes");
    }
}

#[tokio::test]
async fn a_budget_beyond_a_third_of_the_memory_starts_with_a_warning() {
    let mut it = Fixture::start(0, &[("client.memory.max.bytes", "1000000000000000")]).await;
    let warning = "client.memory.max.bytes exceeds a third of the memory";
    let is_logged = || it.broker.child().output().contains(warning).then_some(());
    wait::until("the warning", LIMIT, is_logged).expect("it is logged");
}

#[tokio::test]
async fn one_tenant_cannot_keep_all_fetch_sessions() {
    let it = Fixture::start(1, &[]).await;
    let mut request = fetch(1).with_session_epoch(0);
    let numbered = |index| FetchPartition::default().with_partition(index);
    request.topics[0].partitions.extend((1..1_000).map(numbered));
    let has_session = |client: &mut RawClient| client.call(11, &request).session_id != 0;
    let mut greedy = RawClient::connect(it.broker.address());
    let kept = (0..100).take_while(|_| has_session(&mut greedy)).count();
    assert!((2..100).contains(&kept), "{kept}");
    assert!(has_session(&mut it.ada()));
}

/// Each unsent response kept its deleted segment mapped, so a tenant could fill the disk beyond its
/// quota.
#[tokio::test]
async fn an_unsent_response_does_not_keep_a_deleted_segment() {
    const APPENDS: i64 = 300;
    let it = Fixture::start(0, &[("log.segment.delete.delay.ms", "0")]).await;
    let is_mapped = || {
        let maps = std::fs::read_to_string(format!("/proc/{}/maps", it.broker.pid()));
        maps.expect("the maps").contains("logs-0/00000000000000000000.log")
    };
    // The broker maps a segment only after many appends.
    let mut ada = it.ada();
    let record = one_record_of(LOGS, &[b'x'; 2000], 30_000).with_acks(1);
    for _ in 0..APPENDS {
        assert_eq!(ada.call(9, &record).responses[0].partition_responses[0].error_code, 0);
    }
    assert!(is_mapped());
    let mut stream = it.blocked_connection(APPENDS);
    stream.write_all(&frame(11, &fetch(0))).expect("the request is sent");
    let is_queued = || it.metric("sapwood_topic_bytes_out_total{topic=\"logs\"}") > 0.0;
    wait::until("the read", LIMIT, || is_queued().then_some(())).expect("a queued response");

    let partitions = vec![DeleteRecordsPartition::default().with_offset(APPENDS)];
    let topic = DeleteRecordsTopic::default().with_name(logs()).with_partitions(partitions);
    let request = DeleteRecordsRequest::default().with_timeout_ms(30_000).with_topics(vec![topic]);
    assert_eq!(ada.call(1, &request).topics[0].partitions[0].error_code, 0);
    let is_unmapped = || (!is_mapped()).then_some(());
    wait::until("the segment to be unmapped", LIMIT, is_unmapped).expect("nothing keeps it");
}

#[tokio::test]
async fn clients_of_another_listener_cannot_take_the_slots_of_followers() {
    let it = Fixture::start(0, &[("max.connections", "20")]).await;
    let _clients = [(); 21].map(|()| TcpStream::connect(it.sasl).expect("a connection"));
    let refused = "sapwood_connections_refused_total{listener=\"SASL_PLAINTEXT\",reason=\"total\"}";
    let is_full = || it.metric(refused) > 0.0;
    wait::until("a refusal", LIMIT, || is_full().then_some(())).expect("the slots run out");
    let mut follower = as_follower(RawClient::connect(it.broker.address()));
    assert_eq!(follower.call(9, &MetadataRequest::default().with_topics(None)).topics.len(), 1);
}

/// The response was charged to the small budget of the clients that have not logged in.
#[tokio::test]
async fn a_user_is_charged_for_a_response_that_completes_while_it_reauthenticates() {
    let settings = [("message.max.bytes", "9000000"), ("connections.max.reauth.ms", "3600000")];
    let it = Fixture::start(0, &settings).await;
    let waiting = fetch(0).with_min_bytes(1).with_max_wait_ms(3_600_000);
    let handshake =
        SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str("PLAIN"));
    let mut stream = it.ada().into_stream();
    let requests = [frame(11, &waiting), frame(1, &handshake)].concat();
    stream.write_all(&requests).expect("the requests are sent");

    let mut other = RawClient::connect(it.broker.address());
    let written = other.call(9, &one_record_of(LOGS, &vec![b'x'; 8_000_000], 30_000));
    assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
    assert_eq!(stream.peek(&mut [0]).expect("a response"), 1);
    let listed = wait::until("the holder", LIMIT, || {
        let clients = other.call(0, &ListClients {}).content?;
        clients
            .into_iter()
            .find(|client| client.principal == "User:ada" && client.held_bytes() > 1 << 20)
    });
    listed.expect("it is listed");
}
