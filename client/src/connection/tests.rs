//! Tests of a connection against a scripted broker at the other end of an in-memory pipe.

use bytes::BytesMut;
use protocol::ApiKey;
use protocol::codec::{ApiBody, Chunks, encode_response};
use protocol::frame::{FrameDecoder, FrameLimits};
use protocol::header::{RequestHead, decode_request_head};
use protocol::messages::api_versions_response::ApiVersion;
use protocol::messages::{
    ApiVersionsResponse, HeartbeatRequest, HeartbeatResponse, ListGroupsRequest,
    ListGroupsResponse, ProduceRequest,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

use super::*;
use crate::error::Kind;

/// The broker's end of the pipe.
struct Script {
    stream: DuplexStream,
    decoder: FrameDecoder,
}

impl Script {
    /// Returns the next request, or `None` when the client has closed the connection.
    async fn request(&mut self) -> Option<(RequestHead, Bytes)> {
        loop {
            if let Some(mut frame) = self.decoder.take().expect("the client sends valid frames") {
                let head = decode_request_head(&mut frame).expect("the client sends valid headers");
                return Some((head, frame));
            }
            let read = self.stream.read_buf(self.decoder.space()).await.ok()?;
            if read == 0 {
                return None;
            }
        }
    }

    async fn respond<B: ApiBody>(&mut self, version: i16, correlation: i32, body: &B) {
        let frame = encode_response(B::KEY, version, correlation, body);
        let frame = frame.map(Chunks::into_bytes).expect("the response can be encoded");
        self.stream.write_all(&frame).await.expect("the client reads");
    }

    /// Answers the handshake with these APIs and versions.
    async fn handshake(&mut self, apis: &[(ApiKey, i16, i16)]) {
        let (head, _) = self.request().await.expect("the handshake comes first");
        assert_eq!(head.api_key, ApiKey::ApiVersions as i16);
        self.respond(head.version, head.correlation_id, &versions(0, apis)).await;
    }

    /// Answers a Heartbeat. The throttle time distinguishes the responses.
    async fn heartbeat(&mut self, head: &RequestHead, throttle_time_ms: i32) {
        let body = HeartbeatResponse::default().with_throttle_time_ms(throttle_time_ms);
        self.respond(head.version, head.correlation_id, &body).await;
    }
}

fn versions(error: i16, apis: &[(ApiKey, i16, i16)]) -> ApiVersionsResponse {
    let api_version = |(key, min, max): &(ApiKey, i16, i16)| {
        let api = ApiVersion::default().with_api_key(*key as i16);
        api.with_min_version(*min).with_max_version(*max)
    };
    ApiVersionsResponse::default()
        .with_error_code(error)
        .with_api_keys(apis.iter().map(api_version).collect())
}

const DEFAULT_APIS: [(ApiKey, i16, i16); 4] = [
    (ApiKey::ApiVersions, 0, 4),
    (ApiKey::Heartbeat, 0, 4),
    (ApiKey::ListGroups, 0, 5),
    (ApiKey::Produce, 0, 13),
];

type Opening = tokio::task::JoinHandle<Result<Connection, Error>>;

/// Starts a client that connects, and returns it with the broker's end of the pipe.
fn open(options: ConnectionOptions) -> (Opening, Script) {
    let (ours, theirs) = tokio::io::duplex(1 << 20);
    let address = Address::new("script", 9092);
    let opening = tokio::spawn(Connection::over(Stream::new(ours), address, options));
    let decoder = FrameDecoder::new(FrameLimits::default());
    (opening, Script { stream: theirs, decoder })
}

async fn connected(options: ConnectionOptions) -> (Connection, Script) {
    let (opening, mut script) = open(options);
    script.handshake(&DEFAULT_APIS).await;
    let connection = opening.await.expect("no panic").expect("the handshake was answered");
    (connection, script)
}

/// Sends a Heartbeat. Returns a future of the throttle time in the response.
async fn heartbeat(connection: &Connection) -> impl Future<Output = Result<i32, Error>> + use<> {
    let sent = connection.send(&HeartbeatRequest::default(), 4, Duration::ZERO).await;
    let result = sent.expect("the connection is open");
    async move { result.await.map(|result| result.throttle_time_ms) }
}

#[tokio::test]
async fn pipelined_requests_get_their_own_responses() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let a = heartbeat(&connection).await;
    let b = heartbeat(&connection).await;
    let c = heartbeat(&connection).await;
    let mut heads = Vec::new();
    for _ in 0..3 {
        heads.push(script.request().await.expect("three were sent").0);
    }
    assert!(heads.is_sorted_by_key(|head| head.correlation_id));
    for (head, mark) in heads.iter().zip([10, 20, 30]) {
        script.heartbeat(head, mark).await;
    }
    // The responses are awaited in a different order than the requests were sent.
    assert_eq!((c.await, a.await, b.await), (Ok(30), Ok(10), Ok(20)));
}

