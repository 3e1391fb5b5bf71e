//! `consume -J | produce -J` and `dump | load` keep every byte, whatever the registry can decode.

use std::fs;
use std::process::Command;

use bytes::Bytes;
use client::admin::NewTopic;
use client::producer::{Header, Record};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use protocol::ids::{TimestampMs, TopicName};
use sapwood_tests::process::{CmdOutput, binary, wait};
use sapwood_tests::test_client::TestClient;

use super::{run, start};

/// The schemas with the ids 1 to 3: a file name and its text.
const SCHEMAS: [(&str, &str); 3] = [
    ("a.avsc", r#"{"type":"record","name":"A","fields":[{"name":"text","type":"string"}]}"#),
    ("b.proto", r#"syntax = "proto3"; message B { string text = 1; }"#),
    ("c.json", r#"{"type":"object"}"#),
];

/// Returns keys and values: any bytes, text, longs, and valid or invalid data of each schema.
fn data() -> impl Strategy<Value = Option<Bytes>> {
    let framed = |id: u8, payload: &[u8]| [&[0, 0, 0, 0, id], payload].concat();
    let text = "(?s).{0,12}";
    let avro = text.prop_map(move |it| framed(1, &[&[2 * it.len() as u8], it.as_bytes()].concat()));
    let protobuf =
        text.prop_map(move |it| framed(2, &[&[0, 10, it.len() as u8], it.as_bytes()].concat()));
    let json = (text, "[ \n\r\t]{0,2}").prop_map(move |(it, space)| {
        let object = format!("{{\"text\":{space}{},\"n\":1.10}}", serde_json::Value::from(it));
        framed(3, object.as_bytes())
    });
    let invalid = (0..5_u8, vec(any::<u8>(), 0..8)).prop_map(move |(id, it)| framed(id, &it));
    let long = (0..1_i64 << 26).prop_map(|it| it.to_be_bytes().to_vec());
    let plain = text.prop_map(String::into_bytes);
    let all = prop_oneof![avro, protobuf, json, invalid, long, plain, vec(any::<u8>(), 0..40)];
    option::weighted(0.9, all.prop_map(Bytes::from))
}

fn records(topic: TopicName) -> impl Strategy<Value = Vec<Record>> {
    let header = ("(?s).{0,5}", data()).prop_map(|(key, value)| Header { key: key.into(), value });
    let now = wait::wall_ms();
    let parts = (data(), data(), vec(header, 0..3), now - 1_000_000..now);
    let record = parts.prop_map(move |(key, value, headers, timestamp)| Record {
        key,
        value,
        headers,
        ..Record::tombstone(topic.clone()).timestamp(TimestampMs(timestamp))
    });
    vec(record, 1_000)
}

#[tokio::test]
async fn both_ways_to_copy_a_topic_keep_every_byte() {
    let (broker, _) = start();
    for (subject, (name, text)) in ["original-value", "original-key", "other"].iter().zip(SCHEMAS) {
        let file = broker.properties().dir().join(name);
        fs::write(&file, text).expect("a file");
        let format = if name.ends_with(".json") { " --type json" } else { "" };
        run(&broker, &format!("schema register {subject} {}{format}", file.display()));
    }
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("original").partitions(1)).await.expect("a topic");
    // One broker serves all cases, which are the records. A failure prints the first that differs.
    let cases = records(topic).new_tree(&mut TestRunner::default()).expect("records").current();
    client.write(cases.clone()).await.expect("they are written");
    let decoded = run(&broker, "topic consume original -e -J").matches("value_decoded").count();
    assert!(decoded > 200, "only {decoded} values are decoded");

    run(&broker, "topic create printed -p 1");
    for (copy, reader, writer) in [
        ("printed", "consume original -e -J", "produce printed -J"),
        ("dumped", "dump original", "load dumped"),
    ] {
        let pipe = format!(r#""$0" topic {reader} -b "$1" | "$0" topic {writer} -b "$1""#);
        let mut shell = Command::new("sh");
        shell.args(["-c", &pipe]).arg(binary().expect("the binary"));
        let output = CmdOutput::by(shell.arg(broker.address().to_string())).expect("it runs");
        assert_eq!(output.code, Some(0), "{}", output.err);
        let read = client.read_all(&TopicName::new(copy).expect("a name"), 1).await;
        let copies = Vec::from_iter(read.expect("the copy").into_values().flatten());
        assert_eq!(copies.len(), cases.len(), "{copy}");
        for (got, sent) in copies.iter().zip(&cases) {
            assert_eq!(
                (&got.key, &got.value, &got.headers, Some(got.timestamp)),
                (&sent.key, &sent.value, &sent.headers, sent.timestamp),
                "{copy}"
            );
        }
    }
}
