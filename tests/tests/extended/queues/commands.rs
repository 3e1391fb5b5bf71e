//! `sapwood queue create` and `sapwood queue replay`.

use std::io::{BufRead, BufReader};
use std::ops::{Deref, DerefMut};
use std::process::{Child, Stdio};

use client::admin::Isolation;
use client::producer::{Compression, ProducerOptions};
use protocol::ids::PartitionIndex;
use sapwood_tests::process::{CmdOutput, sapwood_command, signal};
use serde_json::Value;

use super::*;

const WITHOUT_CONTENT: &str = "--group-config errors.deadletterqueue.copy.record.enable=false";

/// A queue that the test operates through the command line.
struct OperatedQueue(Queue);

impl Deref for OperatedQueue {
    type Target = Queue;

    fn deref(&self) -> &Queue {
        &self.0
    }
}

impl DerefMut for OperatedQueue {
    fn deref_mut(&mut self) -> &mut Queue {
        &mut self.0
    }
}

impl OperatedQueue {
    async fn start_with(settings: &[(&str, &str)], change: impl FnOnce(&mut Properties)) -> Self {
        Self(Queue::start_with(settings, change).await)
    }

    /// Starts a broker on which the command has completed the queue.
    async fn created(options: &str, change: impl FnOnce(&mut Properties)) -> Self {
        let queue = Self::start_with(&[], change).await;
        queue.run(format!("queue create jobs --group workers {options}").trim_end());
        queue
    }

    fn command(&self, words: &str) -> std::process::Command {
        let mut command = sapwood_command().expect("the binary");
        command.args(words.split(' ')).env("SAPWOOD_BROKERS", self.broker.address().to_string());
        command
    }

    fn try_run(&self, words: &str) -> CmdOutput {
        CmdOutput::by(&mut self.command(words)).expect("sapwood runs")
    }

    #[track_caller]
    fn refuses(&self, words: &str, code: i32, reason: &str) {
        let output = self.try_run(words);
        assert!(output.code == Some(code) && output.err.contains(reason), "{words}: {output:?}");
    }

    /// Replays, and returns the numbers of replayed, skipped, failed and remaining dead letters,
    /// and the whole report.
    #[track_caller]
    fn replay(&self, options: &str) -> ([i64; 4], Value) {
        let output = self.try_run(format!("queue replay workers -o json {options}").trim_end());
        let report: Value = serde_json::from_str(&output.out).expect(&output.err);
        let counts = ["replayed", "skipped", "failed", "remaining"]
            .map(|key| report[key].as_i64().expect(key));
        assert_eq!(output.code, Some(i32::from(counts[2] > 0)), "{output:?}");
        (counts, report)
    }

    /// Rejects the next records, and waits until the dead letter topic has `total` dead letters.
    async fn reject(&self, offsets: Range<i64>, total: usize) {
        let mut ada = self.join("ada");
        for offset in offsets {
            assert_eq!(ada.acquire_offsets(1), [offset]);
            ada.acknowledge(offset..offset + 1, AcknowledgeType::Reject);
        }
        self.dead_letters(total).await;
        ada.leave();
    }

    async fn produce(&self, records: impl IntoIterator<Item = Record>) {
        self.client().write(records).await.expect("the dead letters");
    }

    /// Returns the committed jobs, by partition and offset.
    async fn jobs(&self, partitions: i32) -> Vec<client::consumer::Record> {
        let read = self.client().read_as(&name(TOPIC), partitions, Isolation::ReadCommitted).await;
        read.expect("the jobs").into_values().flatten().collect()
    }

    /// Writes 3,000 dead letters, and starts a replay that a quota slows down. Returns when it has
    /// committed some.
    async fn begin_slow_replay(&self) -> Child {
        let padded = |number: i64| {
            dead_letter(GROUP, TOPIC, 0, number).header("noise", incompressible(number, 100))
        };
        self.produce((0..3_000).map(padded)).await;
        self.run("quota set --client slow --produce 5kB");
        let mut command = self.command("queue replay workers -X client.id=slow");
        let child =
            command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
        let has_begun = || (self.replay("--dry-run").0[0] < 3_000).then_some(());
        wait::until("the first transaction", LIMIT, has_begun).expect("it is committed");
        child
    }

