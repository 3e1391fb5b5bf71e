//! Sends every version of every API as a user without any permission.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::net::{Ipv4Addr, SocketAddr};

use protocol::message::RequestBody;
use protocol::messages::{ListGroupsRequest, MetadataRequest};
use protocol::{ApiKey, ErrorCode};
use regex::Regex;
use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{Sapwood, free_port};
use sapwood_tests::raw_client::{Advertised, RawClient, frame};
use uuid::Uuid;

use super::fixture::{PASSWORD, USER, guard, populate};
use super::items::{Items, Kind};
use super::recipes::{self, Sender};

/// The responses of a broker as text, by API, version and kind of request. `None` means that the broker closed the connection.
type Responses = BTreeMap<(i16, i16, String), Option<String>>;

struct Prober<'a> {
    address: SocketAddr,
    client: RawClient,
    advertised: Advertised,
    ids: &'a BTreeMap<String, Uuid>,
    responses: Responses,
}

impl Prober<'_> {
    fn ask<R: RequestBody<Response: Debug>>(&mut self, version: i16, kind: &str, request: &R) {
        let response = self.client.try_send(&frame(version, request));
        let response =
            response.map(|bytes| format!("{:?}", RawClient::decode::<R>(version, bytes)));
        if response.is_none() {
            self.client = RawClient::log_in(self.address, USER, PASSWORD);
        }
        self.responses.insert((R::KEY as i16, version, kind.to_owned()), response);
    }
}

impl Sender for Prober<'_> {
    fn every<R: RequestBody<Response: Debug>>(&mut self, request: impl Fn(i16, Items<'_>) -> R) {
        let versions = self.advertised.take(R::KEY);
        // Skip the APIs that are part of authentication. ApiVersions does reveal a metadata log offset, but that is public.
        if [ApiKey::ApiVersions, ApiKey::SaslHandshake, ApiKey::SaslAuthenticate].contains(&R::KEY)
        {
            return;
        }
        for version in versions {
            for kind in [Kind::Things, Kind::Parts] {
                let request = request(version, Items { kind, size: 2, ids: self.ids });
                self.ask(version, &format!("{kind:?}"), &request);
            }
            // Many APIs treat a request without names as a request for everything.
            self.ask(
                version,
                "nothing",
                &request(version, Items { kind: Kind::Things, size: 0, ids: self.ids }),
            );
        }
    }
}

/// Sends all recipes to `address`, in the versions that `sapwood` serves. Versions that identify topics by id use `ids`.
fn probe(sapwood: &Sapwood, address: SocketAddr, ids: &BTreeMap<String, Uuid>) -> Responses {
    let client = RawClient::log_in(address, USER, PASSWORD);
    let advertised = Advertised::by(&mut RawClient::connect(sapwood.address()));
    let mut prober = Prober { address, client, advertised, ids, responses: Responses::new() };
    recipes::all(&mut prober);
    for version in 1..=13 {
        prober.ask(version, "all", &MetadataRequest::default().with_topics(None));
    }
    for version in 0..=5 {
        prober.ask(version, "all", &ListGroupsRequest::default());
    }
    prober.responses
}

fn address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

/// If no response changes when topics, groups and transactional ids are created, then no response reveals their names, number or settings.
#[test]
fn a_user_without_permissions_cannot_tell_what_exists() {
    let guarded = address();
    let broker = Sapwood::start_with(|properties| guard(properties, guarded)).expect("a broker");
    let before = probe(&broker, guarded, &BTreeMap::new());
    populate(&mut RawClient::connect(broker.address()), 3, 2);
    let after = probe(&broker, guarded, &BTreeMap::new());
    assert!(before.values().all(Option::is_some), "the broker closed a connection");
    let changed = before.iter().zip(after.values()).filter(|((_, before), after)| before != after);
    let changed: Vec<_> = changed.collect();
    assert!(changed.is_empty(), "{changed:#?}");
}

/// The APIs for which Kafka repeats the top-level error for each item. Clients only read the top-level error.
const REPEATING: [ApiKey; 2] =
    [ApiKey::AlterPartitionReassignments, ApiKey::DescribeUserScramCredentials];

#[test]
fn a_user_without_permissions_gets_the_same_errors_as_from_apache_kafka() {
    let (at_ours, at_theirs) = (address(), address());
    let sapwood = Sapwood::start_with(|properties| guard(properties, at_ours)).expect("a broker");
    let kafka = ApacheKafka::start_with(|properties| guard(properties, at_theirs)).expect("Kafka");
    let ours =
        probe(&sapwood, at_ours, &populate(&mut RawClient::connect(sapwood.address()), 3, 2));
    let theirs = probe(
        &sapwood,
        at_theirs,
        &populate(&mut RawClient::connect(kafka.properties().address()), 3, 2),
    );

    let pattern = Regex::new(r"error_code: (\d+)").expect("a valid pattern");
    let errors = |response: &str| {
        let codes = pattern
            .captures_iter(response)
            .filter_map(|found| ErrorCode::from_code(found[1].parse().ok()?));
        let mut errors: Vec<_> = codes.filter(|code| !code.is_none()).collect();
        errors.sort_by_key(|code| code.code());
        errors
    };
    let mut compared = BTreeSet::new();
    let mut differences = Vec::new();
    for (request @ (key, version, kind), ours) in &ours {
        let (Some(ours), Some(Some(theirs))) = (ours, theirs.get(request)) else { continue };
        let (api, ours, mut theirs) =
            (ApiKey::try_from(*key).expect("a known API"), errors(ours), errors(theirs));
        compared.insert(key);
        if REPEATING.contains(&api) {
            theirs.dedup();
        }
        if ours != theirs {
            differences.push(format!("{api:?} {version} {kind}: {ours:?}, but Kafka: {theirs:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert_eq!(
        compared,
        ours.keys().map(|(key, ..)| key).collect(),
        "Kafka has answered every API"
    );
}
