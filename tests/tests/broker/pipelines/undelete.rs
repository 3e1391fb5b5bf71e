//! Undelete and deletion protection. The simulation covers clusters and their faults.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use client::producer::Record;
use protocol::ids::{TimestampMs, TopicId};
use sapwood_tests::process::wait;

use super::{LIMIT, Pipeline, assert_has, name};

/// Checks that the broker has logged this message with this label.
fn assert_logged(pipeline: &mut Pipeline, message: &str, label: &str) {
    let log = pipeline.0.child().output();
    let message = format!(r#""message":"{message}""#);
    assert!(log.lines().any(|line| line.contains(&message) && line.contains(label)), "{log}");
}

#[tokio::test]
async fn a_topic_is_undeleted_beside_its_successor_after_a_crash() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create logs -c retention.ms=3d");
    pipeline.write("logs", 10, 10).await;
    pipeline.run("topic trim logs --offset 2 -y");
    assert_logged(&mut pipeline, "deleted records on request", r#""partition":"logs-0""#);
    pipeline.run("topic consume logs -g indexers -n 4");
    let before = pipeline.run("topic consume logs -e -J");
    pipeline.run("topic delete logs -y");
    assert_logged(&mut pipeline, "deleted a topic", r#""topic":"logs""#);
    pipeline.run("topic create logs");
    pipeline.write("logs", 1, 5).await;
    pipeline.0.kill();
    pipeline.0.restart().expect("it starts again");

    assert_eq!(pipeline.rows("topic list --deleted")[0]["name"], "logs");
    assert_has(&pipeline.fail("topic undelete logs"), "--as");
    assert_has(&pipeline.run("topic undelete logs --as old"), "undeleted topic \"logs\"");
    assert_eq!(pipeline.run("topic consume old -e -J"), before.replace("\"logs\"", "\"old\""));
    assert_eq!(pipeline.run("topic consume logs -e"), "xxxxx\n");
    assert_has(&pipeline.run("topic config list old"), "259200000");
    let lag = pipeline.rows("group lag indexers -t");
    assert_eq!(
        (lag.len(), &lag[0]["topic"], &lag[0]["lag"]),
        (1, &"old".into(), &4.into()),
        "{lag:?}"
    );
    assert_has(&pipeline.fail("topic undelete logs"), "no deleted topic has the name");
}

#[tokio::test]
async fn a_purge_leaves_no_file_and_protection_refuses_every_deletion() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create a b kept -c deletion.protection=false");
    pipeline.run("topic alter kept -c deletion.protection=true");
    assert_has(&pipeline.fail("topic delete kept -y"), "deletion.protection=true");
    assert_has(&pipeline.fail("topic delete kept --dry-run"), "deletion.protection=true");
    let file = tempfile::NamedTempFile::new().expect("a file");
    let prune = |topics: &str| {
        std::fs::write(file.path(), format!("topics: [{topics}]\n")).expect("it is written");
        format!("cluster apply {} --prune -y", file.path().display())
    };
    assert_has(
        &pipeline.fail(&prune("{name: a, partitions: 1, replicas: 1}")),
        "nothing was changed",
    );
    pipeline.run(&prune(
        "{name: a, partitions: 1, replicas: 1}, {name: kept, partitions: 1, replicas: 1}",
    ));
    assert_has(&pipeline.fail("topic delete kept -y"), "deletion.protection=true");
    assert_eq!(pipeline.run("topic list -o name"), "a\nkept\n");

    pipeline.run("topic delete a --purge -y");
    assert_eq!(pipeline.run("topic list --deleted -o name"), "b\n");
    assert_has(&pipeline.fail("topic purge b"), "--yes");
    pipeline.run("topic purge b -y");
    let is_gone =
        || (pipeline.subdirs("a-").is_empty() && pipeline.subdirs("b-").is_empty()).then_some(());
    wait::until("the files to be deleted", LIMIT, is_gone).expect("no file remains");
}

/// The test undeletes with the request that the console sends, and not with a command.
#[tokio::test]
async fn a_transaction_that_ends_while_its_topic_is_deleted_has_its_outcome_there_too() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let mut producers = Vec::new();
    for value in ["aborted", "committed", "open"] {
        let record = Record::new(name("logs"), value);
        producers.push(pipeline.client().leave_open(value, record).await.expect("a transaction"));
    }
    pipeline.run("topic delete logs -y");
    producers[0].abort_transaction().await.expect("it is aborted");
    producers[1].commit_transaction().await.expect("it is committed");
    for state in ["CompleteAbort", "CompleteCommit"] {
        pipeline.await_row("txn list", |row| row["state"] == state);
    }
    pipeline.0.kill();
    pipeline.0.restart().expect("it starts again");
    let admin = pipeline.client().admin();
    let id = admin.deleted_topics().await.expect("the trash")[0].id;
    admin.undelete_topic(TopicId(id), "logs").await.expect("it returns");

    producers[0].begin_transaction().expect("the application retries");
    producers[0].write(Record::new(name("logs"), "retried")).await.expect("a record");
    for producer in [&producers[0], &producers[2]] {
        producer.commit_transaction().await.expect("it is committed");
    }
    let read = || pipeline.run("topic consume logs -e --read-committed");
    wait::until_slowly("the markers", LIMIT, || read().contains("retried").then_some(()))
        .expect("no transaction hangs");
    assert_eq!(read(), "committed\nopen\nretried\n");
}

