//! Dead letters lose no content silently, a long job keeps its connection, and skipped records are
//! reported.

use protocol::batch::{Compression, Header};
use sapwood_tests::process::http;

use super::*;

const NAME: (&str, &str) = ("errors.deadletterqueue.topic.name", DEAD_LETTERS);
const COPY: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");
const DROP: (&str, &str) = ("errors.deadletterqueue.on.failure", "drop");
const MISSING: &str = "__dlq.errors.content.missing";

async fn await_blocker(queue: &Queue, text: &str) -> String {
    let find =
        async || queue.describe().await.blockers.into_iter().find(|reason| reason.contains(text));
    wait::until_async(text, LIMIT, async || find().await.is_some()).await.expect("it is given");
    find().await.expect("it lasts")
}

async fn await_end(queue: &Queue, end: i64) {
    let has_ended = async || queue.progress().await == (Some(end), Some(0));
    wait::until_async("the end", LIMIT, has_ended).await.expect("the records are archived");
}

/// Rejects the records at these offsets, and returns the member.
fn reject(queue: &Queue, offsets: Range<i64>) -> Worker {
    let mut ada = queue.join("ada");
    for offset in offsets {
        assert_eq!(ada.acquire_offsets(1), [offset]);
        ada.acknowledge(offset..offset + 1, AcknowledgeType::Reject);
    }
    ada
}

fn write_compressed(queue: &Queue, value: &[u8], headers: &[Header]) {
    let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(wait::wall_ms()), Some(b"key"), Some(value), headers);
    queue.write_built(batch);
}

/// Returns bytes that no codec shrinks.
fn incompressible(len: usize) -> Vec<u8> {
    let next = |it: &u64| Some(it.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(1), next).map(|it| (it >> 56) as u8).take(len).collect()
}

/// Starts a queue whose dead letter topic accepts 2,000 bytes, and writes records with these
/// values.
async fn start_with_small_limit(values: &[&[u8]]) -> Queue {
    let queue = Queue::start(&[NAME, COPY]).await;
    queue.run("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true -c max.message.bytes=2000");
    queue.write_batch(values.iter().map(|value| Record::new(name(TOPIC), value.to_vec())));
    queue
}

#[tokio::test]
async fn dead_letters_wait_for_their_topic_even_across_a_crash() {
    let mut queue = Queue::start(&[NAME, COPY]).await;
    queue.write_batch([
        Record::new(name(TOPIC), "job").key("small").header("trace", "7"),
        Record::new(name(TOPIC), vec![b'x'; 5_000]).key("large"),
    ]);
    let mut ada = queue.join("ada");
    ada.take(2);
    ada.acknowledge(0..2, AcknowledgeType::Reject);
    await_blocker(&queue, "topic dlq.jobs does not exist").await;
    assert_eq!(queue.progress().await, (Some(0), Some(2)));
    queue.broker.kill();
    queue.broker.restart().expect("it starts");
    let mut bob = queue.join("bob");
    bob.assert_idle();
    queue.run("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true -c max.message.bytes=2000");
    let dead_letters = queue.dead_letters(2).await;
    let names = ["topic", "partition", "offset", "group", "delivery.count", "message"];
    let values = names.map(|name| header(&dead_letters[0], &format!("__dlq.errors.{name}")));
    assert_eq!(values, [TOPIC, "0", "0", GROUP, "1", "Offset rejected by client."]);
    assert_eq!(
        (header(&dead_letters[0], "trace"), dead_letters[0].key.as_deref()),
        ("7", Some(&b"small"[..]))
    );
    assert_eq!(
        (header(&dead_letters[1], "__dlq.errors.offset"), dead_letters[1].value.as_deref()),
        ("1", Some(&[b'x'; 5_000][..])),
        "it fits once it is compressed"
    );
    wait::until_async("the end", LIMIT, async || queue.progress().await == (Some(2), Some(0)))
        .await
        .expect("they are archived");
}

