//! The hostile tenant: a user with ordinary permissions who tries to exhaust a broker
//! (docs/internals/testing.md).
//!
//! Its attacks are derived from the APIs that the broker advertises, the table of extensions and
//! the console's routes. So it attacks a new one without being told.

mod extensions;
mod large_request;
mod parameters;
mod routes;
mod setup;
mod values;
mod write_only_connection;

use std::collections::VecDeque;
use std::fmt;
use std::io::Write;
use std::net::TcpStream;
use std::ops::RangeInclusive;
use std::time::Duration;

use protocol::fields::text;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{ApiVersionsRequest, FetchRequest, TopicName};
use protocol::{ApiKey, validator};
use uuid::Uuid;

pub use self::large_request::LargeRequest;
use self::large_request::Shape;
pub use self::routes::{Route, authorization};
pub use self::setup::Ports;
pub use self::write_only_connection::WriteOnlyConnection;
use crate::process::wait;
use crate::raw_client::{RawClient, frame};

/// The name of the tenant.
pub const USER: &str = "eve";
/// Its password.
pub const PASSWORD: &str = "secret";
/// The limits that APIs have on their items. A request above its limit is refused early, so the
/// tenant tries each.
pub const LIMITS: [usize; 4] = [100, 1000, 20_000, 120_000];
/// The topic that no attack writes to, so that a fetch of it waits.
const EMPTY_TOPIC: &str = "t-empty";

/// A request that the tenant can send in any size.
#[derive(Clone, Debug)]
pub enum Attack {
    /// One of Kafka's requests, or an extension.
    LargeRequest(LargeRequest),
    /// A request to the HTTP port.
    Route(Route),
}

/// The hostile tenant of one broker.
#[derive(Debug)]
pub struct Tenant {
    ports: Ports,
    topics: Vec<Uuid>,
    /// The token that the console requires in its forms.
    token: String,
    /// The number of requests that it has encoded.
    serial: usize,
    /// The connection on which it reads responses.
    client: Option<RawClient>,
}

impl Tenant {
    /// Creates the topics and ACLs of the tenant. Its [`USER`] must exist.
    pub fn set_up(ports: Ports) -> Self {
        let topics = ports.create_resources();
        Self { ports, topics, token: routes::token(ports.http), serial: 0, client: None }
    }

    /// Returns the attacks, grouped by route, or by API and version. An API has a version for each
    /// of its shapes, the newest first.
    pub fn attacks(&self) -> Vec<Vec<Attack>> {
        let versions = RawClient::connect(self.ports.open).call(0, &ApiVersionsRequest::default());
        let apis = versions.api_keys.iter().flat_map(|api| {
            let key = ApiKey::try_from(api.api_key).expect("a known API");
            shapes(key, api.min_version..=api.max_version)
        });
        let large_requests = apis.chain(extensions::large_requests());
        let large_requests = large_requests.map(|large_requests| {
            large_requests.into_iter().map(Attack::LargeRequest).collect::<Vec<_>>()
        });
        // The routes come first, so that the results of their forms expire during the other
        // attacks.
        Route::all()
            .into_iter()
            .map(|route| vec![Attack::Route(route)])
            .chain(large_requests)
            .collect()
    }

    /// Encodes a request with up to `limit` items. It names a new group, member and transactional
    /// id.
    pub fn encode(&mut self, attack: &Attack, limit: usize) -> Vec<u8> {
        self.serial += 1;
        match attack {
            Attack::LargeRequest(large_request) => {
                large_request.frame(limit, self.serial, &self.topics)
            }
            Attack::Route(route) => route.request(limit, &self.token),
        }
    }

    /// Sends an encoded request, and waits for the response or the end of the connection. Returns
    /// the status of an HTTP response.
    pub fn call(&mut self, attack: &Attack, request: &[u8]) -> Option<u16> {
        if let Attack::Route(_) = attack {
            return routes::send_request(self.ports.http, request);
        }
        let mut client = self.client.take().unwrap_or_else(|| self.log_in());
        self.client = client.try_send(request).map(|_| client);
        None
    }

    /// Opens a connection that never reads. If `wait` is not zero, it begins with a fetch that
    /// holds back all responses for that long.
    pub fn write_only_connection(
        &self,
        attack: &Attack,
        requests: Vec<u8>,
        wait: Duration,
    ) -> WriteOnlyConnection {
        if let Attack::Route(_) = attack {
            return WriteOnlyConnection::new(
                TcpStream::connect(self.ports.http).expect("it accepts"),
                requests,
            );
        }
        let mut stream = self.log_in().into_stream();
        if !wait.is_zero() {
            stream.write_all(&waiting_fetch(wait)).expect("the fetch is sent");
        }
        WriteOnlyConnection::new(stream, requests)
    }

    /// Attacks on this many connections, which never read, until the time is over and each API and
    /// route has been attacked.
    pub fn flood(&mut self, connections: usize, time: Duration) {
        let attacks = self.attacks();
        let began = wait::now();
        let mut write_only_connections = VecDeque::new();
        for iteration in 0.. {
            for (number, attacks) in attacks.iter().enumerate() {
                if iteration > 0 && began.elapsed() > time {
                    return;
                }
                if write_only_connections.len() == connections {
                    write_only_connections.pop_front();
                }
                write_only_connections.push_back(self.next_write_only_connection(
                    &attacks[iteration % attacks.len()],
                    iteration + number,
                ));
                write_only_connections.iter_mut().for_each(WriteOnlyConnection::push);
                wait::pause(Duration::from_millis(20));
            }
        }
    }

