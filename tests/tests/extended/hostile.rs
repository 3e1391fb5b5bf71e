//! Clients that lie, stall, flood and never read. After each attack, the broker must still serve,
//! and its memory use must stay bounded.

use protocol::StrBytes;
use protocol::messages::{
    DescribeGroupsRequest, DescribeQuorumRequest, GroupId, InitProducerIdRequest, TransactionalId,
};
use sapwood_tests::fixtures::attack_target::{AttackTarget, TIMEOUT};
use sapwood_tests::raw_client::{self, RawClient};
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

/// Encodes a frame: a header with a client id, and then `body`.
fn frame(key: i16, version: i16, flexible: bool, body: &[u8]) -> Vec<u8> {
    let mut request = Vec::new();
    request.extend(key.to_be_bytes());
    request.extend(version.to_be_bytes());
    request.extend(7_i32.to_be_bytes());
    request.extend([0, 1, b'h']);
    if flexible {
        request.push(0);
    }
    request.extend(body);
    let mut framed = i32::try_from(request.len()).expect("a small frame").to_be_bytes().to_vec();
    framed.extend(request);
    framed
}

/// Request bodies with count and length fields, at various positions, that claim more data than the
/// frame holds.
fn oversized_claims() -> Vec<Vec<u8>> {
    let huge = [0x7f, 0xff, 0xff, 0xff];
    let huge_varint = [0xff, 0xff, 0xff, 0xff, 0x07];
    let mut bodies =
        vec![huge.repeat(16), huge_varint.repeat(12), vec![0xff; 64], vec![0; 64], vec![1; 64]];
    for offset in [0, 1, 2, 4, 6, 8] {
        bodies.push([vec![0; offset], huge.repeat(8)].concat());
        bodies.push([vec![1; offset], huge_varint.repeat(6)].concat());
    }
    bodies
}

#[test]
fn false_lengths_and_counts_in_any_request_do_not_harm_a_broker() {
    let mut target = AttackTarget::begin();
    for key in 0..=95 {
        for version in 0..=18 {
            for body in oversized_claims() {
                // Use a new connection for each body, as the broker may close it. Do not wait: most
                // of these requests get no response.
                let bytes =
                    [frame(key, version, false, &body), frame(key, version, true, &body)].concat();
                let mut stream = target.connect();
                stream.write_all(&bytes).ok();
            }
        }
        if key % 16 == 0 {
            target.check(&format!("false lengths up to API {key}"));
        }
    }
    target.check("false lengths in every API");
}

/// The controller's listener also serves administrators, without authentication.
#[test]
fn false_lengths_and_counts_do_not_harm_a_controller() {
    let mut target = AttackTarget::begin();
    let controller = target.broker.controller().expect("this test needs a controller").to_owned();
    for key in 0..=95 {
        for version in 0..=5 {
            for body in oversized_claims() {
                let bytes =
                    [frame(key, version, false, &body), frame(key, version, true, &body)].concat();
                let mut stream = TcpStream::connect(&controller).expect("the broker accepts");
                stream.write_all(&bytes).ok();
            }
        }
    }
    target.check("false lengths sent to its controller");
    let mut client = RawClient::connect(controller.parse().expect("an address"));
    client.call(0, &DescribeQuorumRequest::default());
}

