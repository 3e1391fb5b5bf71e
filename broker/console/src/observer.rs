//! The observer: keeps this broker's history and events, and answers the queries of all consoles in
//! the cluster.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use engine::machine::Instant;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use platform::Cached;
use protocol::extension::TrafficHistory;
use protocol::ids::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use server::Broker;
use server::api::ConsoleHandler;
use server::peers::clock_check::Skew;
use tokio::time::timeout;

use super::events::{Events, EventsCopy};
use super::history::{History, SAMPLE_INTERVAL, Series};
use super::lag::{self, GroupLag};
use super::lag_history::LagHistory;
use super::report::{Failure, LogDir, Report, Usage};

/// The time that a broker waits for its own disks and coordinators before it answers without them.
const MEASURE_WAIT: Duration = Duration::from_millis(800);

/// The time that a [`lag::report`] waits for the leaders. It is shorter than [`MEASURE_WAIT`], so
/// that an unresponsive leader hides no group.
const EXTENTS_WAIT: Duration = Duration::from_millis(500);

/// The time that a broker may take to answer.
pub(crate) const RESPONSE_WAIT: Duration = Duration::from_secs(2);

/// The time that a fenced broker may take. It is probably down, and should not slow down every
/// page. It is longer than [`MEASURE_WAIT`], so that a busy broker is not taken for one that is
/// down.
const FENCED_WAIT: Duration = Duration::from_secs(1);

/// The size of the largest answer that is parsed on a thread that also serves clients.
const INLINE_BYTES_MAX: usize = 128 * 1024;

/// Keeps this broker's history and events, and reports them to the cluster's consoles.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    pub(crate) history: Arc<Mutex<History>>,
    pub(crate) events: Mutex<Events>,
    pub(crate) lag_history: Mutex<LagHistory>,
    /// The time when the broker began to serve clients.
    pub(crate) since: OnceLock<Instant>,
    http: Option<SocketAddr>,
    usage: Cached<Usage>,
    lag: Cached<Vec<GroupLag>>,
}

/// A query from one console to another.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) enum PeerQuery {
    /// Asks for its [`Report`].
    Report,
    /// Asks for its [`lag::report`].
    Lag,
    /// Asks for its notices.
    Notices,
    /// Asks for its samples of the lag of this group.
    LagHistory(String),
    /// Asks for the traffic of this topic over the last hour.
    TopicHistory(String),
    /// Asks for the recent requests for changes, each with its age in milliseconds.
    Requesters,
    /// Asks for a copy of its events.
    Events,
}

/// A broker's response to a [`PeerQuery`].
#[derive(Debug)]
pub(crate) enum PeerResponse<T> {
    Answered(T),
    /// The broker is up, but has refused the query or does not know it.
    Refused,
    /// The request failed, as it does if the broker's port is closed.
    Failed,
    /// The broker did not respond in time.
    TimedOut,
}

impl<T> PeerResponse<T> {
    pub(crate) fn into_answer(self) -> Option<T> {
        match self {
            Self::Answered(answer) => Some(answer),
            Self::Refused | Self::Failed | Self::TimedOut => None,
        }
    }
}

/// Asks all registered brokers at once. `observer` answers for this one.
pub(crate) async fn query_all<T: DeserializeOwned>(
    observer: &Observer,
    broker: &Arc<Broker>,
    peer_query: &PeerQuery,
) -> Vec<(NodeId, PeerResponse<T>)> {
    let query_one = |(id, is_fenced): (NodeId, bool)| async move {
        let wait = if is_fenced { FENCED_WAIT } else { RESPONSE_WAIT };
        let wait = if id == broker.node_id() { Duration::MAX } else { wait };
        (id, query_broker(observer, broker, id, peer_query, wait).await)
    };
    let all: Vec<_> = broker.image().brokers().iter().map(|one| (one.id, one.fenced)).collect();
    join_all(all.into_iter().map(query_one)).await
}

/// Asks one broker, which may be this one.
async fn query_broker<T: DeserializeOwned>(
    observer: &Observer,
    broker: &Arc<Broker>,
    id: NodeId,
    peer_query: &PeerQuery,
    wait: Duration,
) -> PeerResponse<T> {
    let peer_query = encode(peer_query).unwrap_or_default();
    let answer = async {
        if id == broker.node_id() {
            Ok(observer.handle(broker, peer_query).await)
        } else {
            Box::pin(broker.peers().fetch_report("console", id, peer_query)).await
        }
    };
    let Ok(answer) = timeout(wait, answer).await else { return PeerResponse::TimedOut };
    let Ok(json) = answer else { return PeerResponse::Failed };
    let answer = json.and_then(|json| {
        let parse = || serde_json::from_slice(&json).ok();
        broker.platform().workers.block_in_place_if(json.len() > INLINE_BYTES_MAX, parse)
    });
    answer.map_or(PeerResponse::Refused, PeerResponse::Answered)
}

