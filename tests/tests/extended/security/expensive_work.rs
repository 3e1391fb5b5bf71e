//! Expensive work is charged to the client that causes it, and does not hold up others.

use std::thread;
use std::time::Duration;

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{FetchRequest, ListOffsetsRequest, ProduceRequest, TopicName};
use sapwood_tests::fixtures::logins::add_logins;
use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, TempStore, list_offset};
use sapwood_tests::process::{Sapwood, forget_peak_bytes, peak_bytes, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use sapwood_tests::raw_producer::write;

const RECORDS: i64 = 100_000;

/// A request that causes expensive work.
type Job<'a> = &'a dyn Fn(&mut RawClient);

/// Returns a request with one compressed batch of this many empty records, of which only the last
/// is new.
fn batch_of(topic: &'static str, count: i64) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions {
        compression: Compression::Lz4,
        ..BatchOptions::default()
    });
    let now = wait::wall_ms();
    for number in 1..=count {
        batch.append(TimestampMs(now + number / count), None, Some(b""), &[]);
    }
    let mut request = one_record(topic, 30_000);
    request.topic_data[0].partition_data[0].records =
        Some(batch.build(Offset::ZERO).expect("a batch").into_bytes());
    request
}

/// Starts a broker with a large batch in the topic `large`, and returns it with the address for
/// logins.
fn start() -> (Sapwood, String) {
    let mut sasl = String::new();
    let broker = Sapwood::start_with(|properties| sasl = add_logins(properties)).expect("a broker");
    run(&broker, "topic create large -p 1");
    assert!(
        write(&mut RawClient::connect(broker.address()), 9, &batch_of("large", RECORDS)).is_none()
    );
    (broker, sasl)
}

fn run(broker: &Sapwood, words: &str) {
    run_sapwood(&broker.address().to_string(), words).expect(words);
}

/// Fetches the last record as a message set. Returns the throttle time.
fn fetch_last(client: &mut RawClient) -> i32 {
    let partition =
        FetchPartition::default().with_fetch_offset(RECORDS - 1).with_partition_max_bytes(1 << 20);
    let topic = FetchTopic::default()
        .with_topic(TopicName("large".into()))
        .with_partitions(vec![partition]);
    let response = client.call(1, &FetchRequest::default().with_topics(vec![topic]));
    assert!(response.responses[0].partitions[0].records.as_ref().map(Bytes::len) > Some(0));
    response.throttle_time_ms
}

fn search_for_max_timestamp() -> ListOffsetsRequest {
    let partition =
        ListOffsetsPartition::default().with_timestamp(-3).with_current_leader_epoch(-1);
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName("large".into()))
        .with_partitions(vec![partition]);
    ListOffsetsRequest::default().with_topics(vec![topic])
}

#[test]
fn an_old_consumer_is_charged_for_the_whole_batch_of_its_record() {
    let (broker, _) = start();
    run(&broker, "quota set --client raw --fetch 10KB");
    assert!(fetch_last(&mut RawClient::connect(broker.address())) > 1_000);
}

#[test]
fn the_time_in_every_work_queue_counts_toward_the_request_quota() {
    let search = search_for_max_timestamp();
    let (broker, _) = start();
    run(&broker, "topic create gzipped -p 1 -c compression.type=gzip");
    let recompressed = batch_of("gzipped", RECORDS);
    let jobs: [(&str, Job<'_>); 3] = [
        ("a conversion", &|client| _ = fetch_last(client)),
        ("a search", &|client| drop(client.call(7, &search))),
        ("a recompression", &|client| _ = write(client, 9, &recompressed)),
    ];
    for (number, (name, job)) in jobs.into_iter().enumerate() {
        // Each job has its own user, and 2 ms of work a second.
        run(&broker, &format!("user create user-{number} --password secret"));
        run(&broker, &format!("quota set --user user-{number} --request-time 0.2"));
        let sasl = broker
            .properties()
            .get("advertised.listeners")
            .rsplit("//")
            .next()
            .expect("an address");
        let mut client = RawClient::log_in(
            sasl.parse().expect("an address"),
            &format!("user-{number}"),
            "secret",
        );
        let began = wait::now();
        for _ in 0..3 {
            job(&mut client);
        }
        assert!(began.elapsed().as_secs() >= 1, "{name} is not throttled");
    }
}

#[test]
fn a_search_in_the_store_counts_toward_the_request_quota() {
    let folder = TempStore::create();
    let broker = Sapwood::start_with(|properties| folder.configure(properties)).expect("a broker");
    run(&broker, "topic create large -p 1 -c remote.storage.enable=true -c local.retention.ms=1");
    let mut client = RawClient::connect(broker.address());
    assert!(write(&mut client, 9, &batch_of("large", RECORDS)).is_none());
    let local_start = || list_offset(broker.address(), ("large", 0), EARLIEST_LOCAL);
    let is_remote = || (local_start() == RECORDS).then_some(());
    wait::until("the offload", Duration::from_secs(60), is_remote).expect("in time");

    // The quota allows 2 ms of work a second.
    run(&broker, "quota set --client raw --request-time 0.2");
    let began = wait::now();
    let is_throttled = |_| {
        let response = client.call(7, &search_for_max_timestamp());
        assert_eq!(response.topics[0].partitions[0].offset, RECORDS - 1);
        began.elapsed().as_secs() >= 1
    };
    assert!((0..5).any(is_throttled), "the searches are not throttled");
}

#[test]
#[ignore = "slow: converts a large batch many times"]
fn the_conversions_of_one_user_do_not_queue_up_in_front_of_another() {
    let (broker, sasl) = start();
    run(&broker, "user create ada --password secret");
    let mut ada = RawClient::log_in(sasl.parse().expect("an address"), "ada", "secret");
    let greedy = 20 * thread::available_parallelism().map_or(1, usize::from);
    let (done, finished) = std::sync::mpsc::channel();
    thread::scope(|scope| {
        for done in std::iter::repeat_n(done, greedy) {
            let mut client = RawClient::connect(broker.address());
            scope.spawn(move || done.send(fetch_last(&mut client)));
        }
        finished.iter().take(2).for_each(drop);
        fetch_last(&mut ada);
        let before = finished.try_iter().count();
        assert!(before < greedy / 2, "{before} of {greedy} conversions came first");
    });
}

#[test]
fn the_highest_level_of_zstd_needs_little_memory() {
    let broker = Sapwood::start().expect("a broker");
    run(&broker, "topic create packed -p 1 -c compression.type=zstd -c compression.zstd.level=22");
    let before = forget_peak_bytes(broker.pid());
    assert!(write(&mut RawClient::connect(broker.address()), 9, &batch_of("packed", 1)).is_none());
    let grown = peak_bytes(broker.pid()) - before;
    assert!(grown < 100 << 20, "{grown} bytes");
}
