//! The network: in-memory streams between clients and brokers. The streams add latency and split
//! frames. Faults can cut, delay or silence them, in one direction or both, and between two
//! machines or all of them.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::Address;
use client::platform::{Connector, Stream};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use server::lifecycle::StreamListener;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::task::AbortHandle;
use tokio::time::Instant;

/// The number of unread bytes that a pipe can hold.
const PIPE_BYTES: usize = 64 << 10;

/// The largest packet that passes a link with a wrong MTU, in bytes.
const SMALL_PACKET_BYTES: usize = 1_400;

/// The simulated network. Clones share one network.
#[derive(Clone)]
pub(super) struct Network(Arc<Mutex<State>>);

struct State {
    rng: SmallRng,
    /// The highest latency of packets that no fault delays.
    latency_max: Duration,
    /// The listeners of the running brokers, by address.
    listeners: BTreeMap<Address, StreamListener>,
    links: Vec<Link>,
    opened: u16,
    /// The current faults, each with the direction that it affects.
    packet_faults: Vec<(Flow, PacketFault)>,
    /// The number of ended processes on each host.
    ended: BTreeMap<String, u64>,
}

/// The direction from one host to another. `None` stands for any host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Flow {
    from: Option<String>,
    to: Option<String>,
    /// The port of the connections that are affected, or `None` for all.
    port: Option<u16>,
}

/// One direction of a connection.
#[derive(Clone)]
struct Route {
    from: String,
    to: String,
    /// The port of the listener.
    port: u16,
    /// True for the direction to the listener.
    is_inbound: bool,
    /// The time until which nothing is delivered.
    stalled: Arc<Mutex<Instant>>,
}

impl Route {
    /// Returns both directions of a new connection.
    fn both(client: &str, to: &Address) -> [Self; 2] {
        [(client, &*to.host), (&*to.host, client)].map(|(sender, receiver)| Self {
            from: sender.into(),
            to: receiver.into(),
            port: to.port,
            is_inbound: receiver == &*to.host,
            stalled: Arc::new(Mutex::new(Instant::now())),
        })
    }
}

impl Flow {
    /// Returns both directions between a host and all others.
    pub(super) fn of(host: &str) -> Vec<Self> {
        let host = Some(host.to_owned());
        let flow = |from, to| Self { from, to, port: None };
        vec![flow(host.clone(), None), flow(None, host)]
    }

    /// Returns the direction from one host to another, and the opposite one.
    pub(super) fn between(one: &str, other: &str) -> [Self; 2] {
        let flow = |from: &str, to: &str| Self {
            from: Some(from.into()),
            to: Some(to.into()),
            port: None,
        };
        [flow(one, other), flow(other, one)]
    }

    /// Returns the direction from one host to a port of another.
    pub(super) fn to_port(from: &str, to: &str, port: u16) -> Self {
        Self { from: Some(from.into()), to: Some(to.into()), port: Some(port) }
    }

    fn covers(&self, route: &Route) -> bool {
        let fits = |wanted: &Option<String>, host| wanted.as_deref().is_none_or(|one| one == host);
        fits(&self.from, &*route.from)
            && fits(&self.to, &*route.to)
            && self.port.is_none_or(|port| port == route.port)
    }
}

/// A fault that affects packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacketFault {
    /// Packets are lost without an error. Retransmissions arrive once the fault is over.
    Blackhole,
    /// Like `Blackhole`, but only for packets to a listener. Responses on outgoing connections still
    /// arrive.
    Firewall,
    /// Like `Firewall`, but the packets are answered with a reset, as if the process had ended.
    Refusal,
    /// Like `Blackhole`, but only for full-size packets, as with a wrong MTU. Later packets of their
    /// connections wait behind them.
    LargePackets,
    /// Packets arrive this much later.
    Delay(Duration),
}

/// A connection.
struct Link {
    routes: [Route; 2],
    task: AbortHandle,
}

impl Network {
    /// Creates a network without listeners.
    pub(super) fn new(seed: u64, latency_max: Duration) -> Self {
        Self(Arc::new(Mutex::new(State {
            rng: SmallRng::seed_from_u64(seed),
            latency_max,
            listeners: BTreeMap::new(),
            links: Vec::new(),
            opened: 0,
            packet_faults: Vec::new(),
            ended: BTreeMap::new(),
        })))
    }