    /// Replaces the dead letter topic by one with this many dead letters.
    async fn recreate_dead_letter_topic(&self, count: i64) {
        self.run("topic delete dlq.jobs -y");
        self.run("queue create jobs -g workers");
        self.produce((0..count).map(|offset| dead_letter(GROUP, TOPIC, 0, offset))).await;
    }

    async fn assert_replayed_once_and_in_order(&self) {
        let values = Vec::from_iter(self.jobs(1).await.into_iter().filter_map(|it| it.value));
        assert_eq!(values, Vec::from_iter((0..3_000).map(|number| number.to_string())));
    }
}

/// Returns a dead letter as the broker writes it. Its value is its offset.
fn dead_letter(group: &str, topic: &str, partition: i32, offset: i64) -> Record {
    with_dlq_headers(
        Record::new(name(DEAD_LETTERS), offset.to_string()),
        group,
        topic,
        partition,
        offset,
    )
}

fn with_dlq_headers(
    record: Record,
    group: &str,
    topic: &str,
    partition: i32,
    offset: i64,
) -> Record {
    record
        .header("__dlq.errors.topic", topic.to_owned())
        .header("__dlq.errors.partition", partition.to_string())
        .header("__dlq.errors.offset", offset.to_string())
        .header("__dlq.errors.group", group.to_owned())
}

/// Returns bytes that cannot be compressed.
fn incompressible(seed: i64, len: usize) -> Vec<u8> {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    let states = std::iter::successors(Some(seed as u64), next);
    states.skip(2).map(|state| (state >> 56) as u8).take(len).collect()
}

#[tokio::test]
async fn a_new_queue_has_safe_defaults_and_shows_its_lag_before_the_first_worker() {
    let queue = OperatedQueue::start_with(&[], |it| {
        it.set("errors.deadletterqueue.topic.name.prefix", "dead-").set("num.partitions", "3");
    })
    .await;
    assert_eq!(
        queue.run("queue create mail --lock-duration 45s --key-order"),
        "created topic \"mail\" with 1 partition\n\
         created topic \"dead-mail\" with 1 partition\n\
         created share group \"mail\" at the first record\n\
         set errors.deadletterqueue.copy.record.enable=true\n\
         set errors.deadletterqueue.topic.name=dead-mail\n\
         set share.auto.offset.reset=earliest\n\
         set share.isolation.level=read_committed\n\
         set share.key.order=true\n\
         set share.record.lock.duration.ms=45000\n\
         set share.redelivery.backoff.max.ms=300000\n\
         set share.redelivery.backoff.ms=1000\n"
    );
    assert!(queue.run("topic config get dead-mail retention.ms").contains("2592000000"));
    queue.produce([Record::new(name("mail"), "job")]).await;
    let offsets = queue.client().admin().share_offsets("mail").await.expect("the offsets");
    assert_eq!(Vec::from_iter(offsets.values().map(|offset| offset.lag)), [Some(1)]);
}

#[tokio::test]
async fn a_repeated_creation_keeps_the_position_and_the_settings() {
    let queue =
        OperatedQueue::start_with(&[("share.redelivery.backoff.ms", "600000")], |_| {}).await;
    queue.write(3);
    let first = queue.try_run("queue create jobs -g workers");
    assert!(first.err.contains("keeps share.redelivery.backoff.ms=600000"), "{first:?}");
    assert_eq!(queue.progress().await, (Some(0), Some(3)));
    queue.run("group seek workers --to 2 --execute");
    assert_eq!(
        queue.run("queue create jobs -g workers"),
        "topic \"jobs\" already exists\ntopic \"dlq.jobs\" already exists\nshare group \"workers\" already exists\n"
    );
    queue.refuses("queue create jobs -g workers --backoff 2s", 3, "already has");
    assert_eq!(queue.progress().await, (Some(2), Some(1)));
}

