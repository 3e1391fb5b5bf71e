//! Tests of a connection over an in-memory pipe: the order of responses, and the reasons for
//! closing.

use std::net::{IpAddr, Ipv4Addr};

use bytes::Bytes;
use platform::watch;
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::oneshot;

use super::*;
use crate::net::permit::{ConnectionCounts, ConnectionLimits};
use crate::scheduling::{FairScheduler, MemoryPools, Origin, Tenant};
use crate::telemetry::choices::MemoryCategory;

/// Echoes each request. The first byte of the request selects how the response is delivered.
struct Echo {
    /// The signals that the waiting requests need.
    awaited: Vec<oneshot::Receiver<()>>,
}

impl RequestHandler for Echo {
    fn dispatch(&mut self, request: Bytes) -> RawResponse {
        match request.first() {
            Some(b'w') => {
                let awaited = self.awaited.remove(0);
                RawResponse::waiting(async move {
                    awaited.await.expect("the test sends a signal");
                    vec![request]
                })
            }
            Some(b'r') => RawResponse::running(async move { vec![request] }),
            Some(b'n') => RawResponse::Nothing,
            Some(b'c') => RawResponse::Close("closed on request".into()),
            _ => RawResponse::Ready(vec![request]),
        }
    }
}

const LONG: Duration = Duration::from_secs(3600);
const SHORT: Duration = Duration::from_millis(20);

pub(crate) struct Served {
    pub(crate) client: DuplexStream,
    pub(crate) closed: tokio::task::JoinHandle<Closed>,
    pub(crate) _shutdown: watch::Sender<bool>,
}

fn serve(limits: Limits, slots: usize, awaited: Vec<oneshot::Receiver<()>>) -> Served {
    serve_with(Echo { awaited }, limits, slots)
}

/// Serves a connection, whose requests are handled by `requests`.
pub(crate) fn serve_with(
    requests: impl RequestHandler + Send + 'static,
    limits: Limits,
    slots: usize,
) -> Served {
    serve_with_pool(memory_pool(), requests, limits, slots)
}

/// Returns a memory pool with headroom for 512 KiB.
fn memory_pool() -> MemoryPool {
    MemoryPools::new(1 << 20, Arc::default()).of(&Tenant::Address(Ipv4Addr::LOCALHOST.into()))
}

fn serve_with_pool(
    login_pool: MemoryPool,
    requests: impl RequestHandler + Send + 'static,
    limits: Limits,
    slots: usize,
) -> Served {
    let (client, server) = tokio::io::duplex(1 << 16);
    let counts = ConnectionCounts::new(move |_| ConnectionLimits {
        total: slots,
        per_ip: slots,
        files: usize::MAX,
        memory_bytes: usize::MAX,
    });
    let permit = counts.enter(IpAddr::V4(Ipv4Addr::LOCALHOST), 1, false).expect("a slot is free");
    let origin = Origin::new(Ipv4Addr::LOCALHOST.into());
    let (shutdown, stopping) = watch::channel(false);
    let connection = Connection::new(
        server,
        Box::new(requests),
        limits,
        permit,
        login_pool,
        Arc::default(),
        stopping,
    );
    let closed = tokio::spawn(async move {
        FairScheduler::for_runtime().serve(origin, connection.serve()).await
    });
    Served { client, closed, _shutdown: shutdown }
}

pub(crate) const LENIENT: Limits = Limits {
    request_bytes_max: 1000,
    login_bytes_max: 1000,
    idle: LONG,
    first_request: LONG,
    request: LONG,
};

impl Served {
    async fn send(&mut self, requests: &[&str]) {
        for request in requests {
            let len = u32::try_from(request.len()).expect("short");
            self.client.write_all(&len.to_be_bytes()).await.expect("the broker is reading");
            self.client.write_all(request.as_bytes()).await.expect("the broker is reading");
        }
    }

    async fn receives(&mut self, responses: &str) {
        let mut received = vec![0; responses.len()];
        self.client.read_exact(&mut received).await.expect("the broker responds");
        assert_eq!(String::from_utf8_lossy(&received), responses);
    }
}

