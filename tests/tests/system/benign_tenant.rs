//! A benign tenant without logins, on a broker with 512 MB. It leaves the state of a week behind,
//! and is never refused or disconnected.
//!
//! Time is compressed, so nothing expires. That keeps more than a real week would. Only the jobs
//! are paced, because their producer ids cannot be evicted at once.

use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::fields::text;
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    ApiVersionsRequest, InitProducerIdRequest, OffsetCommitRequest, ProduceRequest,
};
use sapwood_tests::hostile::{PASSWORD, Ports, Tenant, USER, authorization};
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::Peer;
use sapwood_tests::process::{
    Cgroup, Properties, Sapwood, binary, http, is_serving, peak_bytes, resident_bytes, run_checked,
    run_sapwood, wait,
};
use sapwood_tests::raw_client::{RawClient, frame, one_record_of};
use tempfile::TempDir;

use super::hostile::MANY_CONNECTIONS;

const PARTITIONS: i32 = 100;
const DAYS: usize = 7;
/// A job each minute, a group every five minutes, and a transactional id every five seconds.
const EACH_DAY: Counts = Counts { jobs: 1_440, groups: 288, transactional_ids: 17_280 };
/// The time limit for the work of one library on one day.
const LIMIT: Duration = Duration::from_secs(1_800);

/// Numbers of short-lived clients.
#[derive(Clone, Copy)]
struct Counts {
    jobs: usize,
    groups: usize,
    transactional_ids: usize,
}

/// The clients of a week. A real one takes a hundred times as long as its requests alone.
struct Week {
    /// The daily clients that are simulated by sending their requests.
    emulated: Counts,
    /// The clients of each library, on each day from `first_real_day` on.
    real: Counts,
    first_real_day: usize,
    /// True if the hostile tenant attacks after the week, while the benign one continues.
    ends_with_attack: bool,
}

/// A short form of the week. Producer ids expire after a day, so this has the jobs of one day, the
/// groups of the week, and the transactional ids of half a day.
///
/// It must run alone, as soak tests do. The broker closes a reader of the huge record that makes no
/// progress, and other tests could starve one.
#[test]
#[ignore = "soak tier"]
fn a_broker_with_512_mb_refuses_nothing_to_short_lived_clients() {
    serve(&Week {
        emulated: Counts {
            jobs: EACH_DAY.jobs.div_ceil(DAYS),
            groups: EACH_DAY.groups,
            transactional_ids: EACH_DAY.transactional_ids / 2 / DAYS,
        },
        real: Counts { jobs: 10, groups: 5, transactional_ids: 10 },
        first_real_day: DAYS - 1,
        ends_with_attack: false,
    });
}

#[test]
#[ignore = "slow: starts 22,000 real clients"]
fn a_broker_with_512_mb_serves_a_week_of_real_clients_and_then_survives_the_hostile_tenant() {
    let real =
        Counts { jobs: EACH_DAY.jobs / 2, groups: EACH_DAY.groups / 2, transactional_ids: 720 };
    let transactional_ids = EACH_DAY.transactional_ids - 2 * real.transactional_ids;
    serve(&Week {
        emulated: Counts { jobs: 0, groups: 0, transactional_ids },
        real,
        first_real_day: 0,
        ends_with_attack: true,
    });
}

fn serve(week: &Week) {
    let peers = Peer::short_lived().expect("the clients");
    let _alone = MANY_CONNECTIONS.lock();
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    // The benign tenant uses the listener without logins, so its address identifies it.
    let ports = Ports::configure(&mut properties);
    let cgroup = Cgroup::with_memory(512_000_000).expect("a control group");
    let mut command = cgroup.command();
    command.arg(binary().expect("the binary"));
    let mut broker = Sapwood::launch(&properties, command).expect("a broker");
    wait::until("the broker", LIMIT, || is_serving(ports.open).then_some(())).expect("it serves");
    create_topics(ports.open);
    // The first clients make the broker create the topics of its coordinators.
    let one = Counts { jobs: 1, groups: 1, transactional_ids: 1 };
    run_real(&peers, ports.open, "first", one, 0);
    let mut idle = Vec::new();
    for _ in 0..10_000 {
        let mut client = RawClient::connect(ports.open);
        client.call(0, &ApiVersionsRequest::default());
        idle.push(client);
    }

    for day in 0..DAYS {
        run_emulated(ports.open, day, week.emulated);
        if day >= week.first_real_day {
            // These requests also keep the connections within `connections.max.idle.ms`.
            check_connections(&mut idle);
            run_real(&peers, ports.open, &format!("day-{day}"), week.real, 3);
        }
        println!("day {day}: {} MiB resident", resident_bytes(broker.pid()) >> 20);
    }
    // The HTTP port needs a login, and the hostile tenant may describe the cluster.
    ports.add_user(USER, PASSWORD);
    let mut hostile = Tenant::set_up(ports);
    let login = format!("{}\r\n", authorization());
    let page = http::request_with(ports.http, "GET", "/metrics", &login).expect("a response");
    let samples = Samples::parse(&page.body).expect("the metrics");
    assert!(samples.of_metric("sapwood_limit_refusals_total").count() > 0, "{page:?}");
    let refusals = samples.of_metric("sapwood_limit_refusals_total");
    let closed = samples.of_metric("sapwood_connections_closed_total");
    for (labels, count) in refusals.chain(closed.filter(|(labels, _)| labels.contains("stalled"))) {
        assert_eq!(count, 0.0, "{labels}\n{}", broker.output_tail());
    }

    if week.ends_with_attack {
        thread::scope(|scope| {
            let flood = scope.spawn(move || hostile.flood(100, Duration::from_secs(45)));
            let mut day = DAYS;
            while !flood.is_finished() {
                run_emulated(ports.open, day, one);
                day += 1;
                wait::pause(Duration::from_millis(100));
            }
        });
    }
    check_connections(&mut idle);
    assert_eq!(broker.ended(), None, "the broker has ended\n{}", broker.output_tail());
    println!("at most {} MiB resident", peak_bytes(broker.pid()) >> 20);
}

