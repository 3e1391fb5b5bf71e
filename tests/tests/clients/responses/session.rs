//! A session: the connection over which the script runs, and the responses that it has recorded.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use protocol::codec::RequestBody;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, StrBytes, versions};
use sapwood_tests::process::{Properties, wait};
use sapwood_tests::raw_client::{Advertised, RawClient};

use super::field::Field;
use super::known::Difference;

pub(crate) const LIMIT: Duration = Duration::from_secs(60);
pub(crate) const TIMEOUT_MS: i32 = 60_000;
/// Errors that only mean that the broker is not ready yet.
const TRANSIENT: [ErrorCode; 4] = [
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::ConcurrentTransactions,
];

/// The part of Sapwood's advertised versions that a session covers.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Versions {
    Current,
    /// The versions that Kafka 4.0 has dropped (KIP-896).
    Dropped,
}

pub(crate) struct Session {
    broker: &'static str,
    pub(crate) properties: Properties,
    pub(crate) client: RawClient,
    /// The versions to cover, by API key.
    versions: BTreeMap<i16, Range<i16>>,
    /// The responses, by API key, version and case.
    responses: BTreeMap<(i16, i16, &'static str), Field>,
    barriers: u32,
}

impl Session {
    pub(crate) fn new(
        broker: &'static str,
        properties: &Properties,
        mut advertised: Advertised,
        part: Versions,
    ) -> Self {
        let versions = advertised.rest().into_iter().map(|code| {
            let all = advertised.take(api(code));
            let current = match api(code) {
                // The codec does not translate version 0, so its table omits that it was dropped.
                ApiKey::ListOffsets => 1,
                key => versions::oldest_current(key).max(*all.start()),
            };
            match part {
                Versions::Current => (code, current..all.end() + 1),
                Versions::Dropped => (code, *all.start()..current),
            }
        });
        let versions = versions.collect();
        let client = RawClient::connect(properties.address());
        let properties = properties.clone();
        Self { broker, properties, client, versions, responses: BTreeMap::new(), barriers: 0 }
    }

    /// The versions of an API that the script must send.
    pub(crate) fn versions(&self, key: ApiKey) -> Range<i16> {
        self.versions[&(key as i16)].clone()
    }

    pub(crate) fn sasl_address(&self) -> SocketAddr {
        self.properties.scram_address().parse().expect("an address")
    }

    /// Sends a request in every version, and records the responses. See [`Session::check`].
    pub(crate) fn every<R>(&mut self, case: &'static str, request: impl Fn(i16) -> R)
    where
        R: RequestBody<Response: Debug>,
    {
        for version in self.versions(R::KEY) {
            self.check(case, version, &request(version));
        }
    }

    /// Sends a request and records the response. The case `""` is the successful one; a named case
    /// may fail.
    pub(crate) fn check<R>(&mut self, case: &'static str, version: i16, request: &R) -> R::Response
    where
        R: RequestBody<Response: Debug>,
    {
        let response = if case.is_empty() {
            self.prepare(version, request)
        } else {
            self.call(version, request)
        };
        self.record(R::KEY, case, version, &response);
        response
    }

    pub(crate) fn record(
        &mut self,
        key: ApiKey,
        case: &'static str,
        version: i16,
        response: &impl Debug,
    ) {
        if self.versions(key).contains(&version) {
            let earlier = self.responses.insert((key as i16, version, case), Field::of(response));
            assert_eq!(earlier, None, "{key:?} {version} has the case {case:?} twice");
        }
    }

    /// Sends a request that must succeed, and does not record the response.
    pub(crate) fn prepare<R>(&mut self, version: i16, request: &R) -> R::Response
    where
        R: RequestBody<Response: Debug>,
    {
        let response = self.call(version, request);
        let broker = self.broker;
        let errors = Field::of(&response).errors();
        assert!(errors.is_empty(), "{broker} refuses {:?} {version}: {response:?}", R::KEY);
        response
    }

    /// Sends a request until the response has no transient error.
    fn call<R: RequestBody<Response: Debug>>(&mut self, version: i16, request: &R) -> R::Response {
        let answered = wait::until("a final response", LIMIT, || {
            let response = self.client.call(version, request);
            let errors = Field::of(&response).errors();
            (!TRANSIENT.iter().any(|error| errors.contains(&error.code()))).then_some(response)
        });
        answered
            .unwrap_or_else(|timeout| panic!("{} {:?} {version}: {timeout}", self.broker, R::KEY))
    }

    /// Waits until the broker has applied all earlier changes of the metadata. Kafka responds
    /// before that.
    ///
    /// A quota serves as a barrier. Kafka may show a change before it has applied the rest of the
    /// same batch, so this sets two barriers.
    pub(crate) fn settle(&mut self) {
        for _ in 0..2 {
            self.barriers += 1;
            let value = f64::from(self.barriers);
            let name = Some(text("barrier"));
            let kind = || text("client-id");
            let entity = vec![new!(EntityData { entity_type: kind(), entity_name: name.clone() })];
            let ops = vec![new!(OpData { key: text("producer_byte_rate"), value })];
            let entries = vec![new!(EntryData { entity, ops })];
            self.prepare(1, &new!(AlterClientQuotasRequest { entries }));
            let components = vec![new!(ComponentData { entity_type: kind(), _match: name })];
            let describe = new!(DescribeClientQuotasRequest { components });
            let seen = wait::until("the barrier", LIMIT, || {
                let entries = self.client.call(1, &describe).entries?;
                (entries.first()?.values[0].value == value).then_some(())
            });
            seen.expect("the broker applies the change");
        }
    }

    /// Fails if an advertised version has no recorded response.
    pub(crate) fn assert_complete(&self) {
        let all = self.versions.iter().flat_map(|(key, all)| all.clone().map(|one| (*key, one)));
        let is_sent = |it: &(i16, i16)| self.responses.keys().any(|sent| (sent.0, sent.1) == *it);
        let missing: Vec<_> = all.filter(|it| !is_sent(it)).collect();
        assert_eq!(missing, [], "these API keys and versions are advertised but not compared");
    }

    pub(crate) fn differences(&self, kafka: &Self) -> Vec<Difference> {
        assert!(self.responses.keys().eq(kafka.responses.keys()), "the scripts have diverged");
        let pairs = self.responses.iter().zip(kafka.responses.values());
        let found = pairs.flat_map(|((&(key, version, case), ours), theirs)| {
            let found = Field::differences(Some(ours), Some(theirs)).into_iter();
            found.map(move |[path, sapwood, kafka]| {
                let field = path.trim_start_matches('.').to_owned();
                Difference { api: api(key), version, case, field, sapwood, kafka }
            })
        });
        found.collect()
    }
}

fn api(key: i16) -> ApiKey {
    ApiKey::try_from(key).expect("a known API")
}

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub(crate) fn topic(name: &str) -> TopicName {
    TopicName(text(name))
}

/// Returns the value if the version has the field, and otherwise the default of its type.
pub(crate) fn when<T: Default>(has_field: bool, value: T) -> T {
    if has_field { value } else { T::default() }
}
