//! Malformed message sets, decompression bombs, and consumers that never read.

use std::io::{ErrorKind, Write};
use std::net::TcpStream;

use bytes::BufMut;
use protocol::ErrorCode;
use protocol::batch::Compression;
use protocol::batch::compression::compress;
use sapwood_tests::process::{peak_bytes, wait};
use sapwood_tests::raw_client::frame;
use tokio::net::TcpSocket;

use super::{Fixture, LIMIT, fetch, produce, zeros};

/// Encodes a message of format 0 with a valid checksum. `fields` follow the attributes, and may be
/// malformed.
fn with_checksum(attributes: u8, fields: &[u8]) -> Vec<u8> {
    let body = [&[0, attributes][..], fields].concat();
    let shift = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0xedb8_8320 } else { 0 };
    let crc = !body.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), shift));
    let mut message = vec![0; 8];
    message.put_u32(body.len() as u32 + 4);
    message.put_u32(crc);
    message.extend(body);
    message
}

/// Encodes a message of format 0 without a key.
pub(super) fn message(codec: Compression, value: &[u8]) -> Vec<u8> {
    let fields = [&[0xff; 4][..], &(value.len() as u32).to_be_bytes(), value].concat();
    with_checksum(codec.bits() as u8, &fields)
}

fn wrapper(codec: Compression, inner: &[u8]) -> Vec<u8> {
    message(codec, &compress(codec, None, inner).expect("it can be compressed"))
}

/// Returns a message of 70 kB that decompresses to 65 MiB.
fn bomb() -> Vec<u8> {
    let member = compress(Compression::Gzip, None, &vec![0; 1 << 20]).expect("gzip");
    message(Compression::Gzip, &member.repeat(65))
}

fn attacks() -> Vec<(&'static str, Vec<u8>, ErrorCode)> {
    use Compression::{Gzip, Lz4, Snappy, Zstd};
    use ErrorCode::{CorruptMessage, InvalidRecord, MessageTooLarge, UnsupportedCompressionType};
    let good = message(Compression::None, b"value");
    let patched = |at: usize, with: &[u8]| [&good[..at], with, &good[at + with.len()..]].concat();
    let huge = i32::MAX.to_be_bytes();
    vec![
        ("wrong checksum", patched(good.len() - 1, b"x"), CorruptMessage),
        ("wrong inner checksum", wrapper(Gzip, &patched(12, &[0; 4])), CorruptMessage),
        ("huge size", patched(8, &huge), CorruptMessage),
        ("negative size", patched(8, &(-2_i32).to_be_bytes()), CorruptMessage),
        ("size of zero", patched(8, &[0; 4]), CorruptMessage),
        ("huge key", with_checksum(0, &huge), CorruptMessage),
        ("bytes after the value", with_checksum(0, &[0xff; 9]), CorruptMessage),
        ("truncated second message", [&good[..], &good[..20]].concat(), CorruptMessage),
        ("unknown codec", with_checksum(7, &[0xff; 8]), CorruptMessage),
        ("wrapper without a value", with_checksum(1, &[0xff; 8]), CorruptMessage),
        ("wrapper without messages", wrapper(Snappy, b""), CorruptMessage),
        ("damaged lz4", message(Lz4, &[0; 40]), CorruptMessage),
        ("false snappy size", message(Snappy, &[0xff, 0xff, 0xff, 0xff, 0x0f]), CorruptMessage),
        ("nested wrappers", wrapper(Gzip, &wrapper(Snappy, &good)), InvalidRecord),
        ("zstd", wrapper(Zstd, &good), UnsupportedCompressionType),
        ("oversized wrapper", message(Snappy, &vec![0; 1_100_000]), MessageTooLarge),
        ("thousands of wrappers", wrapper(Lz4, &good).repeat(5000), MessageTooLarge),
        ("bomb", bomb(), MessageTooLarge),
    ]
}

