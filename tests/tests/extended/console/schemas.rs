//! The pages of the schema registry, and the decoding of records with its schemas.

use std::io::{BufRead, BufReader};

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::TopicName;
use sapwood_tests::fixtures::log_viewer::{self, numbers, streamed};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::TestClient;
use schemas::{Registry, frame};
use serde_json::{Value, json};

use super::authorization::Secured;
use super::console_client::{ConsoleClient, LIMIT, between, text};

const PROTOBUF: &str =
    "syntax = \"proto3\"; message Event { string level = 1; string message = 2; }";

/// Starts a broker with the registry, and the topic `t`.
async fn start() -> (Sapwood, TestClient, TopicName, ConsoleClient) {
    let console_client = ConsoleClient::of_free_port();
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &console_client.address.to_string());
        properties.set("schema.registry.enable", "true");
    });
    let broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("t").partitions(1)).await.expect("a topic");
    (broker, client, topic, console_client)
}

/// Registers a schema, and returns its id.
async fn register(client: &TestClient, subject: &str, body: Value) -> i32 {
    let target = format!("/subjects/{}/versions", schemas::escape(subject));
    let reply = Registry::of_cluster(client.cluster()).call("POST", &target, Some(&body)).await;
    reply.expect("the schema is registered")["id"].as_i64().expect("an id") as i32
}

/// Returns the request for an Avro record with these optional strings.
fn avro(names: &[&str]) -> Value {
    let field = |name| json!({"name": name, "type": "string", "default": ""});
    let fields: Vec<Value> = names.iter().map(field).collect();
    json!({"schema": json!({"type": "record", "name": "Event", "fields": fields}).to_string()})
}

/// Encodes an Avro record of short strings, with Confluent's framing.
fn avro_value(id: i32, texts: &[&str]) -> Vec<u8> {
    let encode = |text: &&str| [&[2 * text.len() as u8][..], text.as_bytes()].concat();
    frame(id, &texts.iter().flat_map(encode).collect::<Vec<u8>>())
}

/// Encodes the first message of [`PROTOBUF`], with Confluent's framing.
fn protobuf_value(id: i32, level: &str, message: &str) -> Vec<u8> {
    let field = |tag: u8, text: &str| [&[tag, text.len() as u8][..], text.as_bytes()].concat();
    frame(id, &[vec![0], field(0x0a, level), field(0x12, message)].concat())
}