#[tokio::test]
async fn the_dead_letter_topic_must_be_allowed_and_may_be_created() {
    let queue = Queue::start_with(&[], |it| {
        _ = it.set("errors.deadletterqueue.auto.create.topics.enable", "true")
    })
    .await;
    queue.run("topic create dlq.plain");
    queue.run("topic create dlq.latest -c errors.deadletterqueue.group.enable=true -c cleanup.policy=compact");
    for (topic, reason) in [
        ("other", "must begin with dlq."),
        ("__x", "must not begin with __"),
        ("dlq.plain", "group.enable=true"),
        ("dlq.latest", "is compacted"),
    ] {
        let refused =
            queue.set(&[("errors.deadletterqueue.topic.name", topic)]).await.expect_err(topic);
        assert!(refused.to_string().contains(reason), "{refused}");
    }
    queue.set(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await.expect("it is allowed");
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.take(1);
    ada.acknowledge(0..1, AcknowledgeType::Reject);
    let dead_letter = queue.dead_letters(1).await.remove(0);
    assert_eq!(
        (dead_letter.value, dead_letter.headers.len()),
        (None, 8),
        "records are not copied by default"
    );
}

/// Regression: the size of a dead letter was counted uncompressed, and a dead letter that seemed
/// too large lost its content.
#[tokio::test]
async fn a_record_that_fits_only_when_compressed_is_dead_lettered_intact() {
    let queue = Queue::start(&[NAME, COPY]).await;
    queue.create_dead_letter_topic().await;
    let values = [vec![b'x'; 1_200_000], vec![b'y'; 20 << 20]];
    for value in values.iter() {
        write_compressed(&queue, value, &[]);
    }
    let _ada = reject(&queue, 0..2);
    for (dead_letter, value) in queue.dead_letters(2).await.iter().zip(&values) {
        assert_eq!((dead_letter.key.as_deref(), dead_letter.headers.len()), (Some(&b"key"[..]), 6));
        assert!(dead_letter.value.as_deref() == Some(value.as_slice()));
    }
}

#[tokio::test]
async fn a_dead_letter_that_is_too_large_waits_for_a_higher_limit_while_others_pass() {
    let large = incompressible(5_000);
    let queue = start_with_small_limit(&[&large, b"small"]).await;
    let _ada = reject(&queue, 0..2);
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&b"small"[..]));
    let reason = await_blocker(&queue, "max.message.bytes=2000").await;
    let size = reason.strip_prefix("The dead letter of offset 0 has ").expect(&reason);
    let size: usize = size.split(' ').next().and_then(|it| it.parse().ok()).expect(&reason);
    assert_eq!(queue.progress().await.0, Some(0));
    queue.run(&format!("topic alter dlq.jobs -c max.message.bytes={size}"));
    assert_eq!(queue.dead_letters(2).await[1].value.as_deref(), Some(&large[..]));
    await_end(&queue, 2).await;
    assert_eq!(queue.describe().await.blockers, [""; 0]);
}

#[tokio::test]
async fn a_dead_letter_obeys_the_compression_settings_of_its_topic() {
    let queue = start_with_small_limit(&[&[b'x'; 5_000]]).await;
    queue.run("topic alter dlq.jobs -c compression.type=uncompressed");
    let _ada = reject(&queue, 0..1);
    await_blocker(&queue, "max.message.bytes=2000").await;
    queue.run(
        "topic alter dlq.jobs -c compression.type=gzip -c max.decompressed.message.bytes=3000",
    );
    await_blocker(&queue, "max.decompressed.message.bytes=3000").await;
    queue.run("topic alter dlq.jobs -c max.decompressed.message.bytes=6000");
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&[b'x'; 5_000][..]));
}