#[test]
fn an_invalid_message_set_fails_only_its_own_partition() {
    let mut fixture = Fixture::with_topic("attacked -p 2");
    let good = message(Compression::None, b"value");
    for (offset, (name, attack, code)) in (0_i64..).zip(attacks()) {
        let request = produce("attacked", [(0, attack.into()), (1, good.clone().into())]);
        let response = fixture.client.call(offset as i16 % 3, &request);
        let results = response.responses[0].partition_responses.iter();
        let results: Vec<_> = results.map(|one| (one.error_code, one.base_offset)).collect();
        assert_eq!(results, [(code.code(), -1), (0, offset)], "{name}");
    }
    let response = fixture.client.call(0, &fetch("attacked", 0, 1000));
    assert_eq!(response.responses[0].partitions[0].high_watermark, 0);
}

/// The attack decompresses to 32 GB. Regression: all old clients waited in the same queue as such a
/// request.
#[test]
fn bombs_do_not_delay_other_old_clients() {
    const BOMBS: usize = 500;
    let mut fixture = Fixture::with_topic("attacked -p 2");
    let mut attacker = TcpStream::connect(fixture.broker.address()).expect("the broker accepts");
    let attack = produce("attacked", vec![(1, bomb().into()); BOMBS]);
    attacker.write_all(&frame(0, &attack)).expect("the request is sent");
    let requests = "sapwood_topic_produce_requests_total{topic=\"attacked\"}";
    let begun = || (fixture.metric(requests) >= BOMBS as f64).then_some(());
    wait::until("the attack to begin", LIMIT, begun).expect("the broker reads the request");

    let good = wrapper(Compression::Gzip, &message(Compression::None, b"value"));
    fixture.write(0, &produce("attacked", [(0, good.into())]));
    assert!(!fixture.read(0, &fetch("attacked", 0, 1000)).expect("no error").is_empty());

    attacker.set_nonblocking(true).expect("a mode");
    let answered = attacker.peek(&mut [0]).map_err(|error| error.kind());
    assert_eq!(answered, Err(ErrorKind::WouldBlock), "the others have waited for the attacker");
    let peak = peak_bytes(fixture.broker.pid());
    assert!(peak < 1 << 30, "the broker has used {peak} bytes");
    fixture.broker.kill();
}

/// Regression: each of these connections kept 8 MiB, without a limit for all of them. Later, the
/// limit stalled other consumers.
#[tokio::test]
async fn consumers_that_never_read_hold_limited_memory_and_do_not_stall_other_addresses() {
    const HELD: &str = "sapwood_memory_pool_bytes{category=\"responses\"}";
    let mut fixture = Fixture::with_topic("unread -p 1");
    fixture.write(9, &produce("unread", vec![(0, zeros(Compression::None, 200_000)); 40]));
    fixture.write(9, &produce("unread", [(0, zeros(Compression::Lz4, 600_000))]));
    let request = fetch("unread", 0, i32::MAX);
    let mut attackers = Vec::new();
    for _ in 0..60 {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind("127.0.0.2:0".parse().expect("an address")).expect("a loopback address");
        let attacker = socket.connect(fixture.broker.address()).await.expect("the broker accepts");
        let mut attacker = attacker.into_std().expect("a socket");
        attacker.set_nonblocking(false).expect("a mode");
        attacker.set_read_timeout(Some(LIMIT)).expect("a read timeout");
        attacker.write_all(&frame(0, &request)).expect("the request is sent");
        attacker.peek(&mut [0]).expect("the response begins");
        attackers.push(attacker);
    }
    let held = fixture.metric(HELD);
    assert!(held > 0.0 && held < 256e6, "the responses hold {held} bytes");
    let large = fixture.read(0, &fetch("unread", 40, i32::MAX)).expect("no error");
    assert!(!large.is_empty(), "another consumer does not get the compressed batch");
    drop(attackers);
    let is_free = || (fixture.metric(HELD) < 1.0).then_some(());
    wait::until("the memory to be freed", LIMIT, is_free).expect("no response is left");
}
