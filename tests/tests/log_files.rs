//! `sapwood log dump` and `sapwood log verify`, with intact files and with each kind of damage. Also `kafka-dump-log`, whose output must
//! match that of Kafka's own tool for both intact and damaged files.

use anyhow::Result;
use client::admin::NewTopic;
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use client::producer::Record;
use protocol::StrBytes;
use protocol::messages::{self, ConsumerGroupHeartbeatRequest, GroupId};
use sapwood_tests::peers::KafkaTools;
use sapwood_tests::process::{Sapwood, binary};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::TestClient;
use serde_json::Value;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Enough for three segments of the smallest size.
const RECORDS: usize = 1200;
const RECORD_BYTES: usize = 2000;
const FIRST: &str = "00000000000000000000";

/// Starts a broker with a topic of one partition and three segments, a classic group, a group of the consumer protocol, and transactions.
async fn filled() -> Result<Sapwood> {
    let broker = Sapwood::start()?;
    let client = TestClient::to(broker.address());
    let topic = NewTopic::new("kept").partitions(1).config("segment.bytes", (1 << 20).to_string());
    let name = client.create(topic).await?;
    let record = |number: usize| {
        let value = format!("{number:0>RECORD_BYTES$}");
        Record::new(name.clone(), value).key(number.to_string())
    };
    client.write((0..RECORDS).map(record)).await?;
    let mut options = ConsumerOptions::in_group("readers");
    options.reset = Some(OffsetAt::Start);
    let mut consumer = Consumer::new(client.cluster(), options);
    consumer.subscribe(vec![name])?;
    while consumer.poll(Duration::from_millis(100)).await?.is_empty() {}
    consumer.close().await?;
    join_consumers(&broker);
    let coins = client.create(NewTopic::new("coins").partitions(1)).await?;
    client.leave_open("payer", Record::new(coins.clone(), "open")).await?;
    let bank = client.leave_open("bank", Record::new(coins, "committed")).await?;
    bank.commit_transaction().await?;
    Ok(broker)
}

/// Adds a member that subscribes to one topic by name and to others by pattern, so that the coordinator writes a record of each kind.
fn join_consumers(broker: &Sapwood) {
    let text = StrBytes::from_static_str;
    let joins = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("consumers")))
        .with_member_id(text("one"))
        .with_rebalance_timeout_ms(60_000)
        .with_topic_partitions(Some(Vec::new()))
        .with_subscribed_topic_names(Some(vec![messages::TopicName(text("kept"))]))
        .with_subscribed_topic_regex(Some(text("ke.*")));
    let joined = RawClient::connect(broker.address()).ask(1, &joins);
    assert_eq!(joined.error_code, 0, "{joined:?}");
}

/// A partition of a stopped broker. Tests damage copies of it.
struct StoppedLog {
    _broker: Sapwood,
    folder: PathBuf,
}

impl StoppedLog {
    async fn stopped() -> Self {
        let mut broker = filled().await.expect("a broker with records");
        broker.stop().expect("the broker stops");
        let folder = broker.properties().log_dir().join("kept-0");
        Self { _broker: broker, folder }
    }

    /// Damages a copy of the partition with `damage`, and returns the result of `sapwood log verify`.
    fn after_damage(&self, damage: impl FnOnce(&Path)) -> (Option<i32>, String) {
        let dir = TempDir::new().expect("a directory for the copy");
        let copy = dir.path().join("kept-0");
        fs::create_dir(&copy).expect("the copy's folder");
        for entry in fs::read_dir(&self.folder).expect("the folder").flatten() {
            fs::copy(entry.path(), copy.join(entry.file_name())).expect("a file is copied");
        }
        damage(&copy);
        log(&["verify"], &copy)
    }
}

/// Runs `sapwood log …` on a path, and returns its exit code and output.
fn log(arguments: &[&str], path: &Path) -> (Option<i32>, String) {
    let mut command = Command::new(binary().expect("the binary"));
    let output = command.arg("log").args(arguments).arg(path).output().expect("sapwood runs");
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(printed).expect("text"))
}

fn json_lines(arguments: &[&str], path: &Path) -> Vec<Value> {
    let (code, printed) = log(arguments, path);
    assert_eq!(code, Some(0), "{printed}");
    printed.lines().map(|line| serde_json::from_str(line).expect("a line of JSON")).collect()
}

fn overwrite(path: &Path, at: u64, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(path).expect("the file");
    file.write_all_at(bytes, at).expect("damage the file");
}

/// The position of the second batch in a segment.
fn second_batch(segment: &Path) -> u64 {
    let batches = json_lines(&["dump", "-o", "json"], segment);
    batches[1]["position"].as_u64().expect("a position")
}

