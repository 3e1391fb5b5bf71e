//! The store as the command line and the console show it.

use std::fs;
use std::net::SocketAddr;

use client::producer::Record;
use sapwood_tests::fixtures::tiers::TempStore;
use sapwood_tests::process::{CmdOutput, Sapwood, free_port, http, wait};
use serde_json::Value;

use super::log::Log;
use super::{HISTORY, LIMIT, Tiered};

const STORE: &str = "object store of broker";

fn json(log: &Log, words: &str) -> Value {
    serde_json::from_str(&log.run(&format!("{words} -o json"))).expect("JSON")
}

fn page(address: SocketAddr, path: &str) -> String {
    http::get(address, path).expect("the page").body
}

/// Returns the status and the detail of each check of `doctor` whose name begins like this.
fn findings(log: &Log, check: &str) -> Vec<String> {
    let printed = CmdOutput::by_sapwood(&["doctor", "-o", "json", "-b", &log.leader.to_string()]);
    let all: Vec<Value> = serde_json::from_str(&printed.expect("it runs").out).expect("JSON");
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let found = all.iter().filter(|it| text(&it["check"]).starts_with(check));
    found.map(|it| format!("{}: {}", text(&it["status"]), text(&it["detail"]))).collect()
}

#[track_caller]
fn await_finding(log: &Log, check: &str, status: &str, detail: &str) {
    let fits = |it: &String| it.starts_with(status) && it.contains(detail);
    let found =
        wait::until_slowly("a finding", LIMIT, || findings(log, check).into_iter().find(fits));
    assert!(found.is_ok(), "{:?}", findings(log, check));
}

/// Waits until the leader has noticed records that wait for their upload, and returns the page of
/// `topic describe`.
fn await_lag(log: &Log) -> Value {
    let described = || Some(json(log, "topic describe logs")[0].clone());
    let has_lag = |topic: &Value| topic["upload_lag_bytes"].as_i64() > Some(0);
    wait::until_slowly("the upload lag", LIMIT, || described().filter(has_lag))
        .expect("records wait for their upload")
}

#[test]
fn describe_and_usage_show_what_the_store_has() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    let log = &tiered.log;
    let stored: u64 =
        folder.remote_segments().iter().map(|remote_segment| remote_segment.bytes).sum();
    let topic = await_lag(log);
    assert_eq!(topic["backed_up"], true);
    assert_eq!(topic["remote_bytes"], stored);
    assert_eq!(topic["store"][0]["local_start_offset"], HISTORY);
    assert_eq!(topic["store"][0]["remote_end_offset"], HISTORY);
    for words in ["topic usage logs", "topic usage logs --partitions"] {
        assert_eq!(json(log, words)[0]["remote_bytes"], stored, "{words}");
    }

    log.run("topic create private -p 1 -c remote.backup.enable=false");
    let is_known = || json(log, "topic usage private")[0]["backed_up"].as_bool();
    assert!(!wait::until_slowly("the new topic", LIMIT, is_known).expect("it has a leader"));
}

#[test]
fn the_console_shows_the_store() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    await_lag(&tiered.log);
    let stored: u64 =
        folder.remote_segments().iter().map(|remote_segment| remote_segment.bytes).sum();
    let size = format!("<dt>In the store</dt><dd>{:.1}\u{a0}MiB", stored as f64 / 1_048_576.0);
    let topic = page(tiered.http, "/topics/logs");
    for text in ["<dt>Backed up</dt><dd>yes", size.as_str(), "% done"] {
        assert!(topic.contains(text), "{text}: {topic}");
    }
    let has_totals = |page: &String| page.contains(&size);
    let overview = || Some(page(tiered.http, "/")).filter(has_totals);
    let overview = wait::until("the totals", LIMIT, overview).expect("the broker reports");
    let (_, age) = overview.split_once("<dt>Newest backup</dt><dd>").expect("a tile");
    assert!(age.starts_with(|first: char| first.is_ascii_digit()), "{age}");
}

