//! Sends every version of every API as a user without any permission.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::{Ipv4Addr, SocketAddr};

use protocol::ApiKey;
use protocol::codec::RequestBody;
use protocol::messages::{ListGroupsRequest, MetadataRequest};
use sapwood_tests::process::{Sapwood, free_port};
use sapwood_tests::raw_client::{Advertised, RawClient, frame};
use uuid::Uuid;

use super::fixture::{PASSWORD, USER};
use super::items::{Items, Kind};
use super::recipes::{self, Sender};

/// The responses of a broker as text, by API, version and kind of request. `None` means that the
/// broker closed the connection.
type Responses = BTreeMap<(i16, i16, String), Option<String>>;

struct Prober<'a> {
    address: SocketAddr,
    client: RawClient,
    advertised: Advertised,
    ids: &'a BTreeMap<String, Uuid>,
    responses: Responses,
}

impl Prober<'_> {
    fn call<R: RequestBody<Response: Debug>>(&mut self, version: i16, kind: &str, request: &R) {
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
        // Skip the APIs that are part of authentication. ApiVersions does reveal a metadata log
        // offset, but that is public.
        if [ApiKey::ApiVersions, ApiKey::SaslHandshake, ApiKey::SaslAuthenticate].contains(&R::KEY)
        {
            return;
        }
        for version in versions {
            for kind in [Kind::Resources, Kind::Parts] {
                let request = request(version, Items { kind, size: 2, ids: self.ids });
                self.call(version, &format!("{kind:?}"), &request);
            }
            // Many APIs treat a request without names as a request for everything.
            self.call(
                version,
                "nothing",
                &request(version, Items { kind: Kind::Resources, size: 0, ids: self.ids }),
            );
        }
    }
}

/// Sends all recipes to `address`, in the versions that `sapwood` serves. Versions that identify
/// topics by id use `ids`.
pub(super) fn probe(
    sapwood: &Sapwood,
    address: SocketAddr,
    ids: &BTreeMap<String, Uuid>,
) -> Responses {
    let client = RawClient::log_in(address, USER, PASSWORD);
    let advertised = Advertised::by(&mut RawClient::connect(sapwood.address()));
    let mut prober = Prober { address, client, advertised, ids, responses: Responses::new() };
    recipes::all(&mut prober);
    for version in 1..=13 {
        prober.call(version, "all", &MetadataRequest::default().with_topics(None));
    }
    for version in 0..=5 {
        prober.call(version, "all", &ListGroupsRequest::default());
    }
    prober.responses
}

pub(super) fn address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}