#[tokio::test]
async fn responses_are_sent_in_the_order_of_their_requests() {
    let (release_first, first) = oneshot::channel();
    let (release_second, second) = oneshot::channel();
    let mut served = serve(LENIENT, 100, vec![first, second]);
    served.send(&["a", "w1", "w2", "n", "r", "b", "c", "never read"]).await;
    served.receives("a").await;
    release_second.send(()).expect("the request is waiting");
    release_first.send(()).expect("the request is waiting");
    served.receives("w1w2rb").await;
    assert!(
        matches!(served.closed.await, Ok(Closed::Refused(reason)) if reason == "closed on request")
    );
}

/// kafka-go's DialLeader opens a connection, but sends nothing until the application uses it.
#[tokio::test]
async fn a_silent_connection_may_stay_unless_slots_run_out() {
    let limits = Limits { first_request: SHORT, request: SHORT, ..LENIENT };
    let mut served = serve(limits, 100, Vec::new());
    tokio::time::sleep(SHORT * 4).await;
    served.send(&["a"]).await;
    served.receives("a").await;

    let contended = serve(limits, 1, Vec::new());
    assert!(matches!(contended.closed.await, Ok(Closed::FirstRequestTimeout)));
}

#[tokio::test]
async fn a_partial_request_may_take_its_time_unless_slots_run_out() {
    let limits = Limits { request: SHORT, first_request: SHORT, ..LENIENT };
    for (slots, is_closed) in [(100, false), (1, true)] {
        let mut served = serve(limits, slots, Vec::new());
        served.send(&["a"]).await;
        served.receives("a").await;
        served.client.write_all(&[0, 0, 0, 2, b'b']).await.expect("the broker is reading");
        if is_closed {
            assert!(matches!(served.closed.await, Ok(Closed::Stalled)));
        } else {
            tokio::time::sleep(SHORT * 4).await;
            served.client.write_all(b"c").await.expect("the broker is still reading");
            served.receives("bc").await;
        }
    }
}

#[tokio::test]
async fn idle_connections_are_closed_with_or_without_earlier_requests() {
    let limits = Limits { idle: SHORT, ..LENIENT };
    let mut was_active = serve(limits, 100, Vec::new());
    was_active.send(&["a"]).await;
    was_active.receives("a").await;
    assert!(matches!(was_active.closed.await, Ok(Closed::Idle)));
    assert!(matches!(serve(limits, 100, Vec::new()).closed.await, Ok(Closed::Idle)));
}

const STALL: Duration = Duration::from_secs(60);
const LARGE_REQUESTS: Limits = Limits { request_bytes_max: 1 << 20, request: STALL, ..LENIENT };

/// Returns a request that exceeds the headroom of [`memory_pool`].
fn oversized(kind: &str) -> String {
    kind.repeat(600_000)
}

#[tokio::test(start_paused = true)]
async fn a_request_may_wait_for_the_broker_while_its_tenant_has_no_headroom() {
    let (release, awaited) = oneshot::channel();
    let mut served = serve(LARGE_REQUESTS, 100, vec![awaited]);
    served.send(&[&oversized("w")]).await;
    tokio::time::sleep(STALL * 5).await;
    release.send(()).expect("the request is waiting");
    served.receives(&oversized("w")).await;
}

