//! `sapwood log dump` and `sapwood log verify`, with intact files and with each kind of damage.

use client::producer::Record;
use sapwood_tests::fixtures::log_files::{
    FIRST, StoppedLog, filled, json_lines, log, overwrite, second_batch,
};
use sapwood_tests::process::run_sapwood;
use sapwood_tests::test_client::TestClient;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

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
    let stopped_log = StoppedLog::stopped().await;
    let segment = stopped_log.subdir.join(format!("{FIRST}.log"));
    let lines = json_lines(&["dump", "-o", "json", "--print-data-log"], &segment);
    assert_eq!((&lines[0]["kind"], &lines[0]["is_valid"]), (&"batch".into(), &true.into()));
    assert_eq!((&lines[1]["offset"], &lines[1]["key"]), (&0.into(), &"0".into()));
    assert!(lines.iter().all(|line| line["kind"] != "free"), "preallocated space must be freed");
    let some = json_lines(&["dump", "-o", "json", "--max-bytes", "40000"], &segment);
    assert!(!some.is_empty() && some.len() < lines.len() && some[0] == lines[0]);

    let (code, printed) = log(&["dump", "--deep-iteration"], &stopped_log.subdir);
    assert_eq!(code, Some(0), "{printed}");
    for words in [
        "batch 0..",
        "    0  20",
        "key 1 bytes  value 2000 bytes",
        "offset ",
        "  position ",
        " epoch 0  seq ",
        "epoch 0 from offset 0",
        "topic id ",
    ] {
        assert!(printed.contains(words), "{words:?} is missing from\n{printed}");
    }

    let dir = stopped_log.subdir.parent().expect("the log dir");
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
async fn a_trimmed_log_is_intact() {
    let mut broker = filled().await.expect("a broker with records");
    run_sapwood(&broker.address().to_string(), "topic trim kept -o 100 --yes").expect("a trim");
    broker.stop().expect("a clean shutdown");
    let (code, printed) = log(&["verify"], &broker.properties().log_dir());
    assert_eq!(code, Some(0), "{printed}");
}

#[tokio::test]
async fn a_missing_segment_is_reported() {
    let stopped_log = StoppedLog::stopped().await;
    let files = std::fs::read_dir(&stopped_log.subdir).expect("the directory").flatten();
    let mut segments: Vec<_> = files.map(|file| file.path()).collect();
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.sort();
    std::fs::remove_file(&segments[1]).expect("the middle segment");
    let (code, printed) = log(&["verify"], &stopped_log.subdir);
    assert!(code != Some(0) && printed.contains("up to this segment are missing"), "{printed}");
}