#[tokio::test]
async fn the_logs_of_a_running_broker_can_be_verified() {
    let broker = filled().await.expect("a broker with records");
    let dir = broker.properties().log_dir();
    let (code, printed) = log(&["verify"], &dir);
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("kept-0: offsets 0..1199, 3 segments, "), "{printed}");
    assert!(
        printed.contains(", 1200 records, ") && printed.contains("__consumer_offsets-"),
        "{printed}"
    );

    let (code, printed) = log(&["verify", "-o", "json"], &dir);
    let report: Value = serde_json::from_str(&printed).expect("one document");
    assert_eq!((code, &report["ok"]), (Some(0), &Value::Bool(true)), "{report}");

    let (code, printed) = log(&["dump"], &dir.join("kept-0"));
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains(" bytes preallocated\n"), "{printed}");

    let client = TestClient::to(broker.address());
    let name = protocol::ids::TopicName::new("kept").expect("a topic name");
    let writing = tokio::spawn(async move {
        let record = |number: usize| Record::new(name.clone(), format!("{number:0>900}"));
        for _ in 0..20 {
            client.write((0..200).map(record)).await.expect("the records are acknowledged");
        }
    });
    while !writing.is_finished() {
        let verified = tokio::task::spawn_blocking({
            let dir = dir.clone();
            move || log(&["verify"], &dir)
        });
        let (code, printed) = verified.await.expect("verify ends");
        assert_eq!(code, Some(0), "{printed}");
    }
    writing.await.expect("the writer succeeds");
}

#[tokio::test]
async fn every_kind_of_file_is_dumped_as_text_and_json() {
    let kept = StoppedLog::stopped().await;
    let segment = kept.folder.join(format!("{FIRST}.log"));
    let lines = json_lines(&["dump", "-o", "json", "--print-data-log"], &segment);
    assert_eq!((&lines[0]["kind"], &lines[0]["is_valid"]), (&"batch".into(), &true.into()));
    assert_eq!((&lines[1]["offset"], &lines[1]["key"]), (&0.into(), &"0".into()));
    assert!(lines.iter().all(|line| line["kind"] != "free"), "preallocated space must be freed");
    let some = json_lines(&["dump", "-o", "json", "--max-bytes", "40000"], &segment);
    assert!(!some.is_empty() && some.len() < lines.len() && some[0] == lines[0]);

    let (code, printed) = log(&["dump", "--deep-iteration"], &kept.folder);
    assert_eq!(code, Some(0), "{printed}");
    for words in [
        "batch 0..",
        "    0  20",
        "key 1 bytes  value 2000 bytes",
        "offset ",
        "  position ",
        "producer 0 epoch 0  seq ",
        "epoch 0 from offset 0",
        "topic id ",
    ] {
        assert!(printed.contains(words), "{words:?} is missing from\n{printed}");
    }

    let dir = kept.folder.parent().expect("the log dir");
    let all = json_lines(&["dump", "-o", "json", "--offsets-decoder"], dir);
    let commits: Vec<_> = all
        .iter()
        .filter(|line| line["key"]["topic"] == "kept" && !line["value"].is_null())
        .collect();
    assert_eq!(commits[0]["key"]["group"], "readers");
    assert!(commits[0]["value"]["offset"].as_i64().is_some_and(|offset| offset > 0));
    let all_transactions = json_lines(&["dump", "-o", "json", "--transaction-log-decoder"], dir);
    let is_committed = |line: &&Value| line["value"]["transactionStatus"] == "PrepareCommit";
    let committed = all_transactions.iter().find(is_committed).expect("a transaction");
    assert_eq!(committed["key"]["transactionalId"], "bank");
    let is_of_consumers = |line: &&Value| line["key"]["groupId"] == "consumers";
    assert!(all.iter().filter(is_of_consumers).any(|line| line["value"]["clientHost"].is_string()));
    assert!(all.iter().any(|line| line["key"]["regularExpression"] == "ke.*"));
    assert!(all.iter().any(|line| line["kind"] == "identity" && line["node_id"] == 1));
}