    /// Cycles through the limits, with and without a waiting fetch. Small requests are sent many at
    /// a time, and each leaves unused state in the broker.
    fn next_write_only_connection(&mut self, attack: &Attack, index: usize) -> WriteOnlyConnection {
        let limit = LIMITS[index % LIMITS.len()];
        let requests: Vec<_> =
            (0..(20_000 / limit).max(1)).map(|_| self.encode(attack, limit)).collect();
        let wait = if index.is_multiple_of(3) { Duration::from_secs(20) } else { Duration::ZERO };
        self.write_only_connection(attack, requests.concat(), wait)
    }

    fn log_in(&self) -> RawClient {
        RawClient::log_in(self.ports.logins, USER, PASSWORD)
    }
}

impl Attack {
    /// Returns the same attack with strings of 4,000 bytes in its full lists, or `None` if these
    /// have no strings.
    pub fn with_long_names(&self) -> Option<Self> {
        match self {
            Self::LargeRequest(large_request) => {
                large_request.with_long_names().map(Self::LargeRequest)
            }
            Self::Route(_) => None,
        }
    }
}

impl fmt::Display for Attack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LargeRequest(large_request) => write!(f, "{large_request}"),
            Self::Route(route) => write!(f, "{route}"),
        }
    }
}

/// Returns a fetch of the first partition of a topic, which does not wait.
pub fn fetch(topic: &str, offset: i64) -> FetchRequest {
    let partition =
        FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(1 << 20);
    let topic =
        FetchTopic::default().with_topic(TopicName(text(topic))).with_partitions(vec![partition]);
    FetchRequest::default().with_max_bytes(1 << 20).with_topics(vec![topic])
}

/// Encodes a fetch of an empty partition.
fn waiting_fetch(wait: Duration) -> Vec<u8> {
    frame(12, &fetch(EMPTY_TOPIC, 0).with_min_bytes(1).with_max_wait_ms(wait.as_millis() as i32))
}

/// Returns the large requests for each shape that an API has in these versions. The newest version with a
/// shape stands for the others.
fn shapes(key: ApiKey, versions: RangeInclusive<i16>) -> Vec<Vec<LargeRequest>> {
    let fields = validator::request_schema(key).expect("each API has a schema").fields;
    let mut versions: Vec<_> = versions.rev().collect();
    versions.dedup_by_key(|version| Shape::of(key, *version, fields));
    versions.into_iter().map(|version| LargeRequest::all(key, version, fields)).collect()
}

#[cfg(test)]
mod tests {
    use protocol::validator::ValidationProblem;
    use protocol::versions::SUPPORTED;

    use super::*;

    #[test]
    fn every_large_request_is_valid_and_within_its_limit() {
        let mut problems = Vec::new();
        let all = SUPPORTED.iter().flat_map(|(key, versions)| shapes(*key, versions.clone()));
        for large_request in all.flatten() {
            match validator::check(
                large_request.api,
                large_request.version,
                &large_request.body(100, 1, &[]),
            ) {
                Ok(0..=100) => {}
                // The broker refuses this attack before it decodes it.
                Err(error) if error.problem == ValidationProblem::TooExpensive => {}
                other => problems.push(format!("{large_request}: {other:?}")),
            }
        }
        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }

    #[test]
    fn each_layout_of_a_request_is_attacked_in_its_newest_version() {
        let versions = |key, versions| -> Vec<i16> {
            shapes(key, versions).iter().map(|large_requests| large_requests[0].version).collect()
        };
        assert_eq!(versions(ApiKey::Produce, 0..=13), [13, 12, 2, 0]);
        assert_eq!(versions(ApiKey::Fetch, 0..=18), [18, 12, 6, 3, 0]);
        assert_eq!(versions(ApiKey::OffsetFetch, 0..=10), [10, 9, 7, 0]);
        assert_eq!(versions(ApiKey::AddPartitionsToTxn, 0..=5), [5, 3, 0]);
    }

    #[test]
    fn a_list_has_distinct_items_or_repeats_one_that_exists() {
        let bodies = shapes(ApiKey::DescribeGroups, 0..=0).concat();
        let bodies: Vec<_> =
            bodies.iter().map(|large_request| large_request.body(2, 1, &[])).collect();
        assert_eq!(bodies, [b"\0\0\0\x02\0\x02t0\0\x02t1", b"\0\0\0\x02\0\x02t0\0\x02t0"]);
    }

    #[test]
    fn a_pair_of_lists_shares_the_limit() {
        let large_requests = shapes(ApiKey::StreamsGroupHeartbeat, 0..=0).concat();
        let is_pair = |large_request: &&LargeRequest| {
            let name = large_request.to_string();
            name.contains("subtopologies.source_topics and") && name.ends_with("changelog_topics")
        };
        let pair = large_requests.iter().find(is_pair).expect("sources and changelogs are a pair");
        assert_eq!(validator::check(pair.api, 0, &pair.body(1001, 1, &[])), Ok(1001));
    }

    #[test]
    fn every_extension_and_every_route_has_an_attack() {
        assert!(
            extensions::large_requests().iter().all(|large_requests| !large_requests.is_empty())
        );
        assert!(Route::all().iter().any(|route| route.to_string() == "POST /new-topic"));
    }
}