#[test]
fn a_cluster_without_a_store_shows_nothing_of_it() {
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &address.to_string());
    });
    let broker = broker.expect("a broker");
    let log = Log::at(broker.address());
    log.create("-p 1");
    for words in ["topic describe logs", "topic usage logs", "topic usage logs --partitions"] {
        assert_eq!(json(&log, words)[0].get("backed_up"), None, "{words}");
    }
    assert!(findings(&log, STORE).is_empty());
    for path in ["/", "/topics/logs"] {
        assert!(!page(address, path).contains("Object store"), "{path}");
    }
}

#[test]
fn doctor_tests_the_store_and_names_what_is_wrong() {
    let folder = TempStore::create();
    let tiered = Tiered::with_history(&folder);
    let log = &tiered.log;
    await_finding(log, STORE, "ok", "can write, list, read and delete");
    assert!(folder.keys().iter().all(|key| !key.starts_with("probes/")));

    let second = Tiered::beside(&folder);
    await_finding(log, "foreign backups", "warning", "of another cluster");
    drop(second);

    fs::rename(folder.root(), folder.root().with_file_name("away"))
        .expect("the store is made unavailable");
    await_finding(log, STORE, "error", "cannot write file://");
}

#[test]
fn doctor_only_lists_a_store_that_is_read_only() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_history(&folder);
    tiered.broker.kill();
    let restarted = tiered.broker.restart_with(|properties| {
        properties.set("remote.store.read.only", "true");
    });
    restarted.expect("the broker restarts");
    await_finding(&tiered.log, STORE, "ok", "is read-only");
    await_finding(&tiered.log, STORE, "warning", "refuses all records");
    assert_eq!(tiered.metric("copy_requests_total"), 0);
}

#[test]
fn a_group_in_the_history_is_behind_by_the_age_of_its_next_record() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    tiered.log.run("group seek readers -t logs --to start --execute");
    let age = || json(&tiered.log, "group lag")[0]["oldest_unread_ms"].as_i64();
    let minutes =
        wait::until_slowly("the lag as a time", LIMIT, age).expect("it is known") / 60_000;
    assert!((170..190).contains(&minutes), "{minutes}");
}

#[test]
fn a_plan_compares_the_prices_with_and_without_a_store() {
    let words = "cluster plan --records-per-second 5000 --record-size 990 --retention 90d --store --local-retention 6h -o json";
    let printed = CmdOutput::by_sapwood(&Vec::from_iter(words.split(' '))).expect("it runs");
    let steps: Vec<Value> = serde_json::from_str(&printed.out).expect("JSON");
    let value = |quantity: &str| {
        steps.iter().find(|step| step["quantity"] == quantity).expect(quantity)["value"].as_u64()
    };
    // (5 MB/s × 6 h + 3 GiB) × 1.25
    assert_eq!(value("disk_per_broker_with_store"), Some(139_026_531_840));
    // 3 × 48.6 TB × $80
    assert_eq!(value("price_without_store"), Some(11_665));
    // 3 × 0.139 TB × $80 + 39.7 TB × $23 + 1.07 million × $5, and $5 for the checks
    assert_eq!(value("price_with_store"), Some(958));
    assert!(printed.err.contains("the prices are assumptions"), "{}", printed.err);
}

#[tokio::test]
async fn the_advice_on_compression_reads_nothing_from_the_store() {
    let folder = TempStore::create();
    let tiered = Tiered::with_history(&folder);
    // The newest batch is too small for a sample, and the disk has only five records before it.
    for (count, bytes) in [(5, 900_000), (1, 10)] {
        let records = std::iter::repeat_n(Record::new(Log::topic(), vec![b'x'; bytes]), count);
        tiered.log.client().write(records).await.expect("they are written");
    }
    // Backups read from the store too, but only the reads of clients pass through the cache.
    let reads = || tiered.metric("cache_hits_total") + tiered.metric("cache_misses_total");
    let before = reads();
    assert_eq!(findings(&tiered.log, "compression of topic").len(), 1);
    assert_eq!(reads(), before);
    tiered.log.fetch(HISTORY - 1);
    assert!(reads() > before);
}