#[tokio::test]
async fn files_are_printed_in_every_suitable_format() {
    let kept = StoppedLog::stopped().await;
    let printed = |arguments: &[&str], path: &Path| {
        let (code, printed) = log(arguments, path);
        assert_eq!(code, Some(0), "{arguments:?}: {printed}");
        printed
    };
    let folder = kept.folder.display();
    assert_eq!(printed(&["verify", "-o", "name"], &kept.folder), format!("{folder}\n"));
    let csv = printed(&["verify", "--output", "csv"], &kept.folder);
    let columns = "folder,segments,batches,records,bytes,holes,first_offset,last_offset,problems\n";
    assert!(csv.starts_with(&format!("{columns}{folder},3,")), "{csv}");
    assert!(csv.ends_with(",0,0,1199,0\n"), "{csv}");
    assert!(printed(&["verify", "--format", "yaml"], &kept.folder).starts_with("ok: true\n"));
    assert!(printed(&["verify", "-o", "wide"], &kept.folder).ends_with(": ok\n"));

    let epochs = kept.folder.join("leader-epoch-checkpoint");
    let heading = format!("{}\n", epochs.display());
    let words = "  epoch 0 from offset 0\n";
    assert_eq!(printed(&["dump", "-o", "wide"], &epochs), format!("{heading}{words}"));
    assert_eq!(printed(&["dump", "--no-headers"], &epochs), words);
    let item =
        format!("- file: {}\n  kind: epoch\n  epoch: 0\n  start_offset: 0\n", epochs.display());
    assert_eq!(printed(&["dump", "-o", "yaml"], &epochs), item);
    for columns in ["csv", "name"] {
        let (code, printed) = log(&["dump", "-o", columns], &epochs);
        assert_eq!(code, Some(2), "{printed}");
        assert!(printed.contains("no common columns"), "{printed}");
    }
}

#[tokio::test]
async fn verify_reports_what_is_damaged_and_where() {
    let kept = StoppedLog::stopped().await;
    let name = |suffix: &str| format!("{FIRST}.{suffix}");
    let (code, printed) = kept.after_damage(|_| ());
    assert_eq!(code, Some(0), "{printed}");

    let at = second_batch(&kept.folder.join(name("log")));
    let (code, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("log")), at + 100, b"damaged"));
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains(&format!("{}, byte {at}, offset ", name("log"))), "{printed}");
    assert!(printed.contains("the batch's checksum is "), "{printed}");
    assert!(printed.ends_with("error: 1 problem was found\n"), "{printed}");

    let (_, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("log")), at + 16, &[7]));
    assert!(printed.contains(&format!("byte {at}: unsupported record format 7;")), "{printed}");
    assert!(printed.contains("bytes from here on cannot be read"), "{printed}");

    let (_, printed) = kept.after_damage(|folder| {
        let file = folder.join(name("log"));
        let torn = fs::File::options().write(true).open(file).expect("the segment");
        torn.set_len(at + 1000).expect("truncate the file");
    });
    assert!(
        printed.contains("bytes is truncated at byte 1000; the 1000 bytes from here"),
        "{printed}"
    );

    // The checksum of a batch does not cover its leader epoch.
    let (_, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("log")), at + 12, &[0, 0, 0, 5]));
    assert!(printed.contains("a batch of leader epoch 0 follows one of epoch 5"), "{printed}");
    assert!(printed.contains("leader-epoch-checkpoint, offset "), "{printed}");

    let (_, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("log")), at, &[0; 8]));
    assert!(printed.contains("a batch begins at offset 0, after one that ends at "), "{printed}");

    let (_, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("index")), 4, &[0, 0, 0, 1]));
    assert!(printed.contains("entry 0: no batch begins at byte 1 of the segment"), "{printed}");

    let (_, printed) =
        kept.after_damage(|folder| overwrite(&folder.join(name("timeindex")), 0, &[0; 8]));
    assert!(printed.contains("entry 0: the latest timestamp up to offset "), "{printed}");
}

#[tokio::test]
async fn verify_reports_damaged_and_missing_small_files() {
    let kept = StoppedLog::stopped().await;
    let (code, printed) = kept.after_damage(|folder| {
        fs::remove_file(folder.join("leader-epoch-checkpoint")).expect("the file existed");
    });
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains("leader-epoch-checkpoint: the file is missing"), "{printed}");

    let (_, printed) = kept.after_damage(|folder| {
        let files = fs::read_dir(folder).expect("the folder").flatten();
        let mut snapshots = files.map(|entry| entry.path());
        let is_snapshot = |path: &PathBuf| path.extension().is_some_and(|end| end == "snapshot");
        let snapshot = snapshots.find(is_snapshot).expect("a clean shutdown writes a snapshot");
        overwrite(&snapshot, 12, b"damaged");
        fs::write(folder.join("partition.metadata"), "version: 0\nnonsense\n").expect("written");
        fs::write(folder.join(format!("{FIRST}.txnindex")), [1; 33]).expect("written");
    });
    assert!(printed.contains(".snapshot: the file has CRC-32C "), "{printed}");
    assert!(printed.contains("partition.metadata: "), "{printed}");
    assert!(printed.contains(".txnindex: 33 bytes are not a multiple"), "{printed}");

    let dir = kept.folder.parent().expect("the log dir");
    fs::write(dir.join("recovery-point-offset-checkpoint"), "0\n9\n").expect("written");
    let (code, printed) = log(&["verify"], dir);
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains("recovery-point-offset-checkpoint: "), "{printed}");
}

