//! Hostile input on the ZooKeeper port gets an error, and affects only its sender.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;

use protocol::zookeeper::Writer;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use sapwood_tests::process::Sapwood;
use sapwood_tests::zookeeper::{EPHEMERAL, LIMIT, ZkClient, address, enable};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use super::{BAD_ARGUMENTS, DATA_CHANGED, NO_NODE, broker};

const UNIMPLEMENTED: i32 = -6;

#[test]
fn hostile_input_affects_only_its_sender() {
    let broker = broker();
    let mut client = ZkClient::to(&broker);
    let handshake = || Writer::default().int(0).long(0).int(4000).long(0);
    let after_handshake =
        |bytes: &[u8]| [&handshake().buffer(None).into_frame()[..], bytes].concat();
    let attacks = [
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        vec![0xff; 4],
        handshake().int(i32::MAX).into_frame(),
        after_handshake(&i32::MAX.to_be_bytes()),
        after_handshake(&Writer::default().int(1).int(101).long(0).int(i32::MAX).into_frame()),
    ];
    for attack in attacks {
        let mut stream = TcpStream::connect(address(&broker)).expect("a connection");
        stream.set_read_timeout(Some(LIMIT)).expect("a socket");
        stream.write_all(&attack).expect("send the bytes");
        let end = stream.read_to_end(&mut Vec::new()).map_err(|error| error.kind());
        assert!(matches!(end, Ok(_) | Err(ErrorKind::ConnectionReset)), "{attack:?}: {end:?}");
    }

    for path in ["", "a", "/a/", "/a//b", "/a/..", "/a\0", "/a".repeat(600).as_str()] {
        assert_eq!(client.create(path, "", 0), Err(BAD_ARGUMENTS), "{path:?}");
    }
    assert_eq!(client.create("/large", &"x".repeat(70_000), 0), Err(BAD_ARGUMENTS));
    assert_eq!(client.create("/admin/delete_topics/__zookeeper", "", 0), Err(BAD_ARGUMENTS));
    assert_eq!(client.call(14, |to| to), Err(UNIMPLEMENTED));
    let mut watch = |index: i32| client.exists(&format!("/{index:01000}"), true);
    assert!((0..1000).any(|index| watch(index) == Err(BAD_ARGUMENTS)), "watches are limited");
    assert_eq!(ZkClient::to(&broker).create("/served", "", 0), Ok("/served".into()));
}

#[test]
fn the_watches_of_an_address_stay_within_its_memory_pool() {
    let limited = Sapwood::start_with(|it| enable(it.set("client.memory.max.bytes", "16777216")));
    let broker = limited.expect("a broker");
    let exists = |index: i32| {
        Writer::default().int(1).int(3).string(&format!("/{index:01000}")).flag(true).into_frame()
    };
    // The watches of each connection take 470 KB, and the address may keep a third of the budget.
    let mut clients = Vec::new();
    let is_closed = (0..20).any(|_| {
        let mut client = ZkClient::to(&broker);
        let is_closed = (0..150).any(|index| client.exchange(&exists(index)).is_err());
        clients.push(client);
        is_closed
    });
    assert!(is_closed && clients.len() > 1, "{} connections", clients.len());
    assert_eq!(ZkClient::to(&broker).create("/served", "", 0), Ok("/served".into()));
}

#[tokio::test]
async fn an_address_that_has_used_its_connections_leaves_capacity_for_others() {
    let limited = Sapwood::start_with(|it| enable(it.set("zookeeper.max.connections.per.ip", "1")));
    let broker = limited.expect("a broker");
    let _first = ZkClient::to(&broker);
    for (from, expected) in [("127.0.0.1:0", ""), ("127.0.0.2:0", "imok")] {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(from.parse().expect("an address")).expect("a loopback address");
        let mut stream = socket.connect(address(&broker)).await.expect("a connection");
        let mut response = String::new();
        // A connection that is refused may also be reset.
        let _ = stream.write_all(b"ruok").await;
        let _ = stream.read_to_string(&mut response).await;
        assert_eq!(response, expected, "from {from}");
    }
}