#[tokio::test]
async fn a_response_out_of_order_closes_the_connection() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let a = heartbeat(&connection).await;
    let b = heartbeat(&connection).await;
    script.request().await.expect("a");
    let (second, _) = script.request().await.expect("b");
    script.heartbeat(&second, 20).await;
    for result in [a.await, b.await] {
        assert!(matches!(result, Err(Error::Malformed { .. })), "{result:?}");
    }
    assert!(connection.ended().is_some());
}

#[tokio::test]
async fn a_response_without_a_caller_is_dropped() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    drop(heartbeat(&connection).await);
    let b = heartbeat(&connection).await;
    for mark in [10, 20] {
        let (head, _) = script.request().await.expect("both were sent");
        script.heartbeat(&head, mark).await;
    }
    assert_eq!(b.await, Ok(20));
}

#[tokio::test]
async fn a_lost_connection_fails_all_pending_requests_with_a_retriable_error() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let a = heartbeat(&connection).await;
    let b = heartbeat(&connection).await;
    script.request().await.expect("a");
    drop(script);
    for result in [a.await, b.await] {
        let error = result.expect_err("the broker is gone");
        assert!(matches!(error, Error::Disconnected { .. }), "{error:?}");
        assert!(error.is_retriable() && error.wants_metadata());
        assert_eq!(error.kind(), Kind::Unreachable);
    }
    let late = connection.call(&HeartbeatRequest::default()).await;
    assert!(matches!(late, Err(Error::Disconnected { .. })), "{late:?}");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_times_out_fails_those_behind_it() {
    let (connection, _silent) = connected(ConnectionOptions::default()).await;
    let a = heartbeat(&connection).await;
    let b = heartbeat(&connection).await;
    let error = a.await.expect_err("there is no response");
    assert!(matches!(&error, Error::TimedOut { operation, .. } if operation.contains("Heartbeat")));
    assert_eq!(b.await, Err(error));
}

#[tokio::test(start_paused = true)]
async fn a_request_may_ask_the_broker_to_wait_longer_than_the_timeout() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let max_wait = Duration::from_secs(300);
    let sent = connection.send(&HeartbeatRequest::default(), 4, max_wait).await;
    let result = tokio::spawn(sent.expect("the connection is open"));
    let (head, _) = script.request().await.expect("it was sent");
    tokio::time::advance(max_wait).await;
    script.heartbeat(&head, 1).await;
    assert!(result.await.expect("no panic").is_ok());
}

#[tokio::test]
async fn the_bytes_in_flight_are_limited() {
    let options = ConnectionOptions { in_flight_bytes_max: 1, ..ConnectionOptions::default() };
    let (connection, mut script) = connected(options).await;
    let a = heartbeat(&connection).await;
    let mut b = std::pin::pin!(heartbeat(&connection));
    assert!(futures::poll!(&mut b).is_pending(), "the first one uses the whole capacity");
    let (head, _) = script.request().await.expect("the first was sent");
    script.heartbeat(&head, 10).await;
    assert_eq!(a.await, Ok(10));
    let b = b.await;
    let (head, _) = script.request().await.expect("now the second is sent");
    script.heartbeat(&head, 20).await;
    assert_eq!(b.await, Ok(20));
}