#[test]
fn paths_without_a_partition_are_rejected() {
    let dir = TempDir::new().expect("a directory");
    let (code, printed) = log(&["verify"], dir.path());
    assert_eq!(code, Some(3), "{printed}");
    assert!(printed.contains("is not a partition or log dir"), "{printed}");
    let (code, printed) = log(&["dump"], &dir.path().join("missing"));
    assert_eq!(code, Some(3), "{printed}");
    assert!(printed.starts_with("error: there is no "), "{printed}");
    fs::write(dir.path().join("notes.txt"), "x").expect("written");
    let (code, printed) = log(&["dump"], &dir.path().join("notes.txt"));
    assert_eq!(code, Some(2), "{printed}");
}

const DUMP_LOG: &str = "org.apache.kafka.tools.DumpLogSegments";

/// Compares the output of Kafka's tool and ours for files in a folder, except for stack traces.
fn compare(kafka: &mut KafkaTools, folder: &Path, files: &str, options: &[&str]) {
    let file = |name: &str| folder.join(name).display().to_string();
    let files: Vec<String> = files.split(' ').map(file).collect();
    let mut arguments = vec!["--files".to_owned(), files.join(",")];
    arguments.extend(options.iter().map(|option| (*option).to_owned()));
    let theirs = kafka.run(DUMP_LOG, &arguments).expect("Kafka's tool ends");
    let mut command = Command::new(binary().expect("the binary"));
    std::os::unix::process::CommandExt::arg0(&mut command, "kafka-dump-log.sh");
    let ours = command.args(&arguments).output().expect("our tool ends");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    let (out, err) = (text(ours.stdout), text(ours.stderr));
    let is_trace = |line: &&str| line.starts_with("\tat ") || line.starts_with("Exception in ");
    let lines = |text: &str| -> Vec<String> {
        text.lines().filter(|line| !is_trace(line)).map(str::to_owned).collect()
    };
    assert_eq!(out, theirs.out, "{arguments:?}");
    if theirs.code == 0 {
        assert_eq!(lines(&err), lines(&theirs.err), "{arguments:?}");
    }
    assert_eq!(ours.status.code(), Some(theirs.code), "{arguments:?}\n{err}");
}

#[tokio::test]
async fn kafka_dump_log_prints_the_same_as_kafkas_own_tool() {
    let kept = StoppedLog::stopped().await;
    let mut kafka = KafkaTools::start().expect("Kafka's tools");
    let segments = fs::read_dir(&kept.folder).expect("the folder").flatten();
    let mut names: Vec<String> =
        segments.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    let all = names.join(" ");
    let (log, index, times) =
        (format!("{FIRST}.log"), format!("{FIRST}.index"), format!("{FIRST}.timeindex"));
    let both = format!("{index} {times}");
    let mut same = |folder: &Path, files: &str, options: &[&str]| {
        compare(&mut kafka, folder, files, options);
    };
    same(&kept.folder, &all, &[]);
    same(&kept.folder, &all, &["--deep-iteration", "--verify-index-only"]);
    same(&kept.folder, &log, &["--print-data-log", "--max-bytes", "60000"]);
    same(&kept.folder, &log, &["--print-data-log", "--skip-record-metadata"]);
    same(&kept.folder, &both, &["--index-sanity-check"]);
    let offsets = kept.folder.with_file_name("__consumer_offsets-0");
    for number in 0..4 {
        let folder = offsets.with_file_name(format!("__consumer_offsets-{number}"));
        same(&folder, &log, &["--offsets-decoder"]);
        let folder = offsets.with_file_name(format!("__transaction_state-{number}"));
        same(&folder, &log, &["--transaction-log-decoder"]);
    }

    let at = second_batch(&kept.folder.join(&log));
    let mut after_damage =
        |file: &str, position: u64, bytes: &[u8], shown: &str, options: &[&str]| {
            kept.after_damage(|folder| {
                overwrite(&folder.join(file), position, bytes);
                same(folder, shown, options);
            });
        };
    after_damage(&log, at + 100, b"damaged", &log, &[]);
    after_damage(&log, at, &[0; 8], &log, &["--deep-iteration"]);
    after_damage(&log, at + 16, &[7], &log, &[]);
    after_damage(&log, at + 8, &[0xff; 4], &log, &[]);
    after_damage(&index, 4, &[0, 0, 0, 1], &both, &[]);
    after_damage(&index, 0, &[0, 0, 0, 1, 0, 0, 0, 0], &both, &[]);
    after_damage(&times, 0, &[0; 8], &times, &[]);
    after_damage(&times, 8, &[0, 0, 7, 7], &times, &[]);
    after_damage(&times, 0, &[0x7f], &times, &["--index-sanity-check"]);
}
