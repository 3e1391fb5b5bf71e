//! The console, in a real browser and with curl.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use client::admin::NewTopic;
use client::producer::{Producer, Record};
use protocol::ids::TimestampMs;
use sapwood_tests::peers::browser_script;
use sapwood_tests::process::{CmdOutput, Sapwood, free_port, target_dir, wait};
use sapwood_tests::test_client::TestClient;

/// A record value with HTML markup, which the page must escape.
const LIVE: &str = "<b>seen as it comes</b>";

struct Fixture {
    broker: Sapwood,
    http: String,
    /// A producer with an open transaction.
    _open_transaction: Producer,
}

/// Starts a broker with two topics, one of which a group has read in part.
async fn broker() -> Fixture {
    let http = format!("127.0.0.1:{}", free_port());
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http);
    })
    .expect("a broker");
    let client = TestClient::to(broker.address());
    let logs =
        client.create(NewTopic::new("logs").partitions(4).config("retention.ms", "86400000"));
    let logs = logs.await.expect("a topic");
    client
        .create(NewTopic::new("a.topic_with-every.kind_of-letter").partitions(1))
        .await
        .expect("another");
    let line = |number: usize| {
        let value = format!(
            "10.0.0.{number} - - \"GET /<script>alert({number})</script> HTTP/1.1\" 200 größer"
        );
        Record::new(logs.clone(), value).key(format!("client-{}", number % 5))
    };
    client.write((0..100).map(line)).await.expect("records are written");
    client
        .write([Record::new(logs.clone(), vec![0, 159, 146, 150]).key("bytes")])
        .await
        .expect("bytes");
    let address = broker.address().to_string();
    let read = ["topic", "consume", "logs", "-g", "readers", "-n", "40", "-b", &address];
    assert!(
        CmdOutput::by_sapwood(&read).expect("sapwood runs").code == Some(0),
        "a group must read"
    );
    let open_transaction = client.leave_open("undecided", Record::new(logs, "a coin"));
    let open_transaction = open_transaction.await.expect("a transaction");
    Fixture { broker, http, _open_transaction: open_transaction }
}

#[tokio::test]
#[ignore = "slow: opens every page four times"]
async fn every_page_works_in_light_and_dark_mode_on_desktop_and_phone() {
    let fixture = broker().await;
    add_log_events(&TestClient::to(fixture.broker.address())).await;
    let screenshots = target_dir().join("console");
    std::fs::create_dir_all(&screenshots).expect("a directory for pictures");
    let mut browser = start_browser(&fixture.http, &screenshots);
    let output = browser.stdout.take().expect("the browser's output");
    let client = TestClient::to(fixture.broker.address());
    let mut lines = BufReader::new(output).lines();
    let mut seen = false;
    while let Some(Ok(line)) = lines.next() {
        match line.as_str() {
            "FOLLOWING" => {
                let logs = protocol::ids::TopicName::new("logs").expect("a topic name");
                client.write([Record::new(logs, LIVE)]).await.expect("one more record");
            }
            "SEEN" => seen = true,
            other => println!("{other}"),
        }
    }
    assert!(browser.wait().expect("node exits").success() && seen, "see the output of the browser");
}

#[tokio::test]
async fn the_viewer_streams_cancels_zooms_and_filters_and_shows_twenty_events_on_a_laptop() {
    let fixture = broker().await;
    let client = TestClient::to(fixture.broker.address());
    add_log_events(&client).await;
    let large = client.create(NewTopic::new("large").partitions(1)).await.expect("a topic");
    let filler = (0..1000).map(|_| Record::new(large.clone(), "hay ".repeat(25_000)));
    let needle = Record::new(large.clone(), "a needle");
    client.write([needle].into_iter().chain(filler)).await.expect("records are written");
    let screenshots = target_dir().join("console");
    std::fs::create_dir_all(&screenshots).expect("a directory for pictures");
    let mut node = browser_script("console_viewer.js").expect("a browser");
    node.arg(format!("http://{}", fixture.http)).arg(screenshots);
    assert!(node.status().expect("node runs").success(), "see the output of the browser");
}

/// Writes events as Logstash does with the Elastic Common Schema, and deletes a topic.
async fn add_log_events(client: &TestClient) {
    let topic = client.create(NewTopic::new("events")).await.expect("a topic");
    let first_ms = wait::wall_ms() - 60_000;
    let event = |number: i64| {
        let (level, status, message) = match number % 10 {
            0 => (
                "error",
                504,
                "upstream timed out (110: Connection timed out) while reading the response header from upstream",
            ),
            _ => ("info", 200, "GET /api/orders?page=2 HTTP/1.1"),
        };
        let event = serde_json::json!({
            "@timestamp": "2026-01-31T14:30:00.123Z", "@version": "1", "agent": {"type": "filebeat", "version": "9.1.0"},
            "host": {"name": format!("web-{}", number % 7)}, "http": {"response": {"status_code": status}},
            "log": {"level": level, "file": {"path": "/var/log/nginx/error.log"}}, "message": message, "service": {"name": "shop"},
        });
        Record::new(topic.clone(), event.to_string())
            .timestamp(TimestampMs(first_ms + 200 * number))
    };
    client.write((0..300).map(event)).await.expect("events are written");
    let deleted = client.create(NewTopic::new("mistake")).await.expect("a topic");
    client.admin().delete_topics(&[deleted]).await.expect("it is deleted");
}

fn start_browser(http: &str, screenshots: &Path) -> std::process::Child {
    let mut node = browser_script("console_browser.js").expect("a browser");
    node.args([&format!("http://{http}"), "logs", "readers"]).arg(screenshots);
    node.stdout(Stdio::piped()).spawn().expect("node runs")
}

#[tokio::test]
async fn a_foreign_host_name_that_resolves_to_the_loopback_address_is_rejected() {
    let fixture = broker().await;
    let get = |host: &str, path: &str| {
        let url = format!("http://{}{path}", fixture.http);
        let host = format!("Host: {host}");
        CmdOutput::by(Command::new("curl").args(["-s", "-i", "-H", host.trim_end(), &url]))
            .expect("curl runs")
            .out
    };
    assert!(get("localhost", "/topics/logs").starts_with("HTTP/1.1 200"));
    let refused = get("rebound.example", "/topics/logs");
    assert!(refused.starts_with("HTTP/1.1 421") && !refused.contains("GET /"), "{refused}");
    for path in ["/metrics", "/healthz", "/readyz", "/startupz", "/style.css", "/unknown"] {
        assert!(get("rebound.example:9644", path).starts_with("HTTP/1.1 421"), "{path}");
    }
    // For an empty value, curl sends no header.
    for host in ["localhost:9644", "[::1]:9644", "127.0.0.1", ""] {
        assert!(get(host, "/metrics").starts_with("HTTP/1.1 200"), "{host}");
    }
    let policy =
        "content-security-policy: default-src 'none'; style-src 'self'; script-src 'self';";
    assert!(get("localhost", "/").contains(policy));
}