fn create_topics(address: SocketAddr) {
    let run = |words: &str| run_sapwood(&address.to_string(), words).expect(words);
    run(&format!("topic create jobs -p {PARTITIONS}"));
    run("topic create transactions -p 1");
    run("topic create huge -p 1 -c max.message.bytes=51MB -c retention.ms=-1");
    let huge = one_record_of("huge", &vec![b'x'; 50_000_000], 60_000);
    let written = RawClient::connect(address).call(9, &huge);
    assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
}

fn check_connections(clients: &mut [RawClient]) {
    let request = frame(0, &ApiVersionsRequest::default());
    for client in clients {
        client.send(&request);
    }
}

/// Runs the clients of both libraries at the same time, each with this many readers of the huge
/// record.
fn run_real(peers: &[Peer], address: SocketAddr, prefix: &str, counts: Counts, readers: usize) {
    thread::scope(|scope| {
        for (number, peer) in peers.iter().enumerate() {
            let mut command = peer.new_command();
            command.arg(address.to_string()).arg(format!("{prefix}-{number}"));
            for count in [counts.jobs, counts.groups, counts.transactional_ids, readers] {
                command.arg(count.to_string());
            }
            scope.spawn(move || run_checked("the clients", &mut command, LIMIT).expect("no error"));
        }
    });
}

/// Sends the requests with which such clients leave their state behind.
fn run_emulated(address: SocketAddr, day: usize, counts: Counts) {
    let mut client = RawClient::connect(address);
    let init = InitProducerIdRequest::default().with_transaction_timeout_ms(60_000);
    for number in 0..counts.jobs {
        let producer = client.call(4, &init.clone().with_transactional_id(None));
        let response = client.call(9, &batch_for_each_partition(producer.producer_id.0));
        for partition in &response.responses[0].partition_responses {
            assert_eq!(partition.error_code, 0, "job {number} of day {day}");
        }
    }
    for number in 0..counts.groups {
        let response = client.call(8, &commit_for_each_partition(&format!("group-{day}-{number}")));
        assert_eq!(response.topics[0].partitions[0].error_code, 0, "group {number} of day {day}");
    }
    // The requests are pipelined, so that many share one sync.
    for numbers in Vec::from_iter(0..counts.transactional_ids).chunks(100) {
        let mut requests = Vec::new();
        for number in numbers {
            // An id is as long as a UUID.
            let id = text(&format!("{day:0>18}{number:0>18}"));
            let request = init.clone().with_transactional_id(Some(id.into()));
            requests.extend(frame(4, &request));
        }
        for response in client.call_all::<InitProducerIdRequest>(numbers.len(), 4, &requests) {
            assert_eq!(response.error_code, 0, "transactional id {} of day {day}", numbers[0]);
        }
    }
}

fn batch_for_each_partition(producer_id: i64) -> ProduceRequest {
    let mut builder = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(producer_id),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(0),
        ..BatchOptions::default()
    });
    builder.append(TimestampMs(wait::wall_ms()), None, Some(b"done"), &[]);
    let batch = builder.build(Offset::ZERO).expect("a batch").into_bytes();
    let mut topic = TopicProduceData::default().with_name(text("jobs").into());
    for index in 0..PARTITIONS {
        let partition = PartitionProduceData::default().with_index(index);
        topic.partition_data.push(partition.with_records(Some(batch.clone())));
    }
    ProduceRequest::default().with_acks(-1).with_timeout_ms(60_000).with_topic_data(vec![topic])
}

fn commit_for_each_partition(group: &str) -> OffsetCommitRequest {
    let mut topic = OffsetCommitRequestTopic::default().with_name(text("jobs").into());
    for index in 0..PARTITIONS {
        topic.partitions.push(OffsetCommitRequestPartition::default().with_partition_index(index));
    }
    OffsetCommitRequest::default()
        .with_group_id(text(group).into())
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic])
}