#[tokio::test]
async fn a_queue_that_is_refused_leaves_nothing_behind() {
    let queue = OperatedQueue::start_with(&[], |_| {}).await;
    queue.run("group seek readers --topics jobs --to start --execute");
    queue.run("topic create table -c cleanup.policy=compact");
    queue.run("topic create dlq.closed");
    let before = queue.run("topic list -o name");
    queue.refuses("queue create new -g readers", 3, "not a share group");
    queue.refuses("queue create table", 1, "compacted");
    queue.refuses("queue create new -c cleanup.policy=compact", 1, "compacted");
    queue.refuses("queue create closed", 1, "does not accept dead letters");
    let twice = "queue create new --backoff 5s --group-config share.redelivery.backoff.ms=7";
    queue.refuses(twice, 2, "both 7 and 5000");
    for options in ["--delivery-limit 1", "--group-config no.such.key=1", "-r 2"] {
        assert_ne!(queue.try_run(&format!("queue create new {options}")).code, Some(0));
    }
    assert_eq!(queue.run("topic list -o name"), before);
    assert!(!queue.run("group config list new --own").contains("share."));
}

#[tokio::test]
async fn rejected_jobs_come_back_once_with_their_content() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let job = |value| Record::new(name(TOPIC), value).key("k").header("__dlq.errors.topic", "own");
    let old = TimestampMs(wait::wall_ms() - 3_600_000);
    queue.write_batch([job("a").timestamp(old), job("b"), job("c")]);
    queue.reject(0..3, 3).await;
    assert_eq!(queue.replay("--dry-run").0, [3, 0, 0, 0]);
    assert_eq!(queue.replay("-n 2").0, [2, 0, 0, 1]);
    assert_eq!(queue.replay("").0, [1, 0, 0, 0]);
    assert_eq!(queue.replay("").0, [0; 4]);
    let jobs = queue.jobs(1).await;
    let content =
        |it: &client::consumer::Record| (it.key.clone(), it.value.clone(), it.headers.clone());
    let contents = Vec::from_iter(jobs.iter().map(content));
    assert_eq!(contents[..3], contents[3..]);
    assert!(jobs[3].timestamp > old);
    assert_eq!(queue.replay("--from-start").0, [3, 0, 0, 0]);
}

#[tokio::test]
async fn a_job_returns_to_the_partition_of_its_key() {
    let queue = OperatedQueue::start_with(&[], |_| {}).await;
    queue.client().admin().create_partitions(&name(TOPIC), 12).await.expect("more partitions");
    queue.run("queue create jobs -g workers");
    // Of 12 partitions, murmur2 maps the key to 4, and crc32 to 3.
    let keyed = |partition: i32| dead_letter(GROUP, TOPIC, partition, partition.into()).key("a");
    queue.produce([keyed(4), keyed(3), keyed(7), dead_letter(GROUP, TOPIC, 9, 9)]).await;
    let mut seen = 0;
    for (partitioner, wanted) in [
        ("auto", [4, 3, 4, 9]),
        ("recorded", [4, 3, 7, 9]),
        ("murmur2", [4, 4, 4, 9]),
        ("crc32", [3, 3, 3, 9]),
    ] {
        queue.replay(&format!("--from-start --partitioner {partitioner}"));
        let mut jobs = queue.jobs(12).await;
        jobs.sort_by_key(|job| job.timestamp);
        let partition_of = |value: &str| {
            let job = jobs[seen..].iter().find(|it| it.value.as_deref() == Some(value.as_bytes()));
            job.expect(value).partition.partition
        };
        assert_eq!(
            ["4", "3", "7", "9"].map(partition_of),
            wanted.map(PartitionIndex),
            "{partitioner}"
        );
        seen = jobs.len();
    }
}

#[tokio::test]
async fn a_forged_dead_letter_does_not_steer_a_replay_and_can_be_skipped() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.run("topic create payments");
    queue.run("topic config set jobs max.message.bytes=10000");
    let oversized = with_dlq_headers(
        Record::new(name(DEAD_LETTERS), incompressible(1, 50_000)),
        GROUP,
        TOPIC,
        0,
        0,
    );
    queue
        .produce([
            dead_letter(GROUP, TOPIC, 0, 1),
            dead_letter(GROUP, "payments", 0, 0),
            with_dlq_headers(dead_letter(GROUP, TOPIC, 0, 0), GROUP, "payments", 0, 0),
            dead_letter("others", TOPIC, 0, 0),
            Record::new(name(DEAD_LETTERS), "no letter"),
            dead_letter(GROUP, TOPIC, -1, 0),
            oversized,
            dead_letter(GROUP, TOPIC, 0, 2),
        ])
        .await;
    let (counts, report) = queue.replay("--skip-failed");
    assert_eq!(counts, [2, 2, 4, 0]);
    let failed = [0, 1, 2, 3].map(|at| report["failures"][at]["offset"].as_i64());
    assert_eq!(failed, [1, 2, 5, 6].map(Some));
    assert_eq!(queue.replay("").0, [0; 4]);
    assert_eq!(
        Vec::from_iter(queue.jobs(1).await.into_iter().filter_map(|it| it.value)),
        ["1", "2"]
    );
    let payments = queue.client().offset_bounds(&partition(&name("payments"), 0)).await;
    assert_eq!(payments.expect("the offsets"), (0, 0));
}