#[tokio::test]
async fn files_are_printed_in_every_suitable_format() {
    let stopped_log = StoppedLog::stopped().await;
    let printed = |arguments: &[&str], path: &Path| {
        let (code, printed) = log(arguments, path);
        assert_eq!(code, Some(0), "{arguments:?}: {printed}");
        printed
    };
    let subdir = stopped_log.subdir.display();
    assert_eq!(printed(&["verify", "-o", "name"], &stopped_log.subdir), format!("{subdir}\n"));
    let csv = printed(&["verify", "--output", "csv"], &stopped_log.subdir);
    let columns =
        "directory,segments,batches,records,bytes,gaps,first_offset,last_offset,problems\n";
    assert!(csv.starts_with(&format!("{columns}{subdir},3,")), "{csv}");
    assert!(csv.ends_with(",0,0,1199,0\n"), "{csv}");
    assert!(
        printed(&["verify", "--format", "yaml"], &stopped_log.subdir).starts_with("ok: true\n")
    );
    assert!(printed(&["verify", "-o", "wide"], &stopped_log.subdir).ends_with(": ok\n"));

    let epochs = stopped_log.subdir.join("leader-epoch-checkpoint");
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
    let stopped_log = StoppedLog::stopped().await;
    let name = |suffix: &str| format!("{FIRST}.{suffix}");
    let (code, printed) = stopped_log.after_damage(|_| ());
    assert_eq!(code, Some(0), "{printed}");

    let at = second_batch(&stopped_log.subdir.join(name("log")));
    let (code, printed) = stopped_log
        .after_damage(|subdir| overwrite(&subdir.join(name("log")), at + 100, b"damaged"));
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains(&format!("{}, byte {at}, offset ", name("log"))), "{printed}");
    assert!(printed.contains("the batch's checksum is "), "{printed}");
    assert!(printed.ends_with("error: 1 problem was found\n"), "{printed}");

    let (_, printed) =
        stopped_log.after_damage(|subdir| overwrite(&subdir.join(name("log")), at + 16, &[7]));
    assert!(printed.contains(&format!("byte {at}: unsupported record format 7;")), "{printed}");
    assert!(printed.contains("bytes from here on cannot be read"), "{printed}");

    let (_, printed) = stopped_log.after_damage(|subdir| {
        let file = subdir.join(name("log"));
        let torn = fs::File::options().write(true).open(file).expect("the segment");
        torn.set_len(at + 1000).expect("truncate the file");
    });
    assert!(
        printed.contains("bytes is truncated at byte 1000; the 1000 bytes from here"),
        "{printed}"
    );

    // The checksum of a batch does not cover its leader epoch.
    let (_, printed) = stopped_log
        .after_damage(|subdir| overwrite(&subdir.join(name("log")), at + 12, &[0, 0, 0, 5]));
    assert!(printed.contains("a batch of leader epoch 0 follows one of epoch 5"), "{printed}");
    assert!(printed.contains("leader-epoch-checkpoint, offset "), "{printed}");

    let (_, printed) =
        stopped_log.after_damage(|subdir| overwrite(&subdir.join(name("log")), at, &[0; 8]));
    assert!(printed.contains("a batch begins at offset 0, after one that ends at "), "{printed}");

    let (_, printed) =
        stopped_log.after_damage(|subdir| overwrite(&subdir.join(name("index")), 4, &[0, 0, 0, 1]));
    assert!(printed.contains("entry 0: no batch begins at byte 1 of the segment"), "{printed}");

    let (_, printed) =
        stopped_log.after_damage(|subdir| overwrite(&subdir.join(name("timeindex")), 0, &[0; 8]));
    assert!(printed.contains("entry 0: the latest timestamp up to offset "), "{printed}");
}

#[tokio::test]
async fn verify_reports_damaged_and_missing_small_files() {
    let stopped_log = StoppedLog::stopped().await;
    let (code, printed) = stopped_log.after_damage(|subdir| {
        fs::remove_file(subdir.join("leader-epoch-checkpoint")).expect("the file existed");
    });
    assert_eq!(code, Some(1), "{printed}");
    assert!(printed.contains("leader-epoch-checkpoint: the file is missing"), "{printed}");

    let (_, printed) = stopped_log.after_damage(|subdir| {
        let files = fs::read_dir(subdir).expect("the directory").flatten();
        let mut snapshots = files.map(|entry| entry.path());
        let is_snapshot = |path: &PathBuf| path.extension().is_some_and(|end| end == "snapshot");
        let snapshot = snapshots.find(is_snapshot).expect("a clean shutdown writes a snapshot");
        overwrite(&snapshot, 12, b"damaged");
        fs::write(subdir.join("partition.metadata"), "version: 0\nnonsense\n").expect("written");
        fs::write(subdir.join(format!("{FIRST}.txnindex")), [1; 33]).expect("written");
    });
    assert!(printed.contains(".snapshot: the file has CRC-32C "), "{printed}");
    assert!(printed.contains("partition.metadata: "), "{printed}");
    assert!(printed.contains(".txnindex: 33 bytes are not a multiple"), "{printed}");

    let dir = stopped_log.subdir.parent().expect("the log dir");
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
