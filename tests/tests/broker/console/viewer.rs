//! The log viewer: searches that stream through a topic, their histogram, time ranges, marks, and
//! filters by a click.

use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::fixtures::log_viewer::{start, streamed};
use sapwood_tests::process::{run_sapwood, wait};
use serde_json::Value;

use super::console_client::{LIMIT, between, escape, text};
use super::records::search;

/// Returns a log event of this second since 1970. Every tenth one is an error.
fn event(topic: &TopicName, n: i32, second: i64) -> Record {
    let level = if n % 10 == 0 { "ERROR" } else { "info" };
    let json = format!(r#"{{"log":{{"level":"{level}"}},"message":"n={n}; <b>done</b>"}}"#);
    Record::new(topic.clone(), json).timestamp(TimestampMs(second * 1000))
}

#[tokio::test]
async fn a_stream_counts_every_committed_match_in_a_time_range_even_out_of_order() {
    let (_broker, client, topic, console_client) = start(2).await;
    // The first record has a clock that is far ahead, and the last one is late.
    let second = |n: i32| match n {
        0 => 900,
        599 => 100,
        n => i64::from(n),
    };
    let record = |n: i32| event(&topic, n, second(n)).partition(PartitionIndex(n % 2));
    client.write((0..300).map(record)).await.expect("records");
    let aborted = client.leave_open("aborted", record(110)).await.expect("a transaction");
    aborted.abort_transaction().await.expect("it is aborted");
    client.write((300..600).map(record)).await.expect("records");
    let _open = client.leave_open("open", record(110)).await.expect("a transaction");
    console_client.sees("/topics/t/records?partition=0", "n=598;");

    let (all, newest) = streamed(&console_client, "partition=0&limit=3");
    assert_eq!((&all["matches"], &all["progress"]), (&300.into(), &1.0.into()));
    assert_eq!(newest, [598, 596, 594]);
    let next = all["next"].as_str().expect("a next page");
    assert_eq!(streamed(&console_client, &format!("limit=3&at={next}")).1, [592, 590, 588]);

    let range = "from=1970-01-01T00:01:40&to=1970-01-01T00:02:00";
    for order in ["newest", "oldest"] {
        let query = format!("{range}&order={order}&limit=4");
        let (last, _) = streamed(&console_client, &query);
        let chart = last["histogram"].as_str().expect("a chart");
        assert!(text(chart).contains("2 error 19 info"), "{chart}");
        assert!(text(chart).contains("; the tallest has 2 records"), "{chart}");
        assert!(chart.contains("data-from=\"1970-01-01T00:01:40.000Z\""), "{chart}");
        assert!(chart.contains("00:01:40.000</time>: 1 error, 1 info"), "{chart}");
        let mut paged = search(&console_client, &query).0;
        paged.sort_unstable();
        assert_eq!(paged, Vec::from_iter((100..120).chain([599])), "{order}");
    }
    assert_eq!(console_client.get("/topics/t/search?from=yesterday").status, 400);
}

#[tokio::test]
async fn without_a_script_times_are_in_utc_and_say_so() {
    let (_broker, client, topic, console_client) = start(1).await;
    client.write([event(&topic, 1, 50_400)]).await.expect("a record");
    let from = escape("1970-01-01T09:00-05:00");
    let page = console_client.complete(&format!("/topics/t/records?from={from}"));
    for shown in ["Since 1970-01-01 14:00:00 UTC", "Time (UTC)", "1970-01-01 14:00:00.000 n=1;"] {
        assert!(text(&page).contains(shown), "{shown}: {page}");
    }
    assert!(page.contains("name=\"from\" value=\"1970-01-01T14:00:00\""), "{page}");
}

#[tokio::test]
async fn a_stream_reads_a_partition_of_many_fetches_exactly_once_in_both_directions() {
    let (_broker, client, topic, console_client) = start(1).await;
    // The sizes vary so much that the search misjudges its windows.
    let padding = |n: i32| "x".repeat(if n % 1000 < 40 { 50_000 } else { 10 });
    let record = |n: i32| Record::new(topic.clone(), format!("n={n};{}", padding(n)));
    client.write((0..4000).map(record)).await.expect("records");
    for (order, first) in [("newest", 3900), ("oldest", 100)] {
        let query = format!("value=00%3B&limit=7&order={order}");
        let (last, numbers) = streamed(&console_client, &query);
        assert_eq!((&last["scanned"], &last["matches"]), (&4000.into(), &39.into()));
        let paged = search(&console_client, &query).0;
        assert_eq!((paged.len(), paged[0], &paged[..7]), (39, first, &numbers[..]));
    }
}

#[tokio::test]
async fn a_page_a_stream_and_a_download_say_that_an_open_transaction_holds_back_records() {
    let (_broker, client, topic, console_client) = start(1).await;
    let disposition = || {
        let download = console_client.get("/topics/t/download");
        download.header("content-disposition").expect("a file").to_owned()
    };
    client.write([event(&topic, 0, 0)]).await.expect("a record");
    assert!(!console_client.complete("/topics/t/records").contains("open transaction"));
    assert!(disposition().contains("\"t.jsonl\""));

    let _open = client.leave_open("open", event(&topic, 1, 1)).await.expect("a transaction");
    client.write((2..5).map(|n| event(&topic, n, 2))).await.expect("records");
    console_client
        .sees("/topics/t/records", "an open transaction holds back up to 4 later records");
    assert_eq!(streamed(&console_client, "limit=3").0["held_back"], 4);
    assert!(disposition().contains("t-until-open-transaction.jsonl"));
}

#[tokio::test]
async fn a_huge_value_is_not_searched_for_the_usual_columns() {
    let (_broker, client, topic, console_client) = start(1).await;
    let huge = format!(r#"{{"service":"{}","message":"m"}}"#, "x".repeat(100_000));
    client.write([Record::new(topic.clone(), huge), event(&topic, 1, 1)]).await.expect("records");
    let page = console_client.complete("/topics/t/records");
    assert_eq!(between(&page, "data-columns=\"", "\""), ["message,log.level"]);
}

#[tokio::test]
async fn searches_that_a_quota_slows_down_leave_capacity_for_more() {
    let (broker, client, topic, console_client) = start(1).await;
    let records = (0..80).map(|_| Record::new(topic.clone(), "x".repeat(100_000)));
    client.write(records).await.expect("records");
    let quota = "quota set --client sapwood-console --fetch 1kB";
    run_sapwood(&broker.address().to_string(), quota).expect("a quota");
    let admitted = || {
        let open = || {
            Some(console_client.open("/topics/t/search"))
                .filter(|(_, status)| status.contains("200"))
        };
        wait::until("a search to begin", LIMIT, open).expect("a search").0
    };
    // A user once had four searches at most, and all users 16.
    let _running = Vec::from_iter((0..17).map(|_| admitted()));
    assert_eq!(console_client.get("/healthz").status, 200);
}

#[tokio::test]
async fn a_search_and_a_download_wait_for_records_that_a_quota_withholds() {
    let (broker, client, topic, console_client) = start(1).await;
    let record = |n: i32| Record::new(topic.clone(), format!("n={n};{}", "x".repeat(100_000)));
    client.write((0..50).map(record)).await.expect("records");
    run_sapwood(&broker.address().to_string(), "quota set --topic t --fetch 3MB").expect("a quota");
    // The first readers use up the burst that the quota allows.
    for _ in 0..2 {
        assert_eq!(console_client.get("/topics/t/download").body.lines().count(), 50);
        let lines = console_client.get("/topics/t/search?value=absent").body;
        let last: Value =
            serde_json::from_str(lines.lines().last().expect("a line")).expect("JSON");
        assert_eq!((&last["scanned"], &last["notes"]), (&50.into(), &serde_json::json!([])));
    }
}

#[tokio::test]
async fn rows_have_levels_and_marks_and_a_click_changes_the_filter() {
    let (_broker, client, topic, console_client) = start(1).await;
    let lines = ["12:00:01 WARN done", "[debug] done", "an error is done"];
    let lines = lines.map(|line| Record::new(topic.clone(), line));
    client.write([event(&topic, 10, 1)].into_iter().chain(lines)).await.expect("records");

    let page = console_client.complete("/topics/t/records?order=oldest");
    assert_eq!(between(&page, "<tr data-level=\"", "\""), ["error", "warning", "debug"]);
    let page = console_client.complete("/topics/t/records?value=%3Cb%3E&where=log.level~rro");
    assert_eq!(between(&page, "<mark>", "</mark>"), ["&lt;b&gt;", "RRO", "&lt;b&gt;", "RRO"]);
    assert!(!page.contains("<b>done"), "{page}");

    let target = |query: &str| {
        let answer = console_client.get(&format!("/topics/t/records?{query}"));
        answer.header("location").expect("a redirect").replace("/topics/t/records?", "")
    };
    assert_eq!(target("where=a%3D1+b%3D2&field=a&not=1"), "where=b%3D2%20a%21%3D1");
    assert_eq!(target("key=k&from=-1h&to=-1m&since=-15m"), "key=k&from=-15m");
    assert_eq!(target("value=&where=a%3D1&from=&order="), "where=a%3D1");
    assert_eq!(target("value=&where="), "/topics/t/records");
    let exact = target(&format!("field=message&is={}", escape("n=10; <b>done</b>")));
    console_client.sees(&format!("/topics/t/records?{exact}"), "1 shown of 4 scanned");
}

#[tokio::test]
async fn a_filter_and_a_download_see_the_headers_that_a_page_omits() {
    let (_broker, client, topic, console_client) = start(1).await;
    let record = Record::new(topic, "v");
    let record = (0..300).fold(record, |all, n| all.header(format!("h{n}"), "v"));
    client.write([record]).await.expect("a record");
    console_client.sees("/topics/t/records?where=header:h299%3Dv", "h99: v and 200 more");
    let line: Value =
        serde_json::from_str(&console_client.get("/topics/t/download").body).expect("JSON");
    assert_eq!(line["headers"].as_array().map(Vec::len), Some(300));
}

#[tokio::test]
async fn a_tile_and_its_chart_show_the_same_rate() {
    let (broker, _client, _, console_client) = start(1).await;
    let busy = || {
        let write = "bench produce -t t --no-create -n 50 -s 10";
        run_sapwood(&broker.address().to_string(), write).expect("records");
        let page = console_client.get("/brokers/1").body;
        let tile = between(&page, "<dt>Records in</dt><dd>", "</dd>").pop();
        tile.filter(|tile| tile != "0/s").map(|tile| (tile, page))
    };
    let (tile, page) = wait::until("traffic", LIMIT, busy).expect("a rate");
    let chart = between(&page, "<strong>Records</strong>", "</figcaption>").remove(0);
    assert_eq!(between(&chart, "<b>", "</b>"), [tile]);
}