#[tokio::test]
async fn every_format_is_decoded_for_the_viewer_and_its_filters_but_not_for_downloads() {
    let (_broker, client, topic, console_client) = start().await;
    let avro = register(&client, "t-value", avro(&["level", "message"])).await;
    let json = register(&client, "j", json!({"schemaType": "JSON", "schema": "{}"})).await;
    let proto = register(&client, "p", json!({"schemaType": "PROTOBUF", "schema": PROTOBUF})).await;
    let values = [
        avro_value(avro, &["error", "n=0;"]),
        frame(json, br#"{"level":"error","message":"n=1;"}"#),
        br#"{"level":"error","message":"n=2;"}"#.to_vec(),
        protobuf_value(proto, "error", "n=3;"),
        avro_value(avro, &["info", "n=4;"]),
    ];
    let record = |value| Record::new(topic.clone(), value).key(avro_value(avro, &["a", "key"]));
    client.write(values.map(record)).await.expect("records");

    console_client
        .sees("/topics/t/records/0/0", &format!("Avro, schema id {avro} {{ \"level\" : \"error\""));
    console_client.sees("/topics/t/records/0/0", r#"Key {"level":"a","message":"key"}"#);
    console_client.sees("/topics/t/records/0/1", &format!("JSON Schema, schema id {json}"));
    console_client.sees("/topics/t/records/0/3", &format!("Protobuf, schema id {proto}"));
    console_client.sees("/topics/t/records/0/0?format=hex", "Value hex 0000 00 00 00 00");

    console_client.sees("/topics/t/records", "message level Key");
    console_client.sees("/topics/t/values?top=level", "error 4 − info 1");
    let page = console_client.complete("/topics/t/records?where=level%3Derror");
    assert_eq!(numbers(&page), [3, 2, 1, 0]);
    assert_eq!(page.matches("<tr data-level=\"error\"").count(), 4);
    assert_eq!(streamed(&console_client, "where=level%3Derror&order=oldest").1, [0, 1, 2, 3]);

    let file = console_client.complete("/topics/t/download?where=level%3Dinfo");
    assert!(file.lines().count() == 1 && !file.contains("level"), "{file}");

    client.write([frame(avro, &[0xff]), frame(9999, b"unknown")].map(record)).await.expect("more");
    console_client.sees("/topics/t/records/0/5", "not decoded: ");
    console_client.sees("/topics/t/records/0/6", "Value binary 0x000000270f");
    console_client.sees("/topics/t/records?where=level%3Derror", "searched without decoding");
    assert_eq!(streamed(&console_client, "key=message").0["matches"], 7);
}

#[tokio::test]
async fn a_search_compares_each_of_many_framed_records_once() {
    let (_broker, client, topic, console_client) = start().await;
    let id = register(&client, "t-value", avro(&["level", "message"])).await;
    let record = |n: i32| {
        let level = if n % 5000 == 0 { "error" } else { "info" };
        Record::new(topic.clone(), avro_value(id, &[level, &format!("n={n};")]))
    };
    client.write((0..30_000).map(record)).await.expect("records");
    for order in ["newest", "oldest"] {
        let (last, mut found) =
            streamed(&console_client, &format!("where=level%3Derror&order={order}"));
        found.sort_unstable();
        assert_eq!(found, [0, 5000, 10_000, 15_000, 20_000, 25_000]);
        assert_eq!(last["scanned"], 30_000);
    }
}

#[tokio::test]
async fn a_live_view_decodes_a_schema_that_is_newer_than_the_view() {
    let (_broker, client, topic, console_client) = start().await;
    let path = "/topics/t/tail?shown=0:0&where=level%3Derror";
    let open = || Some(console_client.open(path)).filter(|(_, it)| it.contains("200"));
    let (view, _) = wait::until("a live view", LIMIT, open).expect("a live view");
    view.set_read_timeout(Some(LIMIT)).expect("a timeout");
    let id = register(&client, "t-value", avro(&["level"])).await;
    client.write([Record::new(topic, avro_value(id, &["error"]))]).await.expect("a record");
    let mut lines = BufReader::new(view).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains(r#"data-level=\"error\""#)));
}

#[tokio::test]
async fn a_subjects_page_shows_its_versions_references_and_any_difference() {
    let (_broker, client, _, console_client) = start().await;
    let mut ids = Vec::new();
    for names in [&["first"][..], &["first", "second"], &["third", "second"]] {
        ids.push(register(&client, "t-value", avro(names)).await);
    }
    let references = json!([{"name": "Event", "subject": "t-value", "version": 2}]);
    let list = json!({"schema": r#"{"type":"array","items":"Event"}"#, "references": references});
    register(&client, "<a/b>", list).await;

    let page =
        console_client.sees("/schemas/t-value", "Format Avro Compatibility BACKWARD Versions 3");
    assert!(page.contains("Changes from version 2 to 3"), "{page}");
    assert!(page.contains(&format!("Version 1 {} From 1 to 3", ids[0])), "{page}");
    let changes = |query: &str, tag: &str| {
        let page = console_client.complete(&format!("/schemas/t-value?{query}"));
        text(&between(&page, &format!("<{tag}>"), &format!("</{tag}>")).concat())
    };
    assert_eq!(changes("", "del"), r#"- Removed: "name": "first","#);
    assert_eq!(changes("", "ins"), r#"+ Added: "name": "third","#);
    assert!(changes("version=3&against=1", "ins").contains("second"));
    for missing in ["/schemas/none", "/schemas/t-value?version=9", "/schemas/t-value?against=9"] {
        assert_eq!(console_client.get(missing).status, 404, "{missing}");
    }

    let list = console_client.complete("/schemas?q=a/b");
    assert!(
        list.contains("href=\"/schemas/%3Ca%2Fb%3E\">&lt;a/b&gt;") && !list.contains("t-value")
    );
    let referrer = console_client.complete("/schemas/%3Ca%2Fb%3E");
    assert!(referrer.contains("href=\"/schemas/t-value?version=2\""), "{referrer}");
    console_client.sees("/schemas", "t-value Values of t");
    console_client.sees("/topics/t", "Schemas Values t-value");
}

#[tokio::test]
async fn without_a_registry_the_page_says_how_to_enable_it() {
    let (_broker, _client, _, console_client) = log_viewer::start(1).await;
    console_client.sees("/schemas", "schema.registry.enable=true");
    assert!(!console_client.complete("/topics/t").contains("<h2>Schemas"));
}

#[tokio::test]
async fn a_user_sees_and_decodes_only_the_schemas_that_the_acls_allow() {
    let secured = Secured::start_with(|properties| {
        properties.set("schema.registry.enable", "true");
    });
    let client = TestClient::to(secured.broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    let open = register(&client, "logs-value", avro(&["plain"])).await;
    let secret = register(&client, "secret-value", avro(&["salary"])).await;
    let records = [open, secret].map(|id| Record::new(topic.clone(), avro_value(id, &["x"])));
    client.write(records).await.expect("records");
    secured.run("acl create --allow ada --operation read --topic logs");
    let root = secured.console.logged_in("broker:theirs");
    let ada = secured.console.logged_in("ada:hers");

    // The schemas that one user has looked up must not serve the next one.
    root.sees("/topics/logs/records", "\"salary\" : \"x\"");
    assert!(!ada.sees("/topics/logs/records", "\"plain\" : \"x\"").contains("salary"));
    ada.sees("/topics/logs/records?where=salary%3Dx", "0 shown of 2 scanned");
    let list = ada.sees("/schemas", "logs-value");
    assert!(!list.contains("secret") && !list.contains("Brokers"), "{list}");
    ada.sees("/schemas/logs-value", "\"plain\"");
    for subject in ["secret-value", "missing-value"] {
        assert_eq!(ada.get(&format!("/schemas/{subject}")).status, 403, "{subject}");
    }
}
