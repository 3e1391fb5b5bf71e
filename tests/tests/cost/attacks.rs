//! One client sends the most expensive requests, while another keeps requesting metadata.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use protocol::codec::RequestBody;
use sapwood_tests::process::{Sapwood, cpu_seconds, forget_peak_bytes, free_port, peak_bytes};
use sapwood_tests::raw_client::{Advertised, RawClient, frame};
use uuid::Uuid;

use super::fixture::{PASSWORD, USER, enable_acls, populate};
use super::items::{Items, Kind};
use super::latency_probe::LatencyProbe;
use super::recipes::Sender;

/// The size of a request.
const MEGABYTE: usize = 1 << 20;
/// The longest acceptable delay of another client: a tenth of a second, minus the pause between two
/// of its requests.
const DELAY_MAX: Duration = Duration::from_millis(90);
/// The limit for a request's memory and response size, as a multiple of its own size.
const AMPLIFICATION_MAX: u64 = 40;
/// The limit for a request's CPU time, in seconds. A request with quadratic cost takes many
/// seconds, and any other takes at most a quarter of a second.
const CPU_SECONDS_MAX: f64 = 1.0;
/// The number of attempts. On a busy machine any request occasionally takes twice as long, but an
/// expensive one is slow every time.
const ATTEMPTS: usize = 5;

/// The client that sends the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attacker {
    SuperUser,
    /// A user without any permission.
    Unauthorized,
    /// A client that has not authenticated, on a listener that requires it.
    Unauthenticated,
}

/// The versions of each API that the attacker sends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Versions {
    Newest,
    /// All others. An unprivileged attacker sends only the oldest one.
    Older,
}

pub(crate) struct AttackTarget {
    broker: Sapwood,
    attacker: Attacker,
    versions: Versions,
    /// The listener that requires authentication.
    sasl_address: SocketAddr,
    client: RawClient,
    latency_probe: LatencyProbe,
    advertised: Advertised,
    ids: BTreeMap<String, Uuid>,
    problems: Vec<String>,
}

/// The cost of a request.
#[derive(Debug)]
struct Cost {
    /// The longest delay of the latency probe.
    delay: Duration,
    /// The broker's processor time, in seconds.
    cpu_time: f64,
    memory: u64,
    response_bytes: u64,
}

impl AttackTarget {
    /// Starts a broker with a hundred topics, and a group that has committed offsets for all of
    /// them.
    pub(crate) fn begin(attacker: Attacker, versions: Versions) -> Self {
        // A single worker thread: with more of them, a long request would delay others only
        // occasionally. The allocator returns freed memory at once. Otherwise a request could reuse
        // the memory of the previous one, and seem free.
        let environment =
            vec![("TOKIO_WORKER_THREADS", "1".into()), ("MIMALLOC_PURGE_DELAY", "0".into())];
        let sasl_address = (Ipv4Addr::LOCALHOST, free_port()).into();
        let broker =
            Sapwood::start_in(environment, |properties| enable_acls(properties, sasl_address));
        let broker = broker.expect("a broker");
        let mut client = RawClient::connect(broker.address());
        let advertised = Advertised::by(&mut client);
        let ids = populate(&mut client, 100, 10);
        let latency_probe = LatencyProbe::start(broker.address(), broker.pid());
        if attacker == Attacker::Unauthorized {
            client = RawClient::log_in(sasl_address, USER, PASSWORD);
        }
        let problems = Vec::new();
        Self {
            broker,
            attacker,
            versions,
            sasl_address,
            client,
            latency_probe,
            advertised,
            ids,
            problems,
        }
    }

    fn send(&mut self, name: &str, frame: &[u8]) {
        let mut cost = self.cost_of(frame);
        for _ in 1..ATTEMPTS {
            if cost.delay < DELAY_MAX && cost.cpu_time < CPU_SECONDS_MAX {
                break;
            }
            let again = self.cost_of(frame);
            cost.delay = cost.delay.min(again.delay);
            cost.cpu_time = cost.cpu_time.min(again.cpu_time);
        }
        println!("{name}: {} KB, {cost:?}", frame.len() >> 10);
        let limit = frame.len() as u64 * AMPLIFICATION_MAX;
        let takes_long = cost.delay >= DELAY_MAX || cost.cpu_time >= CPU_SECONDS_MAX;
        if takes_long || cost.memory >= limit || cost.response_bytes >= limit {
            self.problems.push(format!("{name}: {cost:?}"));
        }
    }

    fn cost_of(&mut self, frame: &[u8]) -> Cost {
        if self.attacker == Attacker::Unauthenticated {
            self.client = RawClient::connect(self.sasl_address);
        }
        let before = forget_peak_bytes(self.broker.pid());
        let cpu_before = cpu_seconds(self.broker.pid());
        let mut response_bytes = 0;
        let delay = self.latency_probe.wait_during(|| match self.attacker {
            Attacker::Unauthenticated => {
                response_bytes =
                    self.client.try_send(frame).map_or(0, |response| response.len() as u64)
            }
            Attacker::SuperUser | Attacker::Unauthorized => {
                response_bytes = self.client.send(frame).len() as u64
            }
        });
        let cpu_time = cpu_seconds(self.broker.pid()) - cpu_before;
        let memory = peak_bytes(self.broker.pid()).saturating_sub(before);
        Cost { delay, cpu_time, memory, response_bytes }
    }

    /// Checks that every API was covered, and that no request cost too much.
    pub(crate) fn end(self) {
        assert_eq!(self.advertised.rest(), [0_i16; 0], "these APIs are advertised but not covered");
        assert!(self.problems.is_empty(), "{}", self.problems.join("\n"));
    }
}

impl Sender for AttackTarget {
    /// Sends a megabyte of each kind of item in each selected version.
    fn every<R: RequestBody>(&mut self, request: impl Fn(i16, Items<'_>) -> R) {
        let mut versions: Vec<_> = self.advertised.take(R::KEY).collect();
        let newest = versions.pop();
        match (self.versions, self.attacker) {
            (Versions::Newest, _) => versions = Vec::from_iter(newest),
            (Versions::Older, Attacker::SuperUser) => {}
            (Versions::Older, _) => versions.truncate(1),
        }
        // If a client has not authenticated, the broker rejects larger requests without reading
        // them.
        let bytes =
            if self.attacker == Attacker::Unauthenticated { MEGABYTE * 2 / 5 } else { MEGABYTE };
        for (version, kind) in
            versions.into_iter().flat_map(|version| Kind::ALL.map(|kind| (version, kind)))
        {
            let frame =
                |size| frame(version, &request(version, Items { kind, size, ids: &self.ids }));
            if let Some(frame) = of_length(bytes, frame) {
                self.send(&format!("{:?} {version} {kind:?}", R::KEY), &frame);
            }
        }
    }
}

/// Encodes a request of about this length. Returns `None` if the request does not grow with its
/// `size`.
fn of_length(bytes: usize, frame: impl Fn(usize) -> Vec<u8>) -> Option<Vec<u8>> {
    let few = frame(8).len();
    let more = frame(16).len();
    let each = more.checked_sub(few).filter(|each| *each > 0)?;
    Some(frame((bytes * 8 / each).max(1)))
}