#[tokio::test]
async fn a_dead_letter_without_content_is_read_from_its_topic_or_reported() {
    let queue = OperatedQueue::created(WITHOUT_CONTENT, |_| {}).await;
    queue.write_batch(["a", "b", "c"].map(|value| Record::new(name(TOPIC), value)));
    queue.reject(0..3, 3).await;
    queue.run("topic trim jobs --offset 1 -y");
    let (counts, report) = queue.replay("--skip-failed");
    assert_eq!((counts, report["failures"][0]["offset"].as_i64()), ([2, 0, 1, 0], Some(0)));
    let values = Vec::from_iter(queue.jobs(1).await.into_iter().map(|it| it.value));
    assert_eq!(values, ["b", "c", "b", "c"].map(|value| Some(value.into())));
}

/// Regression: the position skipped such dead letters, so that a later replay could not bring them
/// back.
#[tokio::test]
async fn a_replay_stops_at_a_failure_and_continues_there_after_the_remedy() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.run("topic create mail");
    let subscribe = "group seek workers --topics mail --to start --execute";
    queue.run(subscribe);
    for (fault, remedy) in [
        ("topic delete mail -y", "topic undelete mail"),
        ("group delete-offsets workers --topics mail -y", subscribe),
        (
            "topic config set mail max.message.bytes=1000",
            "topic config unset mail max.message.bytes",
        ),
    ] {
        let mail = with_dlq_headers(
            Record::new(name(DEAD_LETTERS), incompressible(1, 5_000)),
            GROUP,
            "mail",
            0,
            0,
        );
        queue
            .produce([dead_letter(GROUP, TOPIC, 0, 0), mail, dead_letter(GROUP, TOPIC, 0, 1)])
            .await;
        queue.run(fault);
        assert_eq!(queue.replay("").0, [1, 0, 1, 2], "{fault}");
        let before = queue.client().read_as(&name(TOPIC), 1, Isolation::ReadUncommitted).await;
        queue.refuses("queue replay workers", 1, "--skip-failed");
        let after = queue.client().read_as(&name(TOPIC), 1, Isolation::ReadUncommitted).await;
        assert_eq!(after.expect("the jobs"), before.expect("the jobs"), "not even an aborted one");
        queue.run(remedy);
        assert_eq!(queue.replay("").0, [2, 0, 0, 0], "{remedy}");
    }
    assert_eq!(queue.jobs(1).await.len(), 6);
}

/// Regression: a job behind an open transaction counted as gone, and a dead letter behind one was
/// not counted at all.
#[tokio::test]
async fn an_open_transaction_ends_a_replay_without_a_loss() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let options = ProducerOptions { transactional_id: Some("open".into()), ..Default::default() };
    let producer = queue.client().producer(options).expect("a producer");
    producer.init_transactions().await.expect("it has an id");
    for topic in [TOPIC, DEAD_LETTERS] {
        producer.begin_transaction().expect("it begins");
        producer.write(Record::new(name(topic), "undecided")).await.expect("it is written");
        let empty = Record { value: None, ..dead_letter(GROUP, TOPIC, 0, 1) };
        queue.produce([Record::new(name(TOPIC), "job"), empty]).await;
        queue.refuses("queue replay workers --skip-failed", 1, "an open transaction holds back");
        producer.abort_transaction().await.expect("it ends");
        let has_ended =
            || queue.try_run("queue replay workers --dry-run").code.filter(|it| *it == 0);
        wait::until("the marker", LIMIT, has_ended).expect("it is written");
        assert_eq!(queue.replay("").0, [1, 0, 0, 0], "{topic}");
    }
}