#[test]
#[ignore = "slow: sends thousands of requests"]
fn mutated_frames_get_a_response_or_close_their_connection() {
    let mut broker = broker();
    let mut victim = ZkClient::to(&broker);
    victim.create("/victim", "mine", EPHEMERAL).expect("a node");
    victim.get("/victim", true).expect("a watch");

    let mut rng = StdRng::seed_from_u64(30);
    let frames = valid_frames();
    let mut attacker = ZkClient::to(&broker);
    let mut codes = BTreeSet::new();
    let mut closed = 0;
    for frame in frames.iter().cycle().take(5000) {
        let frame = mutated(frame, &mut rng);
        match attacker.exchange(&frame) {
            Ok(response) => _ = codes.insert(response.err()),
            Err(error) => {
                let kinds =
                    [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset, ErrorKind::BrokenPipe];
                assert!(kinds.contains(&error.kind()), "{frame:?}: {error}");
                closed += 1;
                let resumed = ZkClient::attach(&broker, &attacker.session, 40_000);
                attacker = resumed.unwrap_or_else(|| ZkClient::to(&broker));
                assert_eq!(victim.get("/victim", false), Ok("mine".into()), "after {frame:?}");
            }
        }
    }
    let expected = [None, Some(BAD_ARGUMENTS), Some(NO_NODE), Some(UNIMPLEMENTED)];
    assert!(closed > 0 && expected.iter().all(|code| codes.contains(code)), "{codes:?}");

    let handshake = Writer::default().int(0).long(0).int(4000).long(victim.session.id);
    let handshake = handshake.buffer(Some([0; 16].as_slice())).flag(false).into_frame();
    for _ in 0..200 {
        let mut stream = TcpStream::connect(address(&broker)).expect("a connection");
        stream.set_read_timeout(Some(LIMIT)).expect("a socket");
        stream.write_all(&mutated(&handshake, &mut rng)).expect("send the frame");
        let read = stream.read(&mut [0; 64]).map_err(|error| error.kind());
        assert!(matches!(read, Ok(_) | Err(ErrorKind::ConnectionReset)), "{read:?}");
    }

    assert_eq!(victim.set("/victim", "still mine", 0), Ok(()));
    assert_eq!(victim.event(), (DATA_CHANGED, "/victim".into()));
    assert!(!broker.child().output().contains("panicked"));
}

/// Returns a request of each kind, for each area of the tree.
fn valid_frames() -> Vec<Vec<u8>> {
    let plan = r#"{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}"#;
    let nodes = [
        ("/kafka/a", "data"),
        ("/a/b", ""),
        ("/config/topics/t", r#"{"version":1,"config":{"retention.ms":"777"}}"#),
        ("/brokers/topics/t", r#"{"version":1,"partitions":{"0":[1]}}"#),
        ("/brokers/topics/t/partitions/0/state", "{}"),
        ("/consumers/g/offsets/t/0", "42"),
        ("/consumers/g/ids", "{}"),
        ("/admin/reassign_partitions", plan),
        ("/admin/preferred_replica_election", plan),
    ];
    let request = |op: i32| Writer::default().int(1).int(op);
    let mut frames = vec![request(11), request(14).int(-1).flag(true).int(-1)];
    for (path, data) in nodes {
        let create = request(1).string(path).string(data);
        frames.push(create.int(1).int(31).string("world").string("anyone").int(0));
        frames.push(request(5).string(path).string(data).int(-1));
        frames.extend([3, 4, 8, 12].map(|op| request(op).string(path).flag(true)));
        frames.extend([6, 9].map(|op| request(op).string(path)));
        frames.push(request(101).long(0).int(1).string(path).int(0).int(1).string(path));
        frames.push(request(2).string(path).int(-1));
    }
    frames.into_iter().map(Writer::into_frame).collect()
}

/// Returns a frame with one random change after its first field, or with none. Its declared length
/// stays correct.
fn mutated(frame: &[u8], rng: &mut StdRng) -> Vec<u8> {
    let mut body = frame[4..].to_vec();
    let at = rng.random_range(4..body.len());
    match rng.random_range(0..7_u8) {
        0 => body.truncate(at),
        1 => body[at] = rng.random(),
        2 => body[at] ^= 1 << rng.random_range(0..8_u8),
        3 => body.insert(at, rng.random()),
        4 => {
            let extreme = [i32::MIN, -1, 0, i32::MAX][rng.random_range(0..4_usize)];
            for (to, byte) in body.iter_mut().skip(at).zip(extreme.to_be_bytes()) {
                *to = byte;
            }
        }
        5 => body[at] = b"/.0-9{}[]\""[rng.random_range(0..10_usize)],
        _ => {}
    }
    Writer::default().buffer(Some(body.as_slice())).into_frame().split_off(4)
}
