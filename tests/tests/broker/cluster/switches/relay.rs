//! Forwarded records, while the source or the controllers are unavailable, or the connections to the source run out.

use std::net::SocketAddr;

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use protocol::messages::ProduceRequest;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Cluster, Sapwood, free_port, signal, wait};
use sapwood_tests::raw_client::{RawClient, one_record};
use sapwood_tests::raw_producer::write;

use super::rights::administer;
use super::{Joined, LIMIT};

const VERSION: i16 = 9;

/// Returns a request of an idempotent producer, whose record has its sequence as its value.
fn numbered(sequence: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions {
        producer_id: ProducerId(7),
        producer_epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
        ..BatchOptions::default()
    });
    batch.append(TimestampMs(wait::wall_ms()), None, Some(sequence.to_string().as_bytes()), &[]);
    let mut request = one_record("orders", 30_000);
    request.topic_data[0].partition_data[0].records =
        Some(batch.build(Offset::ZERO).expect("a batch").into_bytes());
    request
}

/// Regression: the source did not know the producer, and appended its second batch first.
#[tokio::test]
#[ignore = "slow: restarts the source"]
async fn a_batch_does_not_overtake_one_that_could_not_be_forwarded() {
    let mut link = Joined::start().await;
    let mut client = RawClient::connect(link.brokers[1].address());
    link.brokers[0].kill();
    assert!(write(&mut client, VERSION, &numbered(0)).is_retriable());
    link.brokers[0].restart().expect("a restart");
    link.here.write([link.record(-1)]).await.expect("forwarding works again");
    assert_eq!(write(&mut client, VERSION, &numbered(1)), ErrorCode::NotEnoughReplicas);
    for sequence in [0, 1] {
        assert!(write(&mut client, VERSION, &numbered(sequence)).is_none());
    }
    assert_eq!(link.values(&link.source).await, [-1, 0, 1]);
}

/// A switch does not wait for a fenced broker, and would miss the records that it acknowledges.
#[tokio::test]
#[ignore = "slow: waits for a session timeout"]
async fn a_broker_that_may_be_fenced_forwards_nothing() {
    let mut cluster = Cluster::with_controllers(1).expect("a cluster");
    let link = Joined::of(Sapwood::start().expect("a source"), cluster.brokers.remove(0), 1).await;
    let mut client = RawClient::connect(link.brokers[1].address());
    link.here.write([link.record(-1)]).await.expect("a record");
    cluster.controllers.iter().for_each(|controller| signal::freeze(controller.pid()));
    // The source appends this batch only once.
    let is_refused = || (!write(&mut client, VERSION, &numbered(0)).is_none()).then_some(());
    wait::until_slowly("a refusal", LIMIT, is_refused).expect("in time");
    assert_eq!(
        write(&mut client, VERSION, &one_record("orders", 30_000)),
        ErrorCode::RequestTimedOut
    );
    cluster.controllers.iter().for_each(|controller| signal::thaw(controller.pid()));
    link.here.write([link.record(1)]).await.expect("forwarding works again");
    assert_eq!(link.values(&link.source).await, [-1, 0, 1]);
}

/// Opens connections that each forward one record and then stay idle. The oldest one must still work afterwards.
async fn write_on_idle_connections(link: &Joined, count: usize) -> Vec<RawClient> {
    link.here.write([link.record(-1)]).await.expect("forwarding works");
    let record = one_record("orders", 30_000).with_acks(1);
    let connect = |_| {
        let mut client = RawClient::connect(link.brokers[1].address());
        assert_eq!(write(&mut client, VERSION, &record), ErrorCode::None);
        client
    };
    let mut clients: Vec<_> = (0..count).map(connect).collect();
    assert_eq!(write(&mut clients[0], VERSION, &record), ErrorCode::None);
    clients
}

#[tokio::test]
async fn a_tenant_pays_for_its_connections_to_the_source_and_its_idle_ones_yield() {
    const BUDGET: usize = 16 << 20;
    let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let here = Sapwood::start_with(|properties| {
        properties
            .set("http.listener", &http.to_string())
            .set("client.memory.max.bytes", &BUDGET.to_string());
    });
    let link = Joined::of(Sapwood::start().expect("a source"), here.expect("a broker"), 1).await;
    let _clients = write_on_idle_connections(&link, 200).await;
    let samples = Samples::of(http).expect("the page");
    let held = samples.get("sapwood_account_bytes{holding=\"sessions\"}").expect("the metric");
    assert!((BUDGET / 16..BUDGET / 2).contains(&(held as usize)), "{held}");
}

/// Regression: idle clients kept all connections that the source allows, and later writes failed without a warning.
#[tokio::test]
async fn idle_connections_yield_when_the_source_accepts_no_more() {
    let source = Sapwood::start_with(|properties| {
        properties.set("max.connections.per.ip", "40");
    });
    let link = Joined::of(source.expect("a source"), Sapwood::start().expect("a broker"), 1).await;
    let _clients = write_on_idle_connections(&link, 60).await;
    let described = administer(&link.brokers[1], "link describe old -o json");
    assert!(described.contains("max.connections.per.ip"), "{described}");
}

/// Regression: each new connection forwarded one request, which used up the quota of the link's user at the source.
#[tokio::test]
async fn a_client_over_its_quota_forwards_nothing_and_a_throttling_source_is_reported() {
    let link = Joined::start().await;
    for broker in &link.brokers {
        administer(broker, "quota set --user * --produce 1");
    }
    let record = one_record("orders", 30_000);
    let write_once = || write(&mut RawClient::connect(link.brokers[1].address()), VERSION, &record);
    assert_eq!(write_once(), ErrorCode::None);
    assert_eq!(write_once(), ErrorCode::RequestTimedOut);
    link.await_ends(1).await;
    let described = administer(&link.brokers[1], "link describe old -o json");
    assert!(described.contains("producer_byte_rate"), "{described}");
}

/// Regression: idle connections kept all 4,096 connections to the source, and later writes timed out.
#[tokio::test]
#[ignore = "slow: opens 4,200 connections"]
async fn idle_connections_do_not_stop_forwarded_writes() {
    write_on_idle_connections(&Joined::start().await, 4_200).await;
}