    /// Makes a listener reachable at this address.
    pub(super) fn listen(&self, at: Address, listener: StreamListener) {
        self.0.lock().listeners.insert(at, listener);
    }

    /// Cuts all connections from and to a host. Its current process cannot connect again, and the
    /// host is unreachable until a new process listens.
    pub(super) fn disconnect(&self, host: &str) -> Vec<StreamListener> {
        self.cut(Some(host), 1.0);
        *self.0.lock().ended.entry(host.to_owned()).or_default() += 1;
        self.refuse(host)
    }

    /// Refuses new connections to a host, and lets the existing ones close gracefully. Returns its
    /// listeners.
    pub(super) fn refuse(&self, host: &str) -> Vec<StreamListener> {
        let mut state = self.0.lock();
        let of_host = state.listeners.extract_if(.., |at, _| at.host == host);
        of_host.map(|(_, listener)| listener).collect()
    }

    /// Cuts this fraction of all connections, or of one host's connections, even in the middle of a
    /// frame. Returns the number of cut connections.
    pub(super) fn cut(&self, only_host: Option<&str>, fraction: f64) -> usize {
        let mut state = self.0.lock();
        let links = std::mem::take(&mut state.links);
        let live = links.into_iter().filter(|link| !link.task.is_finished());
        let (cut, kept): (Vec<_>, Vec<_>) = live.partition(|link| {
            let is_affected = |host| link.routes.iter().any(|route| route.from == host);
            only_host.is_none_or(is_affected) && state.rng.random_bool(fraction)
        });
        for link in cut.iter() {
            link.task.abort();
        }
        state.links = kept;
        cut.len()
    }

    /// Stalls this fraction of all connections, each in one direction. Returns their number.
    pub(super) fn stall(&self, fraction: f64, duration: Duration) -> usize {
        let State { links, rng, .. } = &mut *self.0.lock();
        let mut count = 0;
        for link in links.iter().filter(|link| !link.task.is_finished()) {
            if rng.random_bool(fraction) {
                *link.routes[rng.random_range(0..2)].stalled.lock() = Instant::now() + duration;
                count += 1;
            }
        }
        count
    }

    /// Starts a fault in these directions. It lasts until [`Self::heal`].
    pub(super) fn add_fault(&self, flows: &[Flow], packet_fault: PacketFault) {
        self.0.lock().packet_faults.extend(flows.iter().map(|flow| (flow.clone(), packet_fault)));
    }

    /// Ends a fault in these directions.
    pub(super) fn heal(&self, flows: &[Flow], packet_fault: PacketFault) {
        let mut state = self.0.lock();
        for flow in flows {
            let same =
                state.packet_faults.iter().position(|one| *one == (flow.clone(), packet_fault));
            same.map(|number| state.packet_faults.remove(number));
        }
    }

    /// Ends all faults.
    pub(super) fn heal_all(&self) {
        let mut state = self.0.lock();
        state.packet_faults.clear();
        let routes = state.links.iter().flat_map(|link| &link.routes);
        for route in routes {
            *route.stalled.lock() = Instant::now();
        }
    }

    /// Returns the network as the current process of this host sees it, until that process ends.
    pub(super) fn network_of(&self, host: &str) -> HostNetwork {
        let incarnation = self.0.lock().ended.get(host).copied().unwrap_or(0);
        HostNetwork { network: self.clone(), from: host.to_owned(), incarnation }
    }

