//! Searching, decoding and sending records.

use client::admin::NewTopic;
use client::producer::{ProducerOptions, Record};
use protocol::batch::Compression;
use protocol::ids::{PartitionIndex, TimestampMs};
use sapwood_tests::fixtures::log_viewer::{numbers, start};

use super::console_client::{ConsoleClient, assert_fails, between, escape, text};

/// Follows a search through all its pages. Returns the numbers in the values, and the number of
/// pages that were truncated.
pub(super) fn search(console_client: &ConsoleClient, query: &str) -> (Vec<i32>, usize) {
    let mut found = Vec::new();
    let mut truncated = 0;
    let mut next = Some(format!("/topics/t/records?{query}"));
    while let Some(path) = next {
        let page = console_client.complete(&path);
        found.extend(numbers(&page));
        truncated += usize::from(page.contains("The search stopped"));
        next =
            between(&page, "rel=\"next\" href=\"", "\"").pop().map(|to| to.replace("&amp;", "&"));
    }
    (found, truncated)
}

#[tokio::test]
async fn a_search_pages_through_every_committed_match_once() {
    let (_broker, client, topic, console_client) = start(3).await;
    let record = |n: i32| {
        let record = Record::new(topic.clone(), format!("n={n};")).key(format!("k{}", n % 10));
        record.partition(PartitionIndex(n % 3)).timestamp(TimestampMs(i64::from(n) * 1000))
    };
    client.write((0..50).map(record)).await.expect("records are written");
    let aborted = client.leave_open("aborted", record(999)).await.expect("a transaction");
    aborted.abort_transaction().await.expect("it is aborted");
    client.write((50..100).map(record)).await.expect("records are written");
    let _open = client.leave_open("open", record(998)).await.expect("a transaction");
    console_client.sees("/topics/t/records?partition=0", "n=99;");

    let found = |query| search(&console_client, query).0;
    assert_eq!(found("limit=17"), Vec::from_iter((0..100).rev()));
    assert_eq!(found("limit=17&order=oldest"), Vec::from_iter(0..100));
    assert_eq!(found("limit=2&key=k7"), [97, 87, 77, 67, 57, 47, 37, 27, 17, 7]);
    assert_eq!(found("key=k7&value=n%3D7&order=oldest"), [7, 77]);
    assert_eq!(found("partition=1&offset=2"), [7, 4, 1]);
    assert_eq!(found("partition=1&offset=31&order=oldest"), [94, 97]);
    assert_eq!(found("to=1970-01-01T00:00:04"), [3, 2, 1, 0]);
    assert_eq!(found("from=1970-01-01T00:01:37&order=oldest"), [97, 98, 99]);
    console_client.sees("/topics/t/records?partition=3", "The partitions of t are 0 to 2.");
    console_client.sees("/topics/t/records?offset=x", "needs a whole number");
}

#[tokio::test]
async fn a_sent_record_can_be_shown_in_every_format() {
    let (_broker, _client, _topic, console_client) = start(1).await;
    let send = |format, value| {
        let fields = [("key", "k"), ("format", format), ("value", value), ("headers", "a=b")];
        console_client.submit("/topics/t/send", &fields)
    };
    assert_eq!(
        send("json", "{\"id\":1}"),
        Ok("Wrote the record to partition 0 at offset 0.".into())
    );
    send("hex", "00 00000007 06616461").expect("an Avro datum with Confluent's framing");
    send("null", "").expect("a tombstone");
    assert_fails(send("json", "{"), "The value is not JSON");
    assert_fails(send("hex", "0"), "pairs of hexadecimal digits");

    console_client.sees("/topics/t/records", "k null a: b 0 2");
    console_client.sees("/topics/t/records/0/0", "Value JSON { \"id\" : 1 } Headers a b");
    console_client
        .sees("/topics/t/records/0/0?format=hex", "0000 7b 22 69 64 22 3a 31 7d {\"id\":1}");
    let schema = r#"{"type":"record","name":"User","fields":[{"name":"name","type":"string"}]}"#;
    let page = console_client
        .sees(&format!("/topics/t/records?schema={}", escape(schema)), "\"name\" : \"ada\"");
    assert!(page.contains("not Avro: "), "{page}");
    console_client.sees("/topics/t/records?schema=7", "The writer schema is not valid: ");
    assert_eq!(console_client.get("/topics/t/records/0/3").status, 404);
}

