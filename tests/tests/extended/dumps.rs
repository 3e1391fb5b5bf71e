//! `sapwood topic dump` and `sapwood topic load`, and the formats that must not change records
//! either.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;

use bytes::Bytes;
use client::admin::NewTopic;
use client::offsets::Isolation;
use client::producer::{Header, Record};
use protocol::ApiKey;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::peers::apache::ApacheKafka;
use sapwood_tests::process::{CmdOutput, Sapwood, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;
use tokio::task::spawn_blocking;

/// Creates a topic whose records have every combination of null, empty and binary parts. Its last
/// partition has only an aborted record.
async fn fill(address: SocketAddr) {
    let client = TestClient::to(address);
    let topic = client.create(NewTopic::new("original").partitions(3)).await.expect("a topic");
    let parts =
        [None, Some(Bytes::new()), Some(Bytes::from_iter(0..=255)), Some(vec![7; 200_000].into())];
    let pairs =
        parts.iter().flat_map(|key| parts.iter().map(move |value| (key.clone(), value.clone())));
    let records = pairs.zip(0..).map(|((key, value), number)| {
        let headers = vec![
            Header { key: "twice".into(), value: key.clone() },
            Header { key: "twice".into(), value: None },
        ];
        let partition = Some(PartitionIndex(number % 2));
        let timestamp = Some(TimestampMs(wait::wall_ms() - 1_000 * i64::from(number)));
        Record { topic: topic.clone(), partition, timestamp, key, value, headers }
    });
    client.write(records).await.expect("records");
    let aborted =
        client.leave_open("t", Record::new(topic, "aborted").partition(PartitionIndex(2))).await;
    aborted.expect("a transaction").abort_transaction().await.expect("an abort");
}

async fn content(address: SocketAddr, topic: &str) -> Vec<Record> {
    let topic = TopicName::new(topic).expect("a name");
    let read = TestClient::to(address)
        .read_as(&topic, 3, Isolation::ReadCommitted)
        .await
        .expect("records");
    let records = read.into_values().flatten().map(|it| Record {
        topic: TopicName::new("any").expect("a name"),
        partition: Some(it.partition.partition),
        timestamp: Some(it.timestamp),
        key: it.key,
        value: it.value,
        headers: it.headers,
    });
    records.collect()
}

async fn assert_round_trips(address: SocketAddr) {
    let dir = tempfile::tempdir().expect("a directory");
    let at = address.to_string();
    fill(address).await;
    let original = content(address, "original").await;
    assert_eq!(original.len(), 16);
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let file = dir.path().join(codec).display().to_string();
        run_sapwood(&at, &format!("topic dump original --file {file} -z {codec}")).expect("a dump");
        let mode = fs::metadata(&file).expect("the dump").permissions().mode();
        assert_eq!(mode & 0o077, 0, "only its owner may read a dump");
        run_sapwood(&at, &format!("topic load {codec} --file {file}")).expect("a load");
        assert!(content(address, codec).await == original, "{codec}");
    }
}

#[tokio::test]
async fn a_dump_and_a_load_preserve_every_record() {
    let broker = Sapwood::start().expect("a broker");
    assert_round_trips(broker.address()).await;
}

#[tokio::test]
#[ignore = "slow: starts Apache Kafka"]
async fn a_dump_and_a_load_preserve_every_record_of_apache_kafka() {
    let kafka = ApacheKafka::start_with(|_| ()).expect("Apache Kafka");
    assert_round_trips(kafka.properties().address()).await;
}

/// Relays one connection to `broker`, but answers the first `stale_responses` Metadata requests for
/// the topic `new-topic` as if it did not exist. Returns when the client closes the connection.
fn relay_with_stale_metadata(listener: &TcpListener, broker: SocketAddr, stale_responses: usize) {
    let (mut client, _) = listener.accept().expect("a client");
    let mut broker = TcpStream::connect(broker).expect("a connection");
    let mut remaining = stale_responses;
    while let Ok(mut request) = read_frame(&mut client) {
        let is_metadata = request[4..6] == (ApiKey::Metadata as i16).to_be_bytes();
        // The broker is asked about a topic that it does not have.
        if remaining > 0 && is_metadata && replace(&mut request, b"new-topic", b"not-there") {
            remaining -= 1;
        }
        broker.write_all(&request).expect("a request");
        let mut response = read_frame(&mut broker).expect("a response");
        replace(&mut response, b"not-there", b"new-topic");
        client.write_all(&response).expect("a response");
    }
    assert_eq!(remaining, 0, "the client stopped asking for the topic");
}