#[tokio::test]
async fn a_replay_counts_the_dead_letters_that_were_deleted_before_it() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.produce((0..4).map(|offset| dead_letter(GROUP, TOPIC, 0, offset))).await;
    queue.replay("-n 1");
    queue.run("topic trim dlq.jobs --offset 3 -y");
    let (counts, report) = queue.replay("");
    assert_eq!((counts, report["deleted"].as_i64()), ([1, 0, 0, 0], Some(2)));
}

#[tokio::test]
async fn a_replay_says_that_a_share_group_has_the_name_of_its_position() {
    let queue = OperatedQueue::created("", |_| {}).await;
    for group in ["workers.replay", "workers.replay.kept"] {
        queue.run(&format!("queue create jobs -g {group}"));
        queue.refuses("queue replay workers", 1, &format!("\"{group}\", but a share group has"));
        queue.run(&format!("group delete {group} -y"));
    }
    assert_eq!(queue.replay("").0, [0; 4]);
}

/// Regression: all jobs went into one transaction, which timed out again and again.
#[tokio::test]
#[ignore = "slow: it outlasts a transaction"]
async fn a_replay_advances_under_a_low_quota() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let padded = |number| {
        dead_letter(GROUP, TOPIC, 0, number).header("noise", incompressible(number, 1_000))
    };
    queue.produce((0..300).map(padded)).await;
    queue.run("quota set --topic jobs --produce 5KiB");
    let output = queue.command("queue replay workers").output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(queue.replay("").0, [0; 4]);
}

/// Regression: the transaction timed out after 30 seconds, whatever `--timeout` said. An hour is
/// more than brokers allow.
#[tokio::test]
#[ignore = "slow: it outlasts a transaction"]
async fn a_longer_timeout_lets_a_large_job_pass_a_low_quota() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue
        .produce([dead_letter(GROUP, TOPIC, 0, 0).header("noise", incompressible(0, 300_000))])
        .await;
    queue.run("quota set --topic jobs --produce 5KiB");
    let output = queue.command("queue replay workers --timeout 1h").output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(queue.replay("").0, [0; 4]);
}

/// Makes a dead letter without content, and lets `reuse` free the offset of its job. A replay must
/// not mistake the next record at that offset for the job.
async fn assert_no_mistaken_replay(reuse: impl FnOnce(&mut OperatedQueue)) {
    let mut queue = OperatedQueue::created(WITHOUT_CONTENT, |_| {}).await;
    queue.write(1);
    queue.reject(0..1, 1).await;
    assert_eq!(queue.replay("--dry-run").0, [1, 0, 0, 0]);
    reuse(&mut queue);
    queue.produce([Record::new(name(TOPIC), "unrelated")]).await;
    let (counts, report) = queue.replay("");
    assert_eq!(counts, [0, 0, 1, 1]);
    assert!(report.to_string().contains("has another record now"), "{report}");
}

#[tokio::test]
async fn a_replay_does_not_mistake_a_record_of_a_recreated_topic_for_its_job() {
    assert_no_mistaken_replay(|queue| {
        queue.run("topic delete jobs -y");
        queue.run("queue create jobs -g workers");
    })
    .await;
}

#[tokio::test]
async fn a_replay_does_not_mistake_the_successor_of_a_lost_record_for_its_job() {
    assert_no_mistaken_replay(|queue| {
        queue.broker.stop().expect("it stops");
        let log = queue.broker.properties().log_dir().join("jobs-0");
        std::fs::remove_dir_all(log).expect("it is removed");
        queue.broker.restart().expect("it starts");
        queue.try_run("topic elect jobs --unclean -y");
    })
    .await;
}

#[tokio::test]
async fn a_job_that_fits_only_when_compressed_fits_again() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let options = ProducerOptions {
        compression: Compression::Gzip,
        request_bytes: 8 << 20,
        ..ProducerOptions::default()
    };
    let producer = queue.client().producer(options).expect("a producer");
    producer.write(Record::new(name(TOPIC), vec![b'x'; 3 << 20])).await.expect("it fits");
    queue.reject(0..1, 1).await;
    queue.run("topic trim jobs --offset 1 -y");
    assert_eq!(queue.replay("").0, [1, 0, 0, 0]);
    assert_eq!(queue.jobs(1).await[0].value.as_ref().map(|it| it.len()), Some(3 << 20));
}