#[tokio::test]
async fn hostile_records_are_escaped_and_truncated() {
    let (_broker, client, topic, console_client) = start(1).await;
    let record = |value: String| Record::new(topic.clone(), value);
    let flood = (0..20_000).fold(record("flood".into()), |all, n| all.header(format!("h{n}"), "v"));
    let markup = record(r#"{"<i>\"":"\\","a":"<script>"}"#.into());
    let long = record(format!("[\"{}\"]", "ä".repeat(100_000))).header("h", "x".repeat(100_000));
    let deep = record("[".repeat(100_000) + &"]".repeat(100_000));
    client.write([flood, markup, long.key("k".repeat(100_000)), deep]).await.expect("records");

    let list = console_client.complete("/topics/t/records");
    assert!(list.len() < 20_000 && list.contains("ää…</span>"), "{list}");
    assert!(list.contains("h99: v") && !list.contains("h100: v"), "{list}");
    let spans = |class| between(&list, &format!("<span class=\"{class}\">"), "</span>");
    assert_eq!(spans("member"), [r"&quot;&lt;i&gt;\&quot;&quot;", "&quot;a&quot;"]);
    assert_eq!(spans("string")[1..], [r"&quot;\\&quot;", "&quot;&lt;script&gt;&quot;"]);
    assert!(console_client.complete("/topics/t/records/0/3").len() < 1_100_000);

    // This container file has a schema, and 1,001 empty blocks.
    let schema = b"Obj\x01\x02\x16avro.schema\x0c\"null\"\0";
    let sync = [7; 16];
    let blocks = [&[0, 0][..], &sync].concat().repeat(1001);
    let file = Record::new(topic.clone(), [&schema[..], &sync, &blocks].concat());
    client.write([file]).await.expect("a record");
    console_client
        .sees("/topics/t/records", "not Avro: the container file has more than 1000 blocks");
}

#[tokio::test]
#[ignore = "slow: writes and scans more than the budget of a search"]
async fn a_search_says_when_it_stops_and_skips_only_oversized_batches() {
    let (_broker, client, topic, console_client) = start(1).await;
    let record = |n: i32, bytes| Record::new(topic.clone(), format!("n={n};{}", " ".repeat(bytes)));
    client.write((0..100).map(|n| record(n, 900_000))).await.expect("records are written");
    for order in ["newest", "oldest"] {
        let (numbers, truncated) = search(&console_client, &format!("value=0%3B&order={order}"));
        assert_eq!((numbers.len(), truncated > 0), (10, true), "{order}: {numbers:?}");
    }

    let options = ProducerOptions {
        compression: Compression::Zstd,
        request_bytes: 32 << 20,
        ..ProducerOptions::default()
    };
    let producer = client.producer(options).expect("a producer");
    for (n, bytes) in [(100, 17 << 20), (101, 0)] {
        producer.write(record(n, bytes)).await.expect("the record is written");
    }
    let page = console_client.sees("/topics/t/records?limit=2", "n=99;");
    assert!(page.contains("n=101;") && page.contains("The batch is left out."), "{}", text(&page));
}

#[tokio::test]
async fn log_events_get_columns_and_can_be_filtered_and_downloaded() {
    let (_broker, client, topic, console_client) = start(2).await;
    let event = |n: i32| {
        let (level, status) = if n % 10 == 0 { ("error", 500 + n) } else { ("info", 200) };
        let json = format!(
            r#"{{"host":{{"name":"web-{}"}},"log.level":"{level}","status":{status},"tags":["a","t{n}"],"message":"n={n}; done \"M\u00fcller {n}\""}}"#,
            n % 3
        );
        let header =
            client::producer::Header { key: "trace".into(), value: Some(format!("id-{n}").into()) };
        Record {
            headers: vec![header],
            ..Record::new(topic.clone(), json)
                .partition(PartitionIndex(n % 2))
                .timestamp(TimestampMs(n.into()))
        }
    };
    client.write((0..5_000).map(event)).await.expect("records are written");
    let headings = between(
        &console_client.complete("/topics/t/records"),
        "\"column\" scope=\"col\">",
        "</th>",
    );
    assert_eq!(headings, ["message", "log.level", "host.name"]);

    let found = |field: &str, text: &str| {
        search(&console_client, &format!("order=oldest&{field}={}", escape(text))).0
    };
    assert_eq!(found("where", "log.level=error status<540 host.name!=web-1"), [0, 20, 30]);
    assert_eq!(found("where", "tags=t7 message~\"; DONE\""), [7]);
    assert_eq!(found("where", "header:trace=id-42"), [42]);
    assert_eq!(
        found("value", "\"status\": 510, \"tags\": [ \"a\""),
        [10],
        "the text as it is displayed"
    );
    assert_eq!(found("value", "\"Müller 12\""), [12], "the text without its escapes");
    console_client.sees("/topics/t/records?where=oops%3D", "is not a filter");

    let file = console_client.get("/topics/t/download?where=status%3D200").body;
    assert_eq!(file.matches("\"topic\":\"t\"").count(), 4_500);
}

#[tokio::test]
async fn long_lists_have_pages_and_a_deleted_topic_can_be_undeleted() {
    let (broker, client, _, console_client) = start(1).await;
    let run = |words: &str| {
        sapwood_tests::process::run_sapwood(&broker.address().to_string(), words).expect(words)
    };
    let topics: Vec<_> = (0..250).map(|number| NewTopic::new(format!("a-{number:03}"))).collect();
    client.admin().create_topics(&topics, false).await.expect("topics");
    console_client.sees("/topics?page=3", "201 to 251 of 251");
    console_client
        .submit("/topics/t/settings", &[("key", "retention.ms"), ("value", "3 d")])
        .expect("units are accepted");
    run("topic delete t -y");
    let id = between(&console_client.complete("/deleted-topics"), "name=\"id\" value=\"", "\"")
        .remove(0);
    console_client
        .submit("/deleted-topics", &[("id", &id), ("name", "back")])
        .expect("it is undeleted");
    console_client.sees("/events", "Topic back was undeleted");
    assert!(run("topic config list back").contains("259200000"));
}
