//! The advice on compression and batching in `topic usage` and `doctor`.

use std::time::Duration;

use client::producer::{ProducerOptions, Record};
use protocol::ids::TimestampMs;
use sapwood_tests::fixtures::acls::enable_acls;
use sapwood_tests::fixtures::doctor::{doctor, follow_advice};
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::fixtures::pipeline::{Pipeline, assert_has, name};
use sapwood_tests::process::{CmdOutput, wait};

/// Returns 4.5 MB of log lines, which makes a topic large enough for advice.
fn log_lines() -> Vec<u8> {
    let padding = "Mozilla/5.0 (X11; Linux x86_64) ".repeat(30);
    let line = |number: u64| {
        format!("{:x} GET /{number} {padding}\n", number.wrapping_mul(u64::MAX / 7919))
    };
    (0..4_600).flat_map(|number| line(number).into_bytes()).collect()
}

fn notes(pipeline: &Pipeline) -> String {
    let address = pipeline.0.address().to_string();
    let output = CmdOutput::by_sapwood(&["topic", "usage", "-b", &address]).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{output:?}");
    output.err
}

fn size_of_topic(pipeline: &Pipeline, topic: &str) -> f64 {
    pipeline.rows(&format!("topic usage ^{topic}$"))[0]["size_bytes"].as_f64().expect("a size")
}

#[test]
fn the_advised_command_saves_as_much_as_the_note_says() {
    let pipeline = Pipeline::start();
    let address = pipeline.0.address().to_string();
    pipeline.run("topic create logs small");
    let lines = log_lines();
    let produce = |topic: &str| {
        let arguments = format!("{topic} -X batch.size=16384 -X linger.ms=1000");
        assert_eq!(pipeline.produce(&arguments, &lines).code, Some(0));
    };
    produce("logs");
    pipeline.produce("small", &lines[..100_000]);

    let note = notes(&pipeline);
    assert_eq!(note.matches("note: ").count(), 1, "{note}");
    let (_, ratio) = note.split_once("its newest batches ").expect("a ratio");
    let ratio: f64 = ratio.split(' ').next().and_then(|word| word.parse().ok()).expect("a number");
    let rows = doctor(&address);
    let expected = "compression of topic \"logs\" | ok | zstd would make";
    assert!(rows.iter().any(|row| row.starts_with(expected)), "{rows:#?}");
    assert_eq!(pipeline.run("group list -o name"), "");

    follow_advice(&address, &note);
    assert_eq!(notes(&pipeline), "", "the old batches must not repeat the advice");
    let before = size_of_topic(&pipeline, "logs");
    produce("logs");
    let achieved = before / (size_of_topic(&pipeline, "logs") - before);
    assert!((0.9..1.1).contains(&(achieved / ratio)), "{achieved} instead of {ratio}");
}

#[tokio::test]
async fn linger_is_advised_only_if_it_would_join_tiny_batches() {
    let pipeline = Pipeline::start();
    for (topic, interval_ms, is_advised) in [("frequent", 5, true), ("rare", 1_000, false)] {
        pipeline.run(&format!("topic create {topic}"));
        // These make the topic large enough. The sample ends before it reaches them.
        pipeline.write(topic, 5, 900_000).await;
        let client = pipeline.client();
        let options = ProducerOptions { linger: Duration::ZERO, ..ProducerOptions::default() };
        let producer = client.producer(options).expect("a producer");
        let now = wait::wall_ms();
        for number in 0..280 {
            let time = TimestampMs(now + number * interval_ms);
            let record = Record::new(name(topic), "GET /").timestamp(time);
            producer.write(record).await.expect("it is written");
        }
        let note = notes(&pipeline);
        assert_eq!(note.contains(&format!("batching of topic \"{topic}\"")), is_advised, "{note}");
        assert!(!note.contains("compression of"), "zstd cannot shrink such batches: {note}");
    }
    assert_has(&notes(&pipeline), "set linger.ms=100");
}

#[test]
fn a_topic_that_the_user_may_not_read_is_not_even_tried() {
    let audit_log = tempfile::NamedTempFile::new().expect("a file");
    let mut address = String::new();
    let pipeline = Pipeline::start_with(|properties| {
        address = enable_acls(properties);
        properties.set("audit.log.file", &audit_log.path().display().to_string());
    });
    pipeline.run("user create ada --password hers");
    pipeline.run("topic create logs secret");
    pipeline.run("acl create --allow ada --operation describe --cluster --topic *");
    pipeline.run("acl create --allow ada --operation read --topic logs");
    for topic in ["logs", "secret"] {
        pipeline.produce(topic, &log_lines());
    }
    let ada = login(&address, "PLAIN", "ada", "hers");
    let output = with(&ada, &["topic", "usage"]);
    assert_eq!(output.code, Some(0), "{output:?}");
    assert_has(&output.err, "compression of topic \"logs\"");
    assert!(!output.err.contains("secret"), "{output:?}");

    // The log is written in order, so this denial comes after any earlier one.
    assert_eq!(with(&ada, &["topic", "create", "last"]).code, Some(4));
    let read = || std::fs::read_to_string(audit_log.path()).ok().filter(|log| log.contains("last"));
    let log = wait::until("the denial", super::LIMIT, read).expect("it is logged");
    assert!(!log.lines().any(|line| line.contains("User:ada") && line.contains("secret")), "{log}");
}