/// Reads a frame, including the four bytes of its size.
fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let mut frame = size.to_vec();
    frame.resize(size.len() + u32::from_be_bytes(size) as usize, 0);
    stream.read_exact(&mut frame[size.len()..])?;
    Ok(frame)
}

/// Replaces the first occurrence of `old`, and returns whether there was one.
fn replace<const N: usize>(frame: &mut [u8], old: &[u8; N], new: &[u8; N]) -> bool {
    let Some(start) = frame.windows(N).position(|window| window == old) else { return false };
    frame[start..start + N].copy_from_slice(new);
    true
}

/// The controller confirms a new topic before every broker has it in its metadata.
#[tokio::test]
async fn a_load_waits_until_the_topic_that_it_created_is_in_the_metadata() {
    let broker = Sapwood::start().expect("a broker");
    let address = broker.address();
    fill(address).await;
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("dump").display().to_string();
    let dump = format!("topic dump original --file {file}");
    run_sapwood(&address.to_string(), &dump).expect("a dump");

    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let bootstrap = listener.local_addr().expect("a bound listener").to_string();
    let relay = spawn_blocking(move || relay_with_stale_metadata(&listener, address, 3));
    run_sapwood(&bootstrap, &format!("topic load new-topic --file {file}")).expect("a load");
    relay.await.expect("the relay");
    assert!(content(address, "new-topic").await == content(address, "original").await);
}

#[tokio::test]
async fn a_dump_warns_if_an_open_transaction_makes_it_end_early() {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("t").partitions(1)).await.expect("a topic");
    let record = || Record::new(topic.clone(), "x");
    client.write([record(), record()]).await.expect("records");
    let _open = client.leave_open("open", record()).await.expect("a transaction");
    client.write([record(), record()]).await.expect("records");
    let dir = tempfile::tempdir().expect("a directory");
    let at = broker.address().to_string();
    for (range, is_early) in [("0:9", true), ("0:1", false)] {
        let file = dir.path().join(is_early.to_string()).display().to_string();
        let words = ["topic", "dump", "t", "-o", range, "--file", &file, "-b", &at];
        let output = CmdOutput::by_sapwood(&words).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{output:?}");
        assert_eq!(output.err.contains("holds back up to 3 later records"), is_early, "{output:?}");
    }
}

