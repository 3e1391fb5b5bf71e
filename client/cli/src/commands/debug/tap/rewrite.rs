//! Replacing broker addresses in responses with those of the tap's listeners.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use client::address::Address;
use protocol::codec::{self, ApiBody};
use protocol::header::RequestHead;
use protocol::messages::{
    DescribeClusterResponse, FetchResponse, FindCoordinatorResponse, MetadataResponse,
    ProduceResponse,
};
use protocol::{ApiKey, StrBytes, header};

use super::routes::Routes;

/// The first versions in which responses include the new leaders of moved partitions (KIP-951).
const FETCH_NAMES_BROKERS: i16 = 16;
const PRODUCE_NAMES_BROKERS: i16 = 10;

/// Replaces the broker addresses in a response with those of the tap's listeners. The new host is `here`, the address at which the client
/// reached the tap, since the tap may listen on all interfaces. Other responses, including undecodable ones, stay unchanged.
pub(super) fn rewritten(
    head: &RequestHead,
    frame: Bytes,
    routes: &Arc<Routes>,
    here: IpAddr,
) -> Vec<Bytes> {
    let redirect = |host: &mut StrBytes, port: &mut i32| replace(host, port, routes, here);
    let changed = match head.key() {
        Some(ApiKey::Metadata) => change(head, &frame, |response: &mut MetadataResponse| {
            response.brokers.iter_mut().for_each(|b| redirect(&mut b.host, &mut b.port));
        }),
        Some(ApiKey::DescribeCluster) => {
            change(head, &frame, |response: &mut DescribeClusterResponse| {
                response.brokers.iter_mut().for_each(|b| redirect(&mut b.host, &mut b.port));
            })
        }
        Some(ApiKey::FindCoordinator) => {
            change(head, &frame, |response: &mut FindCoordinatorResponse| {
                redirect(&mut response.host, &mut response.port);
                let coordinators = response.coordinators.iter_mut();
                coordinators.for_each(|c| redirect(&mut c.host, &mut c.port));
            })
        }
        Some(ApiKey::Fetch) if head.version >= FETCH_NAMES_BROKERS => {
            change(head, &frame, |response: &mut FetchResponse| {
                let endpoints = response.node_endpoints.iter_mut();
                endpoints.for_each(|e| redirect(&mut e.host, &mut e.port));
            })
        }
        Some(ApiKey::Produce) if head.version >= PRODUCE_NAMES_BROKERS => {
            change(head, &frame, |response: &mut ProduceResponse| {
                let endpoints = response.node_endpoints.iter_mut();
                endpoints.for_each(|e| redirect(&mut e.host, &mut e.port));
            })
        }
        _ => None,
    };
    changed.unwrap_or_else(|| vec![frame])
}

/// Decodes a response, changes it, and encodes it again.
fn change<R: ApiBody>(
    head: &RequestHead,
    frame: &Bytes,
    change: impl FnOnce(&mut R),
) -> Option<Vec<Bytes>> {
    let mut body = frame.slice(4..);
    let correlation = header::decode_correlation_id(&mut body).ok()?;
    let mut response: R = codec::decode_response(head.version, &mut body).ok()?;
    change(&mut response);
    let encoded = codec::encode_response(R::KEY, head.version, correlation, &response).ok()?;
    Some(encoded.into_vec())
}

/// Replaces a broker's address with that of its listener. Error responses have no valid address, and stay unchanged.
fn replace(host: &mut StrBytes, port: &mut i32, routes: &Arc<Routes>, here: IpAddr) {
    let Some(broker) = u16::try_from(*port).ok().filter(|port| *port > 0) else { return };
    match routes.open(Address::new(host.as_str(), broker), 0) {
        Ok(local) => {
            *host = StrBytes::from_string(here.to_string());
            *port = local.port().into();
        }
        Err(error) => eprintln!("cannot listen for {host}:{port}: {error}"),
    }
}