/// A query that had arrived in several parts still counted as half-sent while it waited for an
/// earlier request.
#[tokio::test(start_paused = true)]
async fn a_complete_query_may_wait_for_its_permit_while_slots_are_scarce() {
    let (release, awaited) = oneshot::channel();
    let mut served = serve(LARGE_REQUESTS, 1, vec![awaited]);
    served.send(&["w"]).await;
    // The request is the API key of Metadata.
    served.client.write_all(&[0, 0, 0, 2, 0]).await.expect("the broker is reading");
    tokio::time::sleep(SHORT).await;
    served.client.write_all(&[3]).await.expect("the broker is reading");
    tokio::time::sleep(STALL * 5).await;
    release.send(()).expect("the request is waiting");
    served.receives("w\0\x03").await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_sender_does_not_keep_the_overcommit_from_others() {
    let memory_pool = memory_pool();
    let (_release, awaited) = oneshot::channel();
    let mut first =
        serve_with_pool(memory_pool.clone(), Echo { awaited: vec![awaited] }, LARGE_REQUESTS, 100);
    first.send(&[&oversized("w")]).await;
    tokio::time::sleep(STALL / 2).await;
    first.send(&["n"]).await;
    tokio::time::sleep(STALL / 4).await;

    let started = Instant::now();
    let mut second =
        serve_with_pool(memory_pool, Echo { awaited: Vec::new() }, LARGE_REQUESTS, 100);
    second.send(&[&oversized("a")]).await;
    second.receives(&oversized("a")).await;
    assert!(started.elapsed() < STALL / 2, "the small request has extended the overcommit");
    assert!(matches!(first.closed.await, Ok(Closed::Stalled)));
}

/// Like an incremental fetch, each request is small, and parks much memory while it waits.
struct Parking;

impl RequestHandler for Parking {
    fn dispatch(&mut self, _request: Bytes) -> RawResponse {
        RawResponse::waiting(std::future::pending::<Vec<Bytes>>())
    }

    fn take_cost(&mut self) -> usize {
        300_000
    }
}

#[tokio::test(start_paused = true)]
async fn small_parked_requests_that_hold_much_memory_stop_at_the_headroom_of_their_tenant() {
    let memory_pool = memory_pool();
    let mut served = serve_with_pool(memory_pool.clone(), Parking, LARGE_REQUESTS, 100);
    served.send(&["p"; 100]).await;
    tokio::time::sleep(STALL).await;
    let held = memory_pool.held(MemoryCategory::Requests);
    assert!((600_000..700_000).contains(&held), "{held}");
}

/// Answers each request with 200 KB.
struct Listing;

impl RequestHandler for Listing {
    fn dispatch(&mut self, request: Bytes) -> RawResponse {
        RawResponse::waiting(async move { vec![Bytes::from(request.repeat(200_000))] })
    }

    fn growth(&self, _request: &Bytes) -> Growth {
        Growth::WithState
    }
}

/// Each connection kept one response beyond the headroom of its tenant.
#[tokio::test(start_paused = true)]
async fn queries_on_many_connections_stop_at_the_headroom_of_their_tenant() {
    let memory_pool = memory_pool();
    let mut all =
        [(); 20].map(|()| serve_with_pool(memory_pool.clone(), Listing, LARGE_REQUESTS, 100));
    for served in &mut all {
        served.send(&["a", "b"]).await;
    }
    tokio::time::sleep(STALL / 2).await;
    let held = memory_pool.held(MemoryCategory::Responses);
    assert!((1..1 << 20).contains(&held), "{held}");

    let responses = ["a", "b"].map(|text| text.repeat(200_000)).concat();
    futures::future::join_all(all.iter_mut().map(|served| served.receives(&responses))).await;
}

#[tokio::test(start_paused = true)]
async fn an_overcommit_keeps_another_tenant_waiting_for_less_than_a_request_timeout() {
    let memory_pools = MemoryPools::new(1 << 20, Arc::default());
    let [eve, ada] = ["eve", "ada"].map(|name| memory_pools.of(&Tenant::Principal(name.into())));
    let (_release, awaited) = oneshot::channel();
    let mut first = serve_with_pool(eve, Echo { awaited: vec![awaited] }, LARGE_REQUESTS, 100);
    first.send(&[&oversized("w")]).await;
    tokio::time::sleep(SHORT).await;

    let started = Instant::now();
    let mut second = serve_with_pool(ada, Echo { awaited: Vec::new() }, LARGE_REQUESTS, 100);
    second.send(&[&oversized("a")]).await;
    second.receives(&oversized("a")).await;
    assert!(started.elapsed() < STALL / 4);
}

/// Returns the memory pools of this many addresses, which share 1 MiB.
fn addresses(count: u8) -> Vec<MemoryPool> {
    let memory_pools = MemoryPools::new(1 << 20, Arc::default());
    (0..count)
        .map(|host| memory_pools.of(&Tenant::Address(Ipv4Addr::new(10, 0, 0, host).into())))
        .collect()
}

fn echo_with_pool(memory_pool: &MemoryPool) -> Served {
    serve_with_pool(memory_pool.clone(), Echo { awaited: Vec::new() }, LARGE_REQUESTS, 100)
}

impl Served {
    /// Announces a request of `len` bytes that needs no response, and sends `sent` of them.
    async fn begin(&mut self, len: u32, sent: usize) {
        self.client.write_all(&len.to_be_bytes()).await.expect("the broker is reading");
        self.client.write_all(&vec![b'n'; sent]).await.expect("the broker is reading");
    }

    /// Sends 300 KB at 20 KB/s, and checks that the connection still works.
    async fn send_slowly(mut self) {
        self.begin(300_000, 0).await;
        for _ in 0..15 {
            self.client.write_all(&vec![b'n'; 20_000]).await.expect("the broker is reading");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        self.send(&["a"]).await;
        self.receives("a").await;
    }
}

/// Half-received requests filled the headroom, and the broker closed the connections that it had
/// paused.
#[tokio::test(start_paused = true)]
async fn slow_senders_that_exceed_the_budget_together_all_finish() {
    for memory_pools in [addresses(30), vec![memory_pool(); 30]] {
        let all = memory_pools.iter().map(|memory_pool| echo_with_pool(memory_pool).send_slowly());
        futures::future::join_all(all).await;
    }
}

#[tokio::test(start_paused = true)]
async fn huge_requests_wait_without_headroom_and_let_smaller_ones_pass() {
    let memory_pools = addresses(11);
    let mut huge: Vec<_> = memory_pools[1..].iter().map(echo_with_pool).collect();
    for served in &mut huge {
        served.begin(1_000_000, 60_000).await;
    }
    tokio::time::sleep(SHORT).await;
    assert_eq!(
        memory_pools.iter().filter(|pool| pool.held(MemoryCategory::Requests) > 0).count(),
        1
    );

    let started = Instant::now();
    let mut benign = echo_with_pool(&memory_pools[0]);
    benign.send(&[&"n".repeat(150_000), "a"]).await;
    benign.receives("a").await;
    assert!(started.elapsed() < CHECK_INTERVAL);
}

#[tokio::test(start_paused = true)]
async fn a_slow_sender_after_a_burst_loses_its_headroom_to_another_tenant_within_seconds() {
    let memory_pools = addresses(2);
    let mut hostile = echo_with_pool(&memory_pools[0]);
    hostile.begin(1_000_000, 900_000).await;
    let Served { mut client, closed, _shutdown } = hostile;
    tokio::spawn(async move {
        while client.write_all(b"n").await.is_ok() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    });

    let started = Instant::now();
    let mut benign = echo_with_pool(&memory_pools[1]);
    benign.send(&[&oversized("n"), "a"]).await;
    benign.receives("a").await;
    assert!(started.elapsed() < Duration::from_secs(7));
    assert!(matches!(closed.await, Ok(Closed::Stalled)));
}

/// Each connection kept 64 KB without a reservation, even before its login.
#[tokio::test(start_paused = true)]
async fn half_sent_requests_and_unread_responses_within_the_allowance_are_reserved() {
    let memory_pool = memory_pool();
    let mut sender = echo_with_pool(&memory_pool);
    sender.begin(64_000, 63_000).await;
    let mut reader = echo_with_pool(&memory_pool);
    // The pipe takes 64 KiB of the responses.
    reader.send(&["a".repeat(10_000).as_str(); 10]).await;
    tokio::time::sleep(CHECK_INTERVAL * 2).await;
    assert!(memory_pool.held(MemoryCategory::Requests) >= 64_000);
    assert!(memory_pool.held(MemoryCategory::Responses) >= 30_000);
}

/// The periodic check that an earlier request had planned closed the connection, however recent the
/// response was.
#[tokio::test(start_paused = true)]
async fn a_surplus_response_has_a_whole_second_to_be_sent() {
    for (unread_for, is_closed) in [(CHECK_INTERVAL / 2, false), (CHECK_INTERVAL + SHORT, true)] {
        let memory_pool = memory_pool();
        let (release, awaited) = oneshot::channel();
        let echo = Echo { awaited: vec![awaited] };
        let mut served = serve_with_pool(memory_pool.clone(), echo, LARGE_REQUESTS, 100);
        served.send(&[&oversized("w")]).await;
        tokio::time::sleep(CHECK_INTERVAL * 3 / 4).await;
        let _others = memory_pool.reserve(MemoryCategory::Responses, 600_000);
        release.send(()).expect("the request is waiting");
        tokio::time::sleep(unread_for).await;
        assert_eq!(served.closed.is_finished(), is_closed);
    }
}
