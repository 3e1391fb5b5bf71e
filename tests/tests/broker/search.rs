//! Searching records on the command line and in the console, and local time on the command line.

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs};
use sapwood_tests::fixtures::console_client::{escape, text};
use sapwood_tests::fixtures::log_viewer::{start, streamed};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{CmdOutput, Sapwood, sapwood_command};

const HOUR_MS: i64 = 3_600_000;
/// 2020-01-01T00:00:00Z.
const NEW_YEAR_MS: i64 = 1_577_836_800_000;
/// The zone of New York, in a form that needs no database of zones.
const NEW_YORK: &str = "EST5EDT,M3.2.0,M11.1.0";

/// Runs a command in a time zone. `last` is one more argument, which may have spaces.
fn run_in(zone: &str, broker: &Sapwood, words: &str, last: Option<&str>) -> CmdOutput {
    let mut command = sapwood_command().expect("the binary");
    command.args(words.split(' ')).args(last).args(["-b", &broker.address().to_string()]);
    CmdOutput::by(command.env("TZ", zone)).expect("it runs")
}

#[track_caller]
fn assert_has(text: &str, wanted: &str) {
    assert!(text.contains(wanted), "no {wanted:?} in: {text}");
}

#[tokio::test]
async fn a_search_finds_what_people_type_or_says_why_it_does_not() {
    let (broker, client, topic, console_client) = start(1).await;
    let other = client.create(NewTopic::new("t2").partitions(1)).await.expect("a topic");
    let events = [
        (&topic, r#"{"log":{"level":"info"},"status":200,"message":"done"}"#),
        (&topic, r#"{"log":{"level":"error"},"status":503,"message":"Connection refused"}"#),
        (&other, r#"{"level":"ERROR","status":500,"message":"refused a connection"}"#),
    ];
    let records = events.map(|(topic, value)| {
        Record::new(topic.clone(), value).timestamp(TimestampMs(NEW_YEAR_MS))
    });
    client.write(records).await.expect("records are written");

    for search in ["connection refused", "status=500,503", "level=error", "-level:info"] {
        for topics in ["t t2", "-r t.*"] {
            let words = format!("topic consume {topics} -e -f %t:%o\\n --where");
            let printed = run_in("UTC", &broker, &words, Some(search));
            let mut found = Vec::from_iter(printed.out.lines());
            found.sort_unstable();
            assert_eq!((found, printed.err.as_str()), (vec!["t2:0", "t:1"], ""), "{search}");
        }
        let (last, _) = streamed(&console_client, &format!("where={}", escape(search)));
        assert_eq!(last["matches"], 1, "{search}");
    }

    for (flag, field, search, reason) in [
        ("--where", "where", "timeout", "2 records, and none matches `timeout`"),
        ("--where", "where", "level=fatal", r#""level" is "error" or "info""#),
        ("--where", "where", "levle=error", r#"did you mean "log.level"?"#),
        ("--where", "where", "level=info status>=500", "none of those matches `status>=500`"),
        ("--value-contains", "value", "level=error", "belong in the filter"),
        ("--from", "from", "2021-01-01", "begin with one from 2020-01-01"),
    ] {
        for command in ["consume t -e", "dump t"] {
            let printed = run_in("UTC", &broker, &format!("topic {command} {flag}"), Some(search));
            assert_eq!(printed.code, Some(0), "{}", printed.err);
            assert_has(&printed.err, reason);
        }
        let query = format!("{field}={}", escape(search));
        let page = console_client.complete(&format!("/topics/t/records?{query}"));
        assert_has(&text(&page).replace("&gt;", ">"), reason);
        let (last, _) = streamed(&console_client, &query);
        let html = last["reason"].as_str().expect("a reason");
        assert_has(&text(html).replace("&gt;", ">"), reason);
    }
    let printed = run_in("UTC", &broker, "topic consume t -e --where status=200 --grep x", None);
    assert_has(&printed.err, "matches --grep");
}

#[tokio::test]
async fn times_without_an_offset_are_local_and_are_shown_with_one() {
    let (broker, client, topic, _) = start(1).await;
    let record = |hour: i64| {
        Record::new(topic.clone(), "x").timestamp(TimestampMs(NEW_YEAR_MS + hour * HOUR_MS))
    };
    client.write((0..24).map(record)).await.expect("records are written");
    let run = |words: &str| run_in(NEW_YORK, &broker, words, None);
    let understood = "using the time 2020-01-01T09:00:00-05:00, which is 2020-01-01T14:00:00Z";

    let printed = run("group seek readers -t t --to @2020-01-01T09:00 -o csv");
    assert_has(&printed.out, "t,0,,14,");
    assert_has(&printed.err, understood);
    let printed = run("topic trim t -o @2020-01-01T09:00 --dry-run");
    assert_has(&printed.out, "from 0 to 14");
    assert_has(&printed.err, understood);
    assert_has(&run("topic offsets t --time 2020-01-01T09:00 -o csv").out, "t,0,14,1577887200000");
    for range in
        ["--from 2020-01-01T09:00 --to 2020-01-01T10:00", "-o @2020-01-01T09:00:2020-01-01T10:00"]
    {
        let printed = run(&format!("topic consume t {range} -f %d{{local}}/%d{{utc}}"));
        assert_eq!(printed.out, "2020-01-01T09:00:00-05:00/2020-01-01T14:00:00Z", "{range}");
    }
    assert_has(&run("topic consume t -e --from 2021-01-01").err, "from 2019-12-31T19:00:00-05:00");

    for (zone, time, reason) in [
        (NEW_YORK, "@2020-03-08T02:30", "skip the time"),
        (NEW_YORK, "@2020-11-01T01:30", "2020-11-01T01:30:00-04:00 or 2020-11-01T01:30:00-05:00"),
        (NEW_YORK, "@2020-11-01T00:30:2020-11-01T01:30", "repeat the time"),
        ("Nowhere/Land", "@2020-01-01T09:00", "does not know the time zone"),
    ] {
        let printed = run_in(zone, &broker, "topic consume t -e -o", Some(time));
        assert_eq!(printed.code, Some(2), "{time}");
        assert_has(&printed.err, reason);
    }
    let printed = run_in("Nowhere/Land", &broker, "topic consume t -e -o @2020-01-01T23:00Z", None);
    assert_eq!(printed.out, "x\n");

    assert_has(&run("topic delete t -y").out, ":00, unless");
    let deleted = run("topic list --deleted").out;
    assert!(deleted.contains("-05:00") || deleted.contains("-04:00"), "{deleted}");
}

#[tokio::test]
async fn a_time_range_finds_late_records_and_survives_a_clock_that_is_ahead() {
    let (broker, client, topic, console_client) = start(3).await;
    // The minutes of the records of each partition. The range is from 600 to 660.
    let partitions: [&[i64]; 3] = [
        // Records are late by less than an hour, and one by more.
        &[590, 610, 719, 620, 720, 730, 740, 750, 630],
        // One producer is five hours ahead.
        &[500, 800, 510, 611, 700, 2_200, 2_210],
        // One record is years ahead.
        &[9_000_000, 500, 612, 5_000],
    ];
    for (index, minutes) in (0..).zip(partitions) {
        for minute in minutes {
            let record = Record::new(topic.clone(), format!("{minute} "));
            let time = TimestampMs(minute * 60_000);
            // Each record gets a batch of its own.
            let written = client.write([record.partition(PartitionIndex(index)).timestamp(time)]);
            written.await.expect("a record is written");
        }
    }
    let search = |flags: &str| {
        let range = "--from 1970-01-01T10:00 --to 1970-01-01T11:00";
        let printed = run_in("UTC", &broker, &format!("topic consume t {range}{flags}"), None);
        let mut found = Vec::from_iter(printed.out.split_whitespace());
        found.sort_unstable();
        (found.join(" "), printed.err)
    };
    let (found, note) = search("");
    assert_eq!(found, "610 611 612 620");
    assert_has(&note, "more than an hour late may be missing; `-o :end` reads to the end");
    assert_eq!(search(" -o :end"), ("610 611 612 620 630".to_owned(), String::new()));
    let file = console_client.get("/topics/t/download?from=1970-01-01T10:00&to=1970-01-01T11:00");
    assert_has(file.header("content-disposition").expect("a file"), "t-may-lack-late-records.");
}

#[tokio::test]
async fn a_partition_is_not_fetched_beyond_a_range_while_another_one_is_read() {
    let (broker, client, topic, console_client) = start(2).await;
    // Partition 0 has 8 MB after the range, and partition 1 as much within it.
    let record = |n: i32| {
        let hour = if n % 2 == 0 && n > 0 { 5 } else { 1 };
        let record = Record::new(topic.clone(), "x".repeat(100_000));
        record.partition(PartitionIndex(n % 2)).timestamp(TimestampMs(hour * HOUR_MS))
    };
    client.write((0..160).map(record)).await.expect("records are written");
    let sent = || {
        let samples = Samples::of(console_client.address).expect("the metrics");
        samples.get("sapwood_topic_bytes_out_total{topic=\"t\"}").unwrap_or_default()
    };
    for command in ["consume t -f %o", "dump t"] {
        let before = sent();
        let words = format!("topic {command} -o @1970-01-01T00:30:1970-01-01T02:00");
        assert_eq!(run_in("UTC", &broker, &words, None).code, Some(0));
        let bytes = sent() - before;
        assert!((8e6..12e6).contains(&bytes), "{command}: {bytes} bytes");
    }
}