/// Asks all brokers, and returns the answers that they give.
pub(crate) async fn answers<T: DeserializeOwned>(
    observer: &Observer,
    broker: &Arc<Broker>,
    peer_query: &PeerQuery,
) -> Vec<T> {
    query_all(observer, broker, peer_query)
        .await
        .into_iter()
        .filter_map(|(_, answer)| answer.into_answer())
        .collect()
}

fn encode(value: &impl Serialize) -> Option<Bytes> {
    serde_json::to_vec(value).ok().map(Bytes::from)
}

impl ConsoleHandler for Observer {
    fn traffic(&self, topics: &[String]) -> Vec<TrafficHistory> {
        self.history.lock().describe(topics)
    }

    fn handle<'a>(
        &'a self,
        broker: &'a Arc<Broker>,
        peer_query: Bytes,
    ) -> BoxFuture<'a, Option<Bytes>> {
        Box::pin(async move {
            match serde_json::from_slice(&peer_query).ok()? {
                PeerQuery::Report => encode(&self.report(broker).await),
                PeerQuery::Lag => {
                    let broker = Arc::clone(broker);
                    let measure = move || async move {
                        let sample = broker.coordinators().groups_with_lag(EXTENTS_WAIT).await;
                        Some(lag::report(sample.groups))
                    };
                    encode(&self.lag.get(MEASURE_WAIT, measure).await?)
                }
                PeerQuery::Notices => encode(&broker.notices().all()),
                PeerQuery::LagHistory(group) => encode(&self.lag_history.lock().of(&group)),
                PeerQuery::TopicHistory(topic) => encode(
                    &self.history.lock().topic(&topic).map(Series::rates).unwrap_or_default(),
                ),
                PeerQuery::Events => {
                    let copy = self.events.lock().copy();
                    encode(&copy)
                }
                PeerQuery::Requesters => {
                    let all = broker.requesters().all().into_iter();
                    let now = broker.platform().clock.instant();
                    let aged = all.map(|(at, request)| (now.since(at).as_millis() as u64, request));
                    encode(&aged.collect::<Vec<_>>())
                }
            }
        })
    }
}

impl Observer {
    /// Creates the observer of a broker whose HTTP port has this address.
    pub(crate) fn new(http: Option<SocketAddr>) -> Self {
        Self { http, ..Self::default() }
    }

    /// Copies the events of the broker that remembers the most, so that they outlast a rolling
    /// restart.
    pub(crate) async fn copy_events(&self, broker: &Arc<Broker>) {
        // A cluster without topics is new, and has no history.
        if broker.image().topics().partition_count() == 0 {
            return;
        }
        // This broker's own start causes events. Let the others record them first.
        tokio::time::sleep(SAMPLE_INTERVAL).await;
        let requested_at = broker.wall_time();
        let answers = query_all::<EventsCopy>(self, broker, &PeerQuery::Events).await.into_iter();
        let copies = answers.filter_map(|(id, answer)| Some((id, answer.into_answer()?)));
        if let Some((id, copy)) = copies.min_by_key(|(_, copy)| copy.complete_since) {
            self.events.lock().merge_copy(id, copy, requested_at);
        }
    }

    async fn report(&self, broker: &Arc<Broker>) -> Report {
        let measured = Arc::clone(broker);
        let measure =
            move || async move { measured.blocking(|broker| Usage::measure(broker)).await.ok() };
        let usage = self.usage.get(MEASURE_WAIT, measure).await;
        let now = broker.platform().clock.now();
        let listeners = broker.metrics().listeners.all();
        let certificates = listeners
            .iter()
            .map(|(name, metrics)| (Arc::clone(name), metrics.certificate_expiry.get()));
        let config = broker.config();
        let has_authorizer = broker.authorizer().is_some();
        let facts = config.cluster.listeners.iter().map(|listener| listener.facts(has_authorizer));
        let open = facts.filter(|of| !of.authenticates).map(|of| (of.name, of.bind_host));
        let fenced_since = self.events.lock().fenced_since();
        let failures = broker.peers().failures();
        let history = self.history.lock();
        Report {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            uptime_seconds: self.since.get().map_or(0, |since| now.instant.since(*since).as_secs()),
            http: self.http,
            is_https: config.telemetry.http_listener.is_secure,
            is_active_controller: broker.controller().is_leader(),
            clock_ahead_ms: broker.clock_check().skew(now).map_or(0, Skew::ahead_ms),
            is_clock_wrong: broker.clock_check().wrong_by(now).is_some(),
            has_authorizer,
            open_listeners: open.collect(),
            connections: listeners.iter().map(|(_, listener)| listener.connections.get()).sum(),
            certificates: certificates.filter(|(_, expiry)| *expiry > 0).collect(),
            fenced_since,
            peer_failures: failures.into_iter().map(Failure).collect(),
            rates: history.all().now(),
            history: history.all().rates(),
            topic_rates: history.busy_topics(),
            log_dirs: LogDir::all(broker),
            usage,
        }
    }
}