#[test]
fn garbage_and_other_protocols_are_rejected() {
    let mut target = AttackTarget::begin();
    let sizes = [-1, 0, 1, 3, 7, i32::MIN, i32::MAX, 100 << 20, (100 << 20) + 1];
    for size in sizes {
        target.send(&[&size.to_be_bytes()[..], &[0; 3]].concat(), Duration::from_millis(50));
    }
    target.send(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", TIMEOUT);
    target.send(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", TIMEOUT);
    target.send(b"SSH-2.0-OpenSSH_9.2\r\n", TIMEOUT);
    let mut noise: u32 = 1;
    for _ in 0..500 {
        let bytes: Vec<u8> = (0..200)
            .map(|_| {
                noise = noise.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                noise.to_be_bytes()[0]
            })
            .collect();
        target.send(&bytes, Duration::from_millis(1));
        let small = i32::try_from(bytes.len()).expect("small").to_be_bytes();
        target.send(&[&small[..], &bytes].concat(), Duration::from_millis(1));
    }
    target.check("garbage");
}

/// Kafka decodes such text with replacement characters. Previously, our brokers closed the
/// connection.
#[test]
fn requests_with_invalid_utf_8_are_answered() {
    let target = AttackTarget::begin();
    let group = GroupId(StrBytes::from_static_str("caf@"));
    let request = DescribeGroupsRequest::default().with_groups(vec![group]);
    for version in [0, 5] {
        let mut frame = raw_client::frame(version, &request);
        // The client id `raw` and the group id both get a Latin-1 character as their last byte.
        let client_id = frame.windows(3).position(|bytes| bytes == b"raw").expect("the client id");
        frame[client_id + 2] = 0xe9;
        let at = frame.iter().position(|byte| *byte == b'@').expect("the group id");
        frame[at] = 0xe9;
        let answer = RawClient::connect(target.address()).send(&frame);
        let replaced = "caf\u{fffd}".as_bytes();
        let is_named = answer.windows(replaced.len()).any(|bytes| bytes == replaced);
        assert!(is_named, "version {version}: {answer:?}");
    }
}

/// Flexible versions can encode a longer string than the records of the coordinators can. Such an
/// id once made a coordinator panic.
#[test]
fn strings_of_more_than_32_767_bytes_are_refused() {
    let target = AttackTarget::begin();
    let answer = |id: &str, is_utf_8: bool| {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(StrBytes::from_string(id.to_owned()))))
            .with_transaction_timeout_ms(1000);
        let mut frame = raw_client::frame(4, &request);
        if !is_utf_8 {
            // The replacement for each of these bytes has three bytes.
            frame[100..200].fill(0xe9);
        }
        RawClient::connect(target.address()).try_send(&frame)
    };
    let longest = "t".repeat(32_767);
    assert!(answer(&longest, true).is_some());
    assert_eq!(answer(&format!("{longest}t"), true), None);
    assert_eq!(answer(&longest, false), None);
}

#[test]
fn incomplete_frames_use_no_more_memory_than_was_sent() {
    let mut target = AttackTarget::begin();
    // Some clients announce a megabyte and send half of it. Others announce the largest possible
    // frame, and send almost nothing.
    let partial_frames = (0..300)
        .map(|_| half_frame(1 << 20, 1 << 19))
        .chain((0..300).map(|_| half_frame(100 << 20, 1 << 10)));
    let held: Vec<TcpStream> = partial_frames
        .map(|bytes| {
            let mut stream = target.connect();
            // A broker with a memory budget stops reading before all connections have sent their
            // bytes.
            stream.set_write_timeout(Some(Duration::from_millis(100))).expect("a write timeout");
            stream.write_all(&bytes).ok();
            stream
        })
        .collect();
    target.check("600 incomplete frames");
    drop(held);
    target.check("600 closed connections with incomplete frames");
}

fn half_frame(declared_size: i32, sent: usize) -> Vec<u8> {
    let mut bytes = declared_size.to_be_bytes().to_vec();
    // The beginning of a Produce request, version 9.
    bytes.extend([0, 0, 0, 9, 0, 0, 0, 7, 0, 1, b'h', 0, 0, 0xff, 0xff, 0, 0, 0x75, 0x30]);
    bytes.resize(sent, 1);
    bytes
}

#[test]
fn clients_that_never_read_block_only_themselves() {
    let mut target = AttackTarget::begin();
    let request = frame(18, 0, false, &[]);
    let many = request.repeat(2_000);
    let held: Vec<TcpStream> = (0..50)
        .map(|_| {
            let mut stream = target.connect();
            stream.set_write_timeout(Some(Duration::from_millis(200))).expect("a write timeout");
            // Send until the unread responses make the broker stop reading, or until enough has
            // been sent.
            for _ in 0..100 {
                if stream.write_all(&many).is_err() {
                    break;
                }
            }
            stream
        })
        .collect();
    target.check("50 clients that never read");
    drop(held);
    target.check("50 such clients that disconnected");
}
