//! Everything that a console user keeps alive is charged to its memory pool, and released
//! afterwards.

use client::admin::NewTopic;
use client::producer::{ProducerOptions, Record};
use protocol::batch::Compression;
use sapwood_tests::fixtures::log_viewer::start;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::TestClient;

use super::console_client::{ConsoleClient, LIMIT};

/// Waits until the console's reservations, which include the request for them, are above or below a
/// megabyte.
fn await_memory_usage(console_client: &ConsoleClient, are_large: bool) {
    let is_met = || {
        let samples = Samples::parse(&console_client.get("/metrics").body).expect("the metrics");
        let held = samples.get("sapwood_memory_pool_bytes{category=\"console\"}")?;
        ((held > 1e6) == are_large).then_some(())
    };
    wait::until("the reservations", LIMIT, is_met).expect("they follow the user");
}

#[tokio::test]
async fn a_download_that_is_never_read_is_charged_until_its_connection_closes() {
    let (_broker, client, topic, console_client) = start(1).await;
    let records = (0..200).map(|_| Record::new(topic.clone(), "x".repeat(100_000)));
    client.write(records).await.expect("records");
    let open =
        || Some(console_client.open("/topics/t/download")).filter(|(_, it)| it.contains("200"));
    let unread = wait::until("a download to begin", LIMIT, open).expect("a download");
    await_memory_usage(&console_client, true);
    drop(unread);
    await_memory_usage(&console_client, false);
}

#[tokio::test]
async fn the_result_of_a_form_is_charged_until_it_is_shown_and_no_other_displaces_it() {
    let (_broker, _client, _, console_client) = start(1).await;
    let token = console_client.token();
    let fail = |padding: &str| {
        let answer = console_client.post("/topics/t/delete", &token, &[("padding", padding)]);
        answer.header("location").expect("a redirect").to_owned()
    };
    let padding = "x".repeat(300_000);
    let large = [(); 3].map(|()| fail(&padding));
    for _ in 0..32 {
        fail("");
    }
    await_memory_usage(&console_client, true);
    for result in large {
        assert!(console_client.get(&result).body.contains("was deleted: type"), "{result}");
    }
    await_memory_usage(&console_client, false);
}

/// Starts a broker with this budget, and writes a record of 6 MB in a tiny batch.
async fn start_with_large_record(budget: usize) -> (Sapwood, ConsoleClient) {
    let console_client = ConsoleClient::of_free_port();
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &console_client.address.to_string());
        properties.set("client.memory.max.bytes", &budget.to_string());
    });
    let broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("t").partitions(1)).await.expect("a topic");
    let options = ProducerOptions {
        compression: Compression::Zstd,
        request_bytes: 32 << 20,
        ..ProducerOptions::default()
    };
    let producer = client.producer(options).expect("a producer");
    producer.write(Record::new(topic, "x".repeat(6_000_000))).await.expect("a record");
    (broker, console_client)
}

/// Streams were admitted while they were small, and then grew without a limit. A record that could
/// not be read was "not found".
#[tokio::test]
async fn a_record_beyond_the_tenants_share_is_refused_and_never_called_missing() {
    let (_broker, console_client) = start_with_large_record(16 << 20).await;
    let is_refused = || {
        let status = console_client.get("/topics/t/records/0/0").status;
        assert!(matches!(status, 429 | 503), "{status}");
        (status == 429).then_some(())
    };
    wait::until("a refusal", LIMIT, is_refused).expect("the record does not fit");
    console_client.sees("/topics/t/records", "client.memory.max.bytes");
    console_client.sees("/topics/t/search", "client.memory.max.bytes");
}

#[tokio::test]
async fn a_record_that_needs_the_large_workspace_can_be_downloaded() {
    let (_broker, console_client) = start_with_large_record(128 << 20).await;
    let file = console_client.complete("/topics/t/download");
    let line: serde_json::Value = serde_json::from_str(&file).expect("one line of JSON");
    assert_eq!(line["value"].as_str().map(str::len), Some(6_000_000));
}