#[tokio::test]
async fn a_replay_that_was_killed_continues_without_a_loss_or_a_repetition() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let mut slow = queue.begin_slow_replay().await;
    slow.kill().expect("it runs");
    slow.wait().expect("it ends");
    let [replayed, ..] = queue.replay("").0;
    assert!((1..3_000).contains(&replayed), "{replayed}");
    queue.assert_replayed_once_and_in_order().await;
}

#[tokio::test]
async fn a_signal_aborts_the_transaction_of_its_own_replay_only() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue
        .produce([dead_letter(GROUP, TOPIC, 0, 0).header("noise", incompressible(0, 900_000))])
        .await;
    let transaction = || queue.try_run("txn describe workers.replay -o json").out;
    // A quota stalls each replay after it has written the job. The timeout tells their transactions
    // apart.
    let [first, mut second] = [840_000, 900_000].map(|ms| {
        queue.run(&format!("quota set --client slow-{ms} --produce 1kB"));
        let words = format!("queue replay workers -X client.id=slow-{ms} --timeout {ms}ms");
        let child = queue.command(&words).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let has_job = || {
            let it: Value = serde_json::from_str(&transaction()).ok()?;
            (it[0]["timeout_ms"] == ms && it.to_string().contains(TOPIC)).then_some(())
        };
        wait::until("the job", LIMIT, has_job).expect("it is written");
        child.expect("it starts")
    });
    signal::interrupt(first.id());
    let error = String::from_utf8(first.wait_with_output().expect("it ends").stderr).expect("text");
    assert!(error.contains("the replay was interrupted"), "{error}");
    assert!(transaction().contains("Ongoing"), "{}", transaction());

    // The terminal closes, and more signals arrive, while the abort waits for the broker.
    signal::freeze(queue.broker.pid());
    signal::interrupt(second.id());
    let notice = BufReader::new(second.stderr.take().expect("a pipe")).lines().next();
    assert!(notice.expect("a line").expect("text").contains("aborting"));
    drop(second.stdout.take());
    signal::hang_up(second.id());
    signal::terminate(second.id());
    signal::thaw(queue.broker.pid());
    assert_eq!(second.wait().expect("it ends").code(), Some(1));
    assert!(transaction().contains("Empty"), "{}", transaction());
    assert_eq!(queue.replay("").0, [1, 0, 0, 0]);
}

#[tokio::test]
async fn an_unfinished_replay_from_the_start_says_how_to_continue() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.produce((0..3).map(|offset| dead_letter(GROUP, TOPIC, 0, offset))).await;
    let (_, closed) = std::io::pipe().expect("a pipe");
    for (options, out) in [("", Stdio::null()), (" -q", Stdio::null()), ("", closed.into())] {
        let mut replay = queue.command(&format!("queue replay workers --from-start -n 1{options}"));
        let output = replay.stdout(out).output().expect("it runs");
        let error = String::from_utf8(output.stderr).expect("text");
        assert!(error.contains("omit --from-start"), "{options}: {error}");
        assert_eq!(queue.replay("").0, [2, 0, 0, 0]);
    }
    // A report without a job does not show that nothing has changed.
    let output = queue.try_run("queue replay workers --from-start -n 0");
    assert!(output.err.contains("omit --from-start"), "{output:?}");
}

#[tokio::test]
async fn a_replay_names_a_dead_letter_before_it_skips_it() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.run("topic config set jobs max.message.bytes=1000");
    let oversized = dead_letter(GROUP, TOPIC, 0, 0).header("noise", incompressible(0, 5_000));
    for (offset, failing) in [dead_letter(GROUP, "gone", 0, 0), oversized].into_iter().enumerate() {
        queue.produce([failing]).await;
        let words = "queue replay workers --skip-failed -q -o csv";
        let (_, closed) = std::io::pipe().expect("a pipe");
        let without_stderr = queue.command(words).stderr(closed).output().expect("it runs");
        assert_eq!(without_stderr.status.code(), Some(1));
        queue.refuses(words, 1, &format!("cannot replay offset {offset} of dlq.jobs-0"));
        assert_eq!(queue.replay("").0, [0; 4]);
    }
}