#[tokio::test]
async fn a_request_without_a_response_does_not_delay_others() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let produce = ProduceRequest::default().with_acks(0);
    let flushed = connection.send_unanswered(&produce, 12).await.expect("the connection is open");
    assert_eq!(flushed.await, Ok(()));
    let after = heartbeat(&connection).await;
    let (head, _) = script.request().await.expect("the produce");
    assert_eq!(head.api_key, ApiKey::Produce as i16);
    let (head, _) = script.request().await.expect("the heartbeat");
    script.heartbeat(&head, 7).await;
    assert_eq!(after.await, Ok(7));
}

#[tokio::test]
async fn the_last_handle_closes_the_socket() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let other = connection.clone();
    drop(connection);
    let result = heartbeat(&other).await;
    let (head, _) = script.request().await.expect("a clone keeps it open");
    script.heartbeat(&head, 1).await;
    assert_eq!(result.await, Ok(1));
    drop(other);
    assert!(script.request().await.is_none());
}

#[tokio::test]
async fn the_handshake_is_retried_with_a_version_that_the_broker_supports() {
    let (opening, mut script) = open(ConnectionOptions::default());
    let (head, _) = script.request().await.expect("the first try");
    assert!(head.version > 0);
    // KIP-511: version 0, error 35, and the broker's own range.
    let old = [(ApiKey::ApiVersions, 0, 2)];
    let unsupported = protocol::ErrorCode::UnsupportedVersion.code();
    script.respond(0, head.correlation_id, &versions(unsupported, &old)).await;
    let (head, _) = script.request().await.expect("the second try");
    assert_eq!(head.version, 2);
    script.respond(2, head.correlation_id, &versions(0, &DEFAULT_APIS)).await;
    let connection = opening.await.expect("no panic").expect("the second try was answered");
    assert_eq!(connection.versions().of(ApiKey::Heartbeat as i16), Some(0..=4));
}

#[tokio::test]
async fn a_call_uses_the_highest_common_version() {
    let (opening, mut script) = open(ConnectionOptions::default());
    script.handshake(&[(ApiKey::ListGroups, 0, 2)]).await;
    let connection = opening.await.expect("no panic").expect("the handshake was answered");
    let calling = tokio::spawn({
        let connection = connection.clone();
        async move { connection.call(&ListGroupsRequest::default()).await }
    });
    let (head, _) = script.request().await.expect("the call");
    assert_eq!(head.version, 2);
    script.respond(2, head.correlation_id, &ListGroupsResponse::default()).await;
    assert!(calling.await.expect("no panic").is_ok());
    let unknown = connection.call(&HeartbeatRequest::default()).await;
    assert!(matches!(unknown, Err(Error::Unsupported { .. })), "{unknown:?}");
}

#[tokio::test]
async fn a_peer_that_does_not_speak_kafkas_protocol_is_reported() {
    for garbage in [&b"HTTP/1.1 400 Bad Request\r\n"[..], &[0x15, 3, 1, 0, 2, 2, 70], &[0xff; 8]] {
        let (opening, mut script) = open(ConnectionOptions::default());
        script.request().await.expect("the handshake");
        script.stream.write_all(garbage).await.expect("the client reads");
        let error = opening.await.expect("no panic").expect_err("not a Kafka response");
        assert!(matches!(error, Error::Malformed { .. }), "{error:?}");
        assert!(error.advice().is_some());
    }
}

#[tokio::test]
async fn a_response_may_arrive_byte_by_byte() {
    let (connection, mut script) = connected(ConnectionOptions::default()).await;
    let result = heartbeat(&connection).await;
    let (head, _) = script.request().await.expect("it was sent");
    let body = HeartbeatResponse::default().with_throttle_time_ms(5);
    let frame = encode_response(ApiKey::Heartbeat, head.version, head.correlation_id, &body);
    let frame = BytesMut::from(&frame.expect("it fits").into_bytes()[..]);
    for byte in frame {
        script.stream.write_all(&[byte]).await.expect("the client reads");
        tokio::task::yield_now().await;
    }
    assert_eq!(result.await, Ok(5));
}
