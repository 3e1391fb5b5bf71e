//! A raw client: a single connection that sends each request exactly as given, in the given
//! version.
//!
//! It does not negotiate versions and never retries. It panics if a response does not have the
//! format of the request's version, because the tests that use it check exactly that.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::codec::{self, RequestBody};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    ApiVersionsRequest, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
    FindCoordinatorRequest, GroupId, ProduceRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
    TopicName,
};
use protocol::{ApiKey, ErrorCode, StrBytes, header};

use crate::process::wait;

const CORRELATION_ID: i32 = 7;
/// Long enough for a machine that is compiling at the same time.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

/// A connection to a broker.
#[derive(Debug)]
pub struct RawClient(TcpStream);

impl RawClient {
    /// Connects to a broker.
    pub fn connect(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address).expect("the broker accepts");
        stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).expect("a read timeout");
        stream.set_nodelay(true).expect("set TCP_NODELAY");
        Self(stream)
    }

    /// Connects to a broker and authenticates with SASL/PLAIN.
    pub fn log_in(address: SocketAddr, user: &str, password: &str) -> Self {
        let mut client = Self::connect(address);
        let mechanism = SaslHandshakeRequest::default().with_mechanism("PLAIN".into());
        assert_eq!(client.call(1, &mechanism).error_code, 0);
        let token = Bytes::from(format!("\0{user}\0{password}"));
        let login = SaslAuthenticateRequest::default().with_auth_bytes(token);
        assert_eq!(client.call(2, &login).error_code, 0);
        client
    }

    /// Sends a request and decodes the response, which must have no bytes left over.
    pub fn call<R: RequestBody>(&mut self, version: i16, request: &R) -> R::Response {
        let payload = self.send(&frame(version, request));
        Self::decode::<R>(version, payload)
    }

    /// Joins a group with the consumer protocol, as soon as the group has a coordinator.
    pub fn join(
        &mut self,
        member: &ConsumerGroupHeartbeatRequest,
    ) -> ConsumerGroupHeartbeatResponse {
        let find = FindCoordinatorRequest::default().with_key(member.group_id.0.clone());
        let retriable = [ErrorCode::CoordinatorLoadInProgress, ErrorCode::CoordinatorNotAvailable];
        let joined = wait::until("a coordinator", RESPONSE_TIMEOUT, || {
            self.call(3, &find);
            let response = self.call(1, member);
            let retriable_codes = retriable.iter().chain([&ErrorCode::NotCoordinator]);
            (!retriable_codes.map(|error| error.code()).any(|code| code == response.error_code))
                .then_some(response)
        });
        joined.expect("the member joins in time")
    }

    /// Sends the same request `count` times, and then reads the responses.
    pub fn call_at_once<R: RequestBody>(
        &mut self,
        count: usize,
        version: i16,
        request: &R,
    ) -> Vec<R::Response> {
        self.call_all::<R>(count, version, &frame(version, request).repeat(count))
    }

    /// Sends `count` encoded requests at once, and then reads the responses.
    pub fn call_all<R: RequestBody>(
        &mut self,
        count: usize,
        version: i16,
        frames: &[u8],
    ) -> Vec<R::Response> {
        self.0.write_all(frames).expect("the requests are sent");
        (0..count).map(|_| Self::decode::<R>(version, self.read().expect("a response"))).collect()
    }

    /// Decodes the response to a request.
    pub fn decode<R: RequestBody>(version: i16, payload: Vec<u8>) -> R::Response {
        let mut payload = Bytes::from(payload);
        assert_eq!(header::decode_correlation_id(&mut payload), Ok(CORRELATION_ID));
        let response = codec::decode_response(version, &mut payload);
        let response = response.unwrap_or_else(|error| panic!("{:?} {version}: {error}", R::KEY));
        assert!(
            payload.is_empty(),
            "{:?} {version}: {} bytes are left over",
            R::KEY,
            payload.len()
        );
        response
    }

    /// Sends a frame, and returns the response without its length.
    pub fn send(&mut self, frame: &[u8]) -> Vec<u8> {
        self.0.write_all(frame).expect("the request is sent");
        self.read().unwrap_or_else(|error| panic!("no response to {:?}: {error}", frame.get(4..8)))
    }

    /// Like [`RawClient::send`], but returns `None` if the broker closes the connection.
    pub fn try_send(&mut self, frame: &[u8]) -> Option<Vec<u8>> {
        self.0.write_all(frame).and_then(|()| self.read()).ok()
    }

    /// Returns the socket, for a client that stops reading.
    pub fn into_stream(self) -> TcpStream {
        self.0
    }

    fn read(&mut self) -> std::io::Result<Vec<u8>> {
        let mut size = [0; 4];
        self.0.read_exact(&mut size)?;
        let mut payload = vec![0; usize::try_from(u32::from_be_bytes(size)).expect("a length")];
        self.0.read_exact(&mut payload)?;
        Ok(payload)
    }
}

/// Encodes a request as a frame.
pub fn frame<R: RequestBody>(version: i16, request: &R) -> Vec<u8> {
    let frame = codec::encode_request(version, CORRELATION_ID, Some("raw"), request);
    frame.unwrap_or_else(|error| panic!("{:?} {version}: {error}", R::KEY)).into_bytes().to_vec()
}

/// The request of a member that joins a group with the consumer protocol and subscribes to all
/// topics that it may see.
pub fn member(group: &'static str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(StrBytes::from_static_str(group)))
        .with_member_id(StrBytes::from_static_str("raw"))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_regex(Some(StrBytes::from_static_str(".*")))
        .with_topic_partitions(Some(Vec::new()))
}

/// A produce request with `acks=all` and one record, for the first partition of a topic.
pub fn one_record(topic: &'static str, timeout_ms: i32) -> ProduceRequest {
    one_record_of(topic, b"x", timeout_ms)
}

/// Like [`one_record`], with this value.
pub fn one_record_of(topic: &'static str, value: &[u8], timeout_ms: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(TimestampMs(0), None, Some(value), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
    let partition = PartitionProduceData::default().with_records(Some(batch));
    let data = TopicProduceData::default()
        .with_name(TopicName(StrBytes::from_static_str(topic)))
        .with_partition_data(vec![partition]);
    ProduceRequest::default().with_acks(-1).with_timeout_ms(timeout_ms).with_topic_data(vec![data])
}

/// The APIs and versions that a broker advertises. A test removes each API that it covers, and
/// checks at the end that none is left.
#[derive(Debug)]
pub struct Advertised(BTreeMap<i16, RangeInclusive<i16>>);

impl Advertised {
    /// Sends an ApiVersions request.
    pub fn by(client: &mut RawClient) -> Self {
        let versions = client.call(0, &ApiVersionsRequest::default());
        let api = |api: &protocol::messages::api_versions_response::ApiVersion| {
            (api.api_key, api.min_version..=api.max_version)
        };
        Self(versions.api_keys.iter().map(api).collect())
    }

    /// Removes an API, and returns the versions that are served.
    pub fn take(&mut self, key: ApiKey) -> RangeInclusive<i16> {
        self.0.remove(&(key as i16)).expect("an advertised API, taken once")
    }

    /// The APIs that were not taken.
    pub fn rest(&self) -> Vec<i16> {
        self.0.keys().copied().collect()
    }
}