/// Regression: the replay committed its position in the new topic, so the next one skipped the
/// first dead letters there.
#[tokio::test]
async fn a_replay_stops_if_its_dead_letter_topic_is_recreated() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let slow = queue.begin_slow_replay().await;
    signal::freeze(slow.id());
    queue.recreate_dead_letter_topic(3_000).await;
    queue.run("quota unset --client slow");
    signal::thaw(slow.id());
    let error = String::from_utf8(slow.wait_with_output().expect("it ends").stderr).expect("text");
    assert_eq!(queue.replay("").0, [3_000, 0, 0, 0]);
    assert!(error.contains("was deleted during the replay"), "{error}");
}

#[tokio::test]
async fn a_replay_refuses_the_position_of_another_topic() {
    let queue = OperatedQueue::created("", |_| {}).await;
    queue.produce([dead_letter(GROUP, TOPIC, 0, 0)]).await;
    queue.replay("");
    let admin = queue.client().admin();
    for (group, remedy) in [
        ("workers.replay", "group seek workers.replay --topics dlq.jobs --to 1 --execute"),
        ("workers.replay.kept", "queue replay workers --from-start -n 1"),
    ] {
        let late = admin.committed_offsets(group).await.expect("the position");
        let late = late.into_iter().filter_map(|(partition, it)| Some((partition, it?))).collect();
        queue.recreate_dead_letter_topic(3).await;
        admin.commit_offsets(group, &late).await.expect("it arrives after the deletion");
        queue.refuses("queue replay workers", 1, "belongs to another topic");
        queue.run(remedy);
        assert_eq!(queue.replay("").0, [2, 0, 0, 0], "{group}");
    }
}

#[tokio::test]
async fn a_replay_names_the_setting_that_limits_its_timeout() {
    let queue =
        OperatedQueue::created("", |it| _ = it.set("transaction.max.timeout.ms", "60000")).await;
    queue.refuses("queue replay workers --timeout 2m", 1, "raise transaction.max.timeout.ms");
    assert_eq!(queue.replay("--timeout 1m").0, [0; 4]);
}

#[tokio::test]
async fn a_second_replay_fences_the_first() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let slow = queue.begin_slow_replay().await;
    queue.replay("");
    queue.run("quota unset --client slow");
    let error = String::from_utf8(slow.wait_with_output().expect("it ends").stderr).expect("text");
    assert!(error.contains("another replay has taken over"), "{error}");
    queue.assert_replayed_once_and_in_order().await;
}

/// The deletion of the group stands for the expiry of its offsets.
#[tokio::test]
async fn the_position_of_an_interrupted_replay_does_not_expire_silently() {
    let queue = OperatedQueue::created("", |_| {}).await;
    let mut slow = queue.begin_slow_replay().await;
    slow.kill().expect("it runs");
    slow.wait().expect("it ends");
    // `txn terminate` would refuse if the replay has died between two transactions.
    queue.client().admin().fence_producer("workers.replay").await.expect("it is fenced");
    queue.run("group delete workers.replay -y");
    let advice =
        "group seek workers.replay --to-group workers.replay.kept --topics dlq.jobs --execute";
    queue.refuses("queue replay workers", 1, advice);
    queue.run(advice);
    assert_eq!(queue.replay("").0, [3_000, 0, 0, 0]);
}

#[tokio::test]
#[ignore = "slow: offsets last at least a minute"]
async fn the_position_outlives_the_retention_of_offsets() {
    let queue = OperatedQueue::created("", |it| {
        it.set("offsets.retention.minutes", "1").set("offsets.retention.check.interval.ms", "1000");
    })
    .await;
    queue.produce([dead_letter(GROUP, TOPIC, 0, 0)]).await;
    assert_eq!(queue.replay("").0, [1, 0, 0, 0]);
    let admin = queue.client().admin();
    let has_expired =
        async || admin.committed_offsets("workers.replay").await.is_ok_and(|it| it.is_empty());
    wait::until_async("the expiry", 3 * LIMIT, has_expired).await.expect("they expire");
    queue.produce([dead_letter(GROUP, TOPIC, 0, 1)]).await;
    assert_eq!(queue.replay("").0, [1, 0, 0, 0]);
}