#[tokio::test]
async fn a_dead_letter_without_content_says_why() {
    let mut queue = start_with_small_limit(&[&incompressible(5_000), &incompressible(6_000)]).await;
    write_compressed(&queue, b"job", &vec![Header::new("", Some("")); 10_001]);
    write_compressed(&queue, &vec![0; 65 << 20], &[]);
    let _ada = reject(&queue, 0..4);
    queue.dead_letters(2).await;
    await_blocker(&queue, "the largest of 2").await;
    queue.run("topic trim jobs --offset 1 -y");
    // New metadata avoids the wait for the next periodic check.
    queue.run("topic create other");
    queue.dead_letters(3).await;
    queue.set(&[DROP]).await.expect("it is valid");
    let dead_letters = queue.dead_letters(4).await;
    assert!(
        dead_letters
            .iter()
            .all(|dead_letter| dead_letter.key.is_none() && dead_letter.value.is_none())
    );
    let reasons = dead_letters.iter().map(|dead_letter| {
        (header(dead_letter, "__dlq.errors.offset"), header(dead_letter, MISSING))
    });
    assert_eq!(
        Vec::from_iter(reasons),
        [
            ("2", "The record has more than 10,000 headers."),
            ("3", "The batch of the record decompresses to more than 64 MiB."),
            ("0", "The record was deleted."),
            ("1", "The record is too large for the dead letter topic."),
        ]
    );
    queue.await_count("dead_letters_without_content", "", 4.0);
    await_end(&queue, 4).await;
    assert_eq!(queue.broker.child().output().matches("without their content").count(), 4);
}

/// Regression: the dead letters were dropped.
#[tokio::test]
async fn dead_letters_wait_when_their_group_no_longer_names_a_topic() {
    let queue = Queue::start(&[NAME, COPY]).await;
    queue.write(1);
    let _ada = reject(&queue, 0..1);
    queue.set(&[(NAME.0, "")]).await.expect("it is valid");
    await_blocker(&queue, "no longer names a topic").await;
    queue.create_dead_letter_topic().await;
    assert_eq!(queue.progress().await, (Some(0), Some(1)));
    queue.set(&[NAME]).await.expect("it is allowed");
    assert_eq!(queue.dead_letters(1).await[0].value.as_deref(), Some(&b"job"[..]));
}

/// Regression: `connections.max.idle.ms` ended the session of a member that was busy with a job,
/// and the job ran again.
#[tokio::test]
async fn a_connection_is_not_idle_while_its_member_holds_a_record() {
    let queue = Queue::start_with(&[], |it| _ = it.set("connections.max.idle.ms", "2000")).await;
    let await_close = |client: RawClient| {
        let mut stream = client.into_stream();
        stream.set_read_timeout(Some(LIMIT)).expect("a timeout");
        assert_eq!(std::io::Read::read(&mut stream, &mut [0]).ok(), Some(0));
    };
    queue.write(1);
    let mut ada = queue.join("ada");
    assert_eq!(ada.take(1), [(0, 1)]);
    for member in ["bob", "cy"] {
        let mut idle = queue.join(member);
        idle.assert_idle();
        await_close(idle.client);
    }
    ada.acknowledge(0..1, AcknowledgeType::Accept);
    await_close(ada.client);
}

#[tokio::test]
async fn a_new_group_that_skips_records_says_so() {
    const MESSAGE: &str = "Share group workers has skipped 3 earlier records of jobs-0";
    let mut queue = Queue::start(&[("share.auto.offset.reset", "latest")]).await;
    queue.write(3);
    let mut ada = queue.join("ada");
    ada.assert_idle();
    assert!(await_blocker(&queue, MESSAGE).await.contains("sapwood group seek"));
    assert!(queue.run("group describe workers").contains(MESSAGE));
    assert!(http::get(queue.http, "/events").expect("the page").body.contains(MESSAGE));
    queue.write(1);
    assert_eq!(ada.acquire_offsets(9), [3]);
    ada.acknowledge(3..4, AcknowledgeType::Accept);
    assert_eq!(queue.describe().await.blockers, [""; 0]);
    assert_eq!(queue.broker.child().output().matches("skips earlier records").count(), 1);
}
