//! Tests of a connection over a pipe in memory: the order of responses, and the reasons for closing.

use bytes::Bytes;
use std::net::{IpAddr, Ipv4Addr};

use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::sync::oneshot;

use super::*;
use crate::api::Origin;
use crate::auth::PrincipalCell;
use crate::net::memory::MemoryBudget;
use crate::net::permit::{ConnectionCounts, ConnectionLimits};
use crate::net::scheduler::FairScheduler;
use crate::platform::watch;

/// Answers each request with itself, in the way that its first byte selects.
struct Echo {
    /// The signals that the waiting requests need.
    awaited: Vec<oneshot::Receiver<()>>,
}

impl Requests for Echo {
    fn dispatch(&mut self, request: Bytes) -> Answer {
        match request.first() {
            Some(b'w') => {
                let awaited = self.awaited.remove(0);
                Answer::waiting(async move {
                    awaited.await.expect("the test sends a signal");
                    vec![request]
                })
            }
            Some(b'r') => Answer::running(async move { vec![request] }),
            Some(b'n') => Answer::Nothing,
            Some(b'c') => Answer::Close("closed on request".into()),
            _ => Answer::Ready(vec![request]),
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

fn serve(limits: Limits, places: usize, awaited: Vec<oneshot::Receiver<()>>) -> Served {
    serve_with(Echo { awaited }, limits, places)
}

/// Serves a connection, whose requests are handled by `requests`.
pub(crate) fn serve_with(
    requests: impl Requests + Send + 'static,
    limits: Limits,
    places: usize,
) -> Served {
    let (client, server) = tokio::io::duplex(1 << 16);
    let counts = ConnectionCounts::new(move |_| ConnectionLimits {
        total: places,
        per_ip: places,
        descriptors: places,
    });
    let permit = counts.enter(IpAddr::V4(Ipv4Addr::LOCALHOST)).expect("there is a place");
    let share = Share::new(&MemoryBudget::new(1 << 20, Arc::default()));
    let origin = Origin {
        address: Ipv4Addr::LOCALHOST.into(),
        user: PrincipalCell::default(),
        certified: PrincipalCell::default(),
    };
    let queue = SchedulerHandle::new(&FairScheduler::new(1), origin);
    let (shutdown, stopping) = watch::channel(false);
    let connection = Connection::new(server, requests, limits, permit, share, Arc::default());
    let closed = tokio::spawn(connection.serve(queue, stopping));
    Served { client, closed, _shutdown: shutdown }
}

pub(crate) const PATIENT: Limits =
    Limits { request_bytes_max: 1000, idle: LONG, first_request: LONG, request: LONG };

impl Served {
    async fn send(&mut self, requests: &[&str]) {
        for request in requests {
            let len = u32::try_from(request.len()).expect("short");
            self.client.write_all(&len.to_be_bytes()).await.expect("it reads");
            self.client.write_all(request.as_bytes()).await.expect("it reads");
        }
    }

    async fn hears(&mut self, answers: &str) {
        let mut heard = vec![0; answers.len()];
        self.client.read_exact(&mut heard).await.expect("it answers");
        assert_eq!(String::from_utf8_lossy(&heard), answers);
    }
}

#[tokio::test]
async fn responses_are_sent_in_the_order_of_their_requests() {
    let (tell_first, first) = oneshot::channel();
    let (tell_second, second) = oneshot::channel();
    let mut served = serve(PATIENT, 100, vec![first, second]);
    served.send(&["a", "w1", "w2", "n", "r", "b", "c", "never read"]).await;
    served.hears("a").await;
    tell_second.send(()).expect("it waits");
    tell_first.send(()).expect("it waits");
    served.hears("w1w2rb").await;
    assert!(matches!(served.closed.await, Ok(Closed::Refused(why)) if why == "closed on request"));
}

/// kafka-go's DialLeader sends nothing on its connection until the application does.
#[tokio::test]
async fn a_silent_connection_may_stay_unless_slots_run_out() {
    let limits = Limits { first_request: SHORT, request: SHORT, ..PATIENT };
    let mut served = serve(limits, 100, Vec::new());
    tokio::time::sleep(SHORT * 4).await;
    served.send(&["a"]).await;
    served.hears("a").await;

    let crowded = serve(limits, 1, Vec::new());
    assert!(matches!(crowded.closed.await, Ok(Closed::Unspoken)));
}

#[tokio::test]
async fn a_partial_request_may_take_its_time_unless_slots_run_out() {
    let limits = Limits { request: SHORT, first_request: SHORT, ..PATIENT };
    for (places, is_closed) in [(100, false), (1, true)] {
        let mut served = serve(limits, places, Vec::new());
        served.send(&["a"]).await;
        served.hears("a").await;
        served.client.write_all(&[0, 0, 0, 2, b'b']).await.expect("it reads");
        if is_closed {
            assert!(matches!(served.closed.await, Ok(Closed::TooSlow)));
        } else {
            tokio::time::sleep(SHORT * 4).await;
            served.client.write_all(b"c").await.expect("it still reads");
            served.hears("bc").await;
        }
    }
}

#[tokio::test]
async fn idle_connections_are_closed_with_or_without_earlier_requests() {
    let limits = Limits { idle: SHORT, ..PATIENT };
    let mut spoke = serve(limits, 100, Vec::new());
    spoke.send(&["a"]).await;
    spoke.hears("a").await;
    assert!(matches!(spoke.closed.await, Ok(Closed::Idle)));
    assert!(matches!(serve(limits, 100, Vec::new()).closed.await, Ok(Closed::Idle)));
}
