//! Undelete and deletion protection. The simulation covers clusters and their faults.

use client::producer::Record;
use sapwood_tests::process::{Cluster, run_sapwood, wait, write_numbers};

use super::{LIMIT, Pipeline, assert_has, name};

#[tokio::test]
async fn a_topic_returns_beside_its_successor_after_a_crash() {
    let mut pipeline = Pipeline::start();
    pipeline.run("topic create logs -c retention.ms=3d");
    pipeline.write("logs", 10, 10).await;
    pipeline.run("topic trim logs --offset 2 -y");
    assert_has(
        &pipeline.0.child().output(),
        r#""deleted records on request","partition":"logs-0""#,
    );
    pipeline.run("topic consume logs -g indexers -n 4");
    let before = pipeline.run("topic consume logs -e -J");
    pipeline.run("topic delete logs -y");
    assert_has(&pipeline.0.child().output(), r#""message":"deleted a topic","topic":"logs""#);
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
        || (pipeline.folders("a-").is_empty() && pipeline.folders("b-").is_empty()).then_some(());
    wait::until("the files to go", LIMIT, is_gone).expect("no file remains");
}

#[tokio::test]
async fn undelete_aborts_the_transactions_that_ended_meanwhile() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let producer = pipeline
        .client()
        .leave_open("t", Record::new(name("logs"), "undecided"))
        .await
        .expect("a transaction");
    pipeline.write("logs", 1, 3).await;
    pipeline.run("topic delete logs -y");
    producer.abort_transaction().await.expect("it is aborted");
    pipeline.await_row("txn list", |row| row["state"] == "CompleteAbort");
    assert_has(&pipeline.run("topic undelete logs -y"), "aborted 1 transaction");
    assert_eq!(pipeline.run("topic consume logs -e --read-committed"), "xxx\n");
}

#[tokio::test]
async fn retention_leaves_an_undeleted_topic_alone() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs witness");
    for topic in ["logs", "witness"] {
        pipeline.write(topic, 1, 3).await;
    }
    pipeline.run("topic delete logs -y");
    pipeline.run("topic undelete logs");
    pipeline.run("topic alter logs witness -c retention.ms=1");
    wait::until_slowly("retention", LIMIT, || {
        pipeline.run("topic consume witness -e").is_empty().then_some(())
    })
    .expect("it runs");
    assert_eq!(pipeline.run("topic consume logs -e"), "xxx\n");
}

/// Regression test: a replica left the ISR while it opened its log, so the shortened one had no peer to compare with.
#[test]
fn a_copy_that_was_shortened_in_the_trash_does_not_lead() {
    let mut cluster =
        Cluster::start_with(3, |_, it| _ = it.set("log.dir.usage.max.percent", "100"))
            .expect("three brokers");
    let bootstrap = cluster.brokers[2].address().to_string();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect(words);
    let topics: Vec<_> = (0..16).map(|number| format!("m{number}")).collect();
    run(&format!(
        "topic create {} --replica-assignment 1:2,1:2,1:2 -c min.insync.replicas=1",
        topics.join(" ")
    ));
    for topic in &topics {
        [0..100, 100..200]
            .into_iter()
            .for_each(|numbers| write_numbers(&bootstrap, topic, numbers).expect("records"));
    }
    run("topic delete -r m.* -y");
    let in_trash = || {
        let folders = std::fs::read_dir(cluster.brokers[0].properties().log_dir())
            .expect("the log dir")
            .flatten();
        let folders: Vec<_> = folders
            .map(|it| it.path())
            .filter(|it| it.to_string_lossy().ends_with("-trash"))
            .collect();
        (folders.len() == 3 * topics.len()).then_some(folders)
    };
    for folder in wait::until("the trash", LIMIT, in_trash).expect("in time") {
        let segment = std::fs::File::options()
            .write(true)
            .open(folder.join("00000000000000000000.log"))
            .expect("a segment");
        segment.set_len(segment.metadata().expect("its size").len() / 2).expect("it is shortened");
    }
    cluster.brokers[0].kill();
    cluster.brokers[0].restart().expect("it starts again");
    run("cluster health -w -e");
    std::thread::scope(|scope| {
        topics
            .iter()
            .for_each(|topic| _ = scope.spawn(move || run(&format!("topic undelete {topic} -y"))))
    });
    for topic in &topics {
        assert_eq!(run(&format!("topic consume {topic} -e")).lines().count(), 200, "{topic}");
    }
}
