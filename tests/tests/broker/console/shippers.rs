//! The log viewer with the events of shippers: their columns, levels and stack traces, the top
//! values of their fields, and searches of several topics.

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::fixtures::log_viewer::{start, streamed};
use serde_json::{Value, json};

use super::console_client::{ConsoleClient, between, escape, text};
use super::records::search;

const TRACE: &str = "java.io.IOException: Broken pipe\n\tat shop.Cart.pay(Cart.java:42)";

/// Returns the last list of a stream of top values, as HTML.
fn top_values(console_client: &ConsoleClient, query: &str) -> String {
    let lines = console_client.complete(&format!("/topics/t/values?{query}"));
    let last: Value = serde_json::from_str(lines.lines().last().expect("a line")).expect("JSON");
    assert_eq!(last["done"], true, "{last}");
    last["values"].as_str().expect("a list").to_owned()
}

#[tokio::test]
async fn the_events_of_shippers_get_columns_a_level_and_their_stack_trace_as_lines() {
    let (_broker, client, _, console_client) = start(1).await;
    let line = format!("2026-01-31 14:30:00,123 ERROR [main] Payment failed\n{TRACE}");
    let from_socket = line.replace('\n', "#012").replace('\t', "#011");
    let from_file = line.replace('\n', "\\n");
    let filebeat = json!({
        "agent": {"type": "filebeat"}, "host": {"name": "web-1"},
        "log": {"offset": 7, "file": {"path": "/var/log/shop.log"}}, "message": line,
    });
    let logstash = json!({"event": {"original": line}, "host": {"name": "web-1"}, "message": line});
    let logback = json!({"level": "ERROR", "message": "Payment failed", "stack_trace": TRACE});
    let rsyslog = json!({
        "msg": from_file, "hostname": "web-1", "programname": "shop", "syslogseverity": "5",
    });
    let otlp = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [{
        "severityText": "ERROR", "body": {"stringValue": "Payment failed"},
        "attributes": [{"key": "exception.stacktrace", "value": {"stringValue": TRACE}}],
    }]}]}]});
    for (name, value, columns) in [
        ("filebeat", filebeat.to_string(), "message,host.name"),
        ("logstash", logstash.to_string(), "message,host.name"),
        ("logback", logback.to_string(), "message,level"),
        ("rsyslog", rsyslog.to_string(), "msg,hostname,programname"),
        ("syslog", format!("2026-01-31T14:30:00.123456+00:00 web-1 shop {from_socket}"), "-"),
        ("otlp", otlp.to_string(), "resourceLogs.scopeLogs.logRecords.body.stringValue"),
    ] {
        let topic = client.create(NewTopic::new(name).partitions(1)).await.expect("a topic");
        client.write([Record::new(topic, value)]).await.expect("an event");
        let page = console_client.complete(&format!("/topics/{name}/records"));
        assert_eq!(between(&page, "data-columns=\"", "\""), [columns], "{name}");
        assert_eq!(between(&page, "<tr data-level=\"", "\""), ["error"], "{name}");
        let single = console_client.complete(&format!("/topics/{name}/records/0/0"));
        for page in [page, single] {
            assert_eq!(page.matches(TRACE).count(), 1, "{page}");
            let (above, _) = page.split_once(TRACE).expect("the trace");
            assert!(above.contains("Payment failed") && !above.contains("\"member\""), "{page}");
        }
    }
}

#[tokio::test]
async fn a_long_stack_trace_does_not_crowd_out_the_fields_after_it() {
    let (_broker, client, topic, console_client) = start(1).await;
    let message = format!("{}\nthe last line", TRACE.repeat(100));
    let event = json!({"message": message, "zone": "the last field"});
    client.write([Record::new(topic, event.to_string())]).await.expect("an event");
    let page = console_client.complete("/topics/t/records");
    assert!(page.contains("\nthe last line") && page.contains("the last field"), "{page}");
}

#[tokio::test]
async fn top_values_name_their_sample_and_each_one_can_be_filtered_for() {
    let (_broker, client, topic, console_client) = start(2).await;
    let hosts = ["web-1", "web-1", "web-1", "a \"b\", c*", "a \"b\", c*", "a \"b\", cd"];
    let event = |n: i32| {
        let event = match hosts.get(n as usize % 10) {
            Some(host) => json!({"host": host, "n": n}),
            None => json!({"n": n}),
        };
        let record = Record::new(topic.clone(), event.to_string());
        record.partition(PartitionIndex(n % 2)).timestamp(TimestampMs(n.into()))
    };
    client.write((0..6000).map(event)).await.expect("records");

    assert_eq!(
        text(&top_values(&console_client, "top=host")),
        "In the newest 5,000 matches web-1 1,500 − a \"b\", c* 1,000 − a \"b\", cd 500 − \
         2,000 without this field"
    );
    let numbers = text(&top_values(&console_client, "top=n&where=n%3C30"));
    assert!(numbers.starts_with("In all matches (30) 0 1 −"), "{numbers}");
    assert!(numbers.ends_with("and 20 other values"), "{numbers}");

    let list = top_values(&console_client, "top=host&where=n%3C30");
    let values = between(&list, "name=\"is\" value=\"", "\"");
    assert_eq!(values.len(), 3, "{list}");
    for (value, count) in values.iter().zip([9, 6, 3]) {
        let value = escape(&value.replace("&quot;", "\""));
        let click = format!("/topics/t/records?where=n%3C30&field=host&is={value}");
        let redirect = console_client.get(&click);
        let (_, query) = redirect.header("location").expect("a page").split_once('?').expect("?");
        assert_eq!(streamed(&console_client, query).0["matches"], count, "{query}");
    }
    assert_eq!(console_client.get("/topics/t/values").status, 400);
}

#[tokio::test]
async fn a_search_of_several_topics_merges_them_by_time_and_has_limits() {
    let (_broker, client, first, console_client) = start(2).await;
    let second = client.create(NewTopic::new("u").partitions(3)).await.expect("a topic");
    let record = |n: i32| {
        let (topic, partitions): (&TopicName, i32) =
            if n % 5 < 2 { (&first, 2) } else { (&second, 3) };
        let record = Record::new(topic.clone(), format!("n={n};"));
        record.partition(PartitionIndex(n % partitions)).timestamp(TimestampMs(n.into()))
    };
    client.write((0..40).map(record)).await.expect("records");

    assert_eq!(search(&console_client, "topics=u,t,u&limit=7").0, Vec::from_iter((0..40).rev()));
    assert_eq!(search(&console_client, "topics=u&partition=2").0, [38, 32, 29, 23, 17, 14, 8, 2]);
    assert_eq!(streamed(&console_client, "topics=u").0["matches"], 40);
    let file = console_client.complete("/topics/t/download?topics=u");
    assert_eq!((file.lines().count(), file.matches("\"topic\":\"u\"").count()), (40, 24));
    let page = console_client.complete("/topics/t/records?topics=u&limit=1");
    assert!(page.contains("href=\"/topics/u/records/0/"), "{page}");
    // The position of a page cannot name a topic that the search does not.
    assert!(search(&console_client, "at=1.0:0-9").0.is_empty());

    assert_eq!(console_client.get("/topics/t/search?topics=missing").status, 404);
    console_client.sees("/topics/t/records?topics=a,b,c,d,e,f,g,h,i,j", "at most 10 topics");
}