    /// Waits until this many bytes from one host can reach the other.
    async fn await_route(&self, route: &Route, bytes: usize) {
        if let Some(delay) = self.delay_on(route) {
            tokio::time::sleep(delay).await;
        }
        while self.is_silent(route, bytes) || Instant::now() < *route.stalled.lock() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    fn delay_on(&self, route: &Route) -> Option<Duration> {
        let state = self.0.lock();
        let packet_faults = state.packet_faults.iter().filter(|(flow, _)| flow.covers(route));
        let delays = packet_faults.filter_map(|(_, packet_fault)| match packet_fault {
            PacketFault::Delay(by) => Some(*by),
            _ => None,
        });
        delays.max()
    }

    fn is_silent(&self, route: &Route, bytes: usize) -> bool {
        self.has_fault(route, PacketFault::Blackhole)
            || (route.is_inbound && self.has_fault(route, PacketFault::Firewall))
            || (bytes > SMALL_PACKET_BYTES && self.has_fault(route, PacketFault::LargePackets))
    }

    fn is_refused(&self, route: &Route) -> bool {
        route.is_inbound && self.has_fault(route, PacketFault::Refusal)
    }

    fn has_fault(&self, route: &Route, wanted: PacketFault) -> bool {
        self.0
            .lock()
            .packet_faults
            .iter()
            .any(|(flow, packet_fault)| *packet_fault == wanted && flow.covers(route))
    }

    fn delay(&self) -> Duration {
        let mut state = self.0.lock();
        let longest = u64::try_from(state.latency_max.as_millis()).expect("fits a u64");
        Duration::from_millis(state.rng.random_range(0..=longest))
    }

    fn open(&self, host: &HostNetwork, to: &Address, routes: [Route; 2]) -> io::Result<Stream> {
        let mut state = self.0.lock();
        if state.ended.get(&host.from).copied().unwrap_or(0) != host.incarnation {
            return Err(io::Error::other("this process has ended"));
        }
        state.opened = state.opened.wrapping_add(1);
        let from = SocketAddr::from(([10, 0, 0, 1], state.opened.max(1)));
        let (client, near) = tokio::io::duplex(PIPE_BYTES);
        let (far, broker) = tokio::io::duplex(PIPE_BYTES);
        let Some(listener) = state.listeners.get(to) else {
            return Err(io::ErrorKind::ConnectionRefused.into());
        };
        listener.accept(broker, from);
        let seeds = [(); 2].map(|()| state.rng.random());
        let link = tokio::spawn(forward_both_ways(self.clone(), routes.clone(), near, far, seeds));
        state.links.push(Link { routes, task: link.abort_handle() });
        Ok(Stream::new(client))
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network").finish_non_exhaustive()
    }
}

/// The network as one process sees it.
#[derive(Clone, Debug)]
pub(super) struct HostNetwork {
    network: Network,
    from: String,
    incarnation: u64,
}

impl Connector for HostNetwork {
    fn connect(&self, to: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        let host = self.clone();
        let to = to.clone();
        async move {
            tokio::time::sleep(host.network.delay()).await;
            // A handshake needs both directions.
            let routes = Route::both(&host.from, &to);
            for route in &routes {
                host.network.await_route(route, 0).await;
                if host.network.is_refused(route) {
                    return Err(io::ErrorKind::ConnectionRefused.into());
                }
            }
            host.network.open(&host, &to, routes)
        }
        .boxed()
    }
}

/// Carries bytes in both directions until both ends are closed.
async fn forward_both_ways(
    network: Network,
    [outbound, back]: [Route; 2],
    near: DuplexStream,
    far: DuplexStream,
    seeds: [u64; 2],
) {
    let (near_out, near_in) = tokio::io::split(near);
    let (far_out, far_in) = tokio::io::split(far);
    tokio::join!(
        forward(&network, &outbound, near_out, far_in, seeds[0]),
        forward(&network, &back, far_out, near_in, seeds[1])
    );
}

async fn forward(
    network: &Network,
    route: &Route,
    mut from: ReadHalf<DuplexStream>,
    mut to: WriteHalf<DuplexStream>,
    seed: u64,
) {
    let mut rng = SmallRng::seed_from_u64(seed);
    let mut buffer = vec![0; PIPE_BYTES];
    let latency_max = u64::try_from(network.0.lock().latency_max.as_millis()).expect("fits a u64");
    loop {
        // Sometimes a frame arrives in several chunks.
        let bytes_max = if rng.random_ratio(1, 16) { rng.random_range(1..64) } else { PIPE_BYTES };
        let Ok(count @ 1..) = from.read(&mut buffer[..bytes_max]).await else { break };
        let delay = rng.random_range(0..=latency_max);
        if delay > 0 {
            tokio::time::sleep(Duration::from_millis(delay)).await;
        }
        network.await_route(route, count).await;
        if network.is_refused(route) || to.write_all(&buffer[..count]).await.is_err() {
            break;
        }
    }
    let _ = to.shutdown().await;
}