#[tokio::test]
async fn an_undeleted_topic_keeps_old_records_for_its_owner_but_obeys_its_size() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create old -c retention.ms=1h");
    pipeline.run("topic create large");
    pipeline.write("large", 1, 3).await;
    pipeline.run("topic delete old large -y");
    pipeline.run("topic undelete old");
    pipeline.run("topic undelete large");
    let expired = Record::new(name("old"), "x").timestamp(TimestampMs(1));
    pipeline.client().write([expired]).await.expect("a record");
    pipeline.run("topic alter large -c retention.bytes=0 -y");
    pipeline.await_empty("large");
    // A deletion requests another pass, which must not stand in for the one that the change
    // requests.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(pipeline.run("topic consume old -e"), "x\n");
    pipeline.run("topic alter old -c retention.ms=2h -y");
    pipeline.await_empty("old");
}

/// Before, the directory from the first copy took the place of the complete log.
#[tokio::test]
async fn an_earlier_copy_of_a_log_dir_does_not_displace_a_deleted_or_renamed_topic() {
    let mut pipeline = Pipeline::start();
    let backup = tempfile::TempDir::new().expect("a directory");
    let log_dir = pipeline.0.properties().log_dir();
    let copy = |from: &Path, to: &Path| {
        let status = Command::new("cp").arg("-a").arg(from).arg(to).status();
        assert!(status.expect("cp runs").success());
    };
    pipeline.run("topic create deleted renamed");
    for topic in ["deleted", "renamed"] {
        pipeline.write(topic, 2, 1).await;
        copy(&log_dir.join(format!("{topic}-0")), backup.path());
        pipeline.write(topic, 2, 1).await;
    }
    pipeline.run("topic delete deleted renamed -y");
    pipeline.run("topic undelete renamed --as other");
    wait::until("the trash", LIMIT, || (!log_dir.join("deleted-0").exists()).then_some(()))
        .expect("the log has moved");
    pipeline.0.stop().expect("a clean shutdown");
    for subdir in ["deleted-0", "renamed-0"] {
        copy(&backup.path().join(subdir), &log_dir);
    }
    pipeline.0.restart().expect("it starts again");

    pipeline.run("topic undelete deleted");
    for topic in ["deleted", "other"] {
        assert_eq!(pipeline.run(&format!("topic consume {topic} -e")), "x\nx\nx\nx\n", "{topic}");
    }
}

#[tokio::test]
async fn damage_to_the_end_of_the_log_start_offsets_is_logged() {
    const WARNING: &str = "deleted records may be readable again";
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    pipeline.write("logs", 10, 10).await;
    pipeline.run("topic trim logs --offset 2 -y");
    pipeline.0.kill();
    assert!(!pipeline.0.child().output().contains(WARNING));
    // An appendable checkpoint with an empty first block, and a second one that has lost its end.
    let name = "log-start-offset-checkpoint";
    let path = pipeline.0.properties().log_dir().join(name);
    let checksum = protocol::crc32c::crc32c(&[0; 4]);
    std::fs::write(path, format!("100\n={checksum:08x}\nlogs 0 2\n=5d")).expect("it is written");
    pipeline.0.restart().expect("it starts again");
    let log = pipeline.0.child().output();
    let warnings = log.lines().filter(|line| line.contains(WARNING) && line.contains(name));
    assert_eq!(warnings.count(), 1, "{log}");
}