#[tokio::test]
async fn nothing_is_loaded_or_printed_in_a_changed_form() {
    let broker = Sapwood::start().expect("a broker");
    let dir = tempfile::tempdir().expect("a directory");
    let at = broker.address().to_string();
    let file = dir.path().join("dump").display().to_string();
    let refusal = |words: &str| run_sapwood(&at, words).expect_err(words).to_string();
    fill(broker.address()).await;
    let pipe = format!(
        "\"$0\" topic dump original -b {at} | tee {file} | \"$0\" topic load piped -b {at}"
    );
    let mut shell = std::process::Command::new("sh");
    let piped = CmdOutput::by(
        shell.args(["-c", &pipe]).arg(sapwood_tests::process::binary().expect("the binary")),
    );
    assert!(piped.as_ref().is_ok_and(|it| it.err.contains("wrote 16 records")), "{piped:?}");
    assert!(refusal(&format!("topic dump original --file {file}")).contains("exists"));

    run_sapwood(&at, "topic create small -p 2").expect("a topic");
    run_sapwood(&at, "topic create stamped -p 3 -c message.timestamp.type=LogAppendTime")
        .expect("a topic");
    assert!(
        refusal(&format!("topic load small --file {file}")).contains("the dump has 3 partitions")
    );
    assert!(
        refusal(&format!("topic load stamped --file {file}"))
            .contains("would replace the timestamps")
    );

    let whole = fs::read(&file).expect("the dump");
    fs::write(&file, &whole[..whole.len() - 20]).expect("a truncation");
    let position = format!("at byte {}, after 16 records: the file is truncated", whole.len() - 20);
    assert!(refusal(&format!("topic load cut --file {file}")).contains(&position));
    assert!(!run_sapwood(&at, "topic list").expect("the topics").contains("cut"));

    let json = run_sapwood(&at, "topic consume original -p 0 -n 2 -J").expect("records");
    assert!(
        json.contains(r#"/w==","value_encoding":"base64""#) && !json.contains('\u{fffd}'),
        "{json}"
    );
    assert!(refusal("topic consume original -p 0 -n 2 -f %v{json}").contains("not UTF-8"));
}

#[tokio::test]
async fn consume_and_dump_select_the_same_records_even_if_timestamps_are_out_of_order() {
    let broker = Sapwood::start().expect("a broker");
    let dir = tempfile::tempdir().expect("a directory");
    let client = TestClient::to(broker.address());
    let topic = NewTopic::new("t").partitions(1).config("retention.ms", "-1");
    let topic = client.create(topic).await.expect("a topic");
    let record = |(n, second): (usize, i64)| {
        let record = Record::new(topic.clone(), format!(r#"{{"n":{n},"even":{}}}"#, n % 2 == 0));
        record.key(format!("k{n}")).timestamp(TimestampMs(second * 1000))
    };
    client
        .write([10, 20, 90, 30, 5, 40].into_iter().enumerate().map(record))
        .await
        .expect("records");

    let run = |words: String| run_sapwood(&broker.address().to_string(), &words).expect(&words);
    let cases = [
        ("--where even=true", "k0k2k4"),
        ("--where n>=2 --value-contains false", "k3k5"),
        ("--key-contains 4", "k4"),
        ("--from 20 --to 40", "k1k3"),
        ("--from -1h", ""),
        ("-o 1:4 --where n!=2", "k1k3"),
        ("-o -2", "k4k5"),
        ("-o @20:90", "k1"),
    ];
    for (number, (flags, keys)) in cases.into_iter().enumerate() {
        assert_eq!(run(format!("topic consume t -e -f %k {flags}")), keys, "{flags}");
        let file = dir.path().join(number.to_string()).display().to_string();
        run(format!("topic dump t --file {file} {flags}"));
        run(format!("topic create copy-{number} -p 1 -c retention.ms=-1"));
        run(format!("topic load copy-{number} --file {file}"));
        assert_eq!(run(format!("topic consume copy-{number} -e -f %k")), keys, "a dump: {flags}");
    }
}

/// Returns a frame of a dump.
fn frame(tag: i32, payload: &[u8]) -> Vec<u8> {
    let head = [tag.to_be_bytes(), (payload.len() as u32).to_be_bytes()].concat();
    let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xEDB8_8320);
    let add = |crc: u32, byte: &u8| (0..8).fold(crc ^ u32::from(*byte), shift);
    let crc = !head.iter().chain(payload).fold(u32::MAX, add);
    [&head[..], &crc.to_be_bytes()[..], payload].concat()
}

#[test]
fn a_load_refuses_a_small_frame_that_would_take_much_memory() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("dump").display().to_string();
    let verify = |value_bytes: usize, headers: usize| {
        let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
        let mut batch = BatchBuilder::new(options);
        let value = vec![0_u8; value_bytes];
        let headers = vec![Header { key: Bytes::new(), value: None }; headers];
        batch.append(TimestampMs(7), None, Some(value.as_slice()), &headers);
        let batch = batch.build(Offset::ZERO).expect("a batch");
        let start = frame(-1, &1_i32.to_be_bytes());
        let end = frame(-2, &1_u64.to_be_bytes());
        let dump = [b"SAPDUMP1".to_vec(), start, frame(0, batch.bytes()), end].concat();
        fs::write(&file, dump).expect("a dump");
        CmdOutput::by_sapwood(&["topic", "load", "t", "--dry-run", "--file", &file])
            .expect("sapwood runs")
    };
    assert_eq!(verify(1 << 20, 1000).code, Some(0));
    for output in [verify(129 << 20, 0), verify(0, 1 << 20)] {
        assert!(output.err.contains("at byte 24, after 0 records"), "{output:?}");
    }
}
