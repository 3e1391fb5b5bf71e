//! Several clusters in one store: a rehearsal, an old cluster that returns, and a second restore.

use client::producer::Record;
use sapwood_tests::fixtures::restores::{restore, try_restore};
use sapwood_tests::fixtures::tiers::{EARLIEST, EARLIEST_LOCAL, LATEST, TempStore};
use sapwood_tests::process::{run_sapwood, wait};

use super::{assert_unchanged, files};
use crate::tiers::log::Log;
use crate::tiers::{END, HISTORY, LIMIT, Tiered, await_remote_segments};

#[tokio::test]
async fn a_rehearsal_changes_no_byte_of_the_store() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let before = files(&folder.root());
    let mut rehearsal = Tiered::start_with(&folder, |properties| {
        restore(properties.set("remote.store.read.only", "true"), "");
    });
    let log = &rehearsal.log;
    log.assert_has(0..END).await;

    let refusal = log
        .client()
        .write([Record::new(Log::topic(), "lost")])
        .await
        .expect_err("it has no backups");
    assert!(format!("{refusal:?}").contains("remote.store.read.only"), "{refusal:?}");

    // Any other cluster would now upload and delete.
    log.run("topic alter logs -c local.retention.ms=1");
    log.run("topic trim logs -o 2000 -y");
    log.await_offset(EARLIEST, 2_000);
    log.assert_has(2_000..END).await;
    log.run("topic alter logs -c retention.ms=1 -y");
    log.await_offset(EARLIEST, END);
    log.run("topic delete logs --purge -y");
    rehearsal.broker.stop().expect("the broker stops");
    assert_unchanged(&folder.root(), &before);
}

#[test]
fn a_rehearsal_that_may_write_is_warned_against_a_claim() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let mut rehearsal = Tiered::start_with(&folder, |properties| {
        restore(properties.set("remote.store.read.only", "true"), "");
        properties.set("remote.store.read.only", "false");
    });
    let warning = || {
        let output = rehearsal.broker.child().output();
        output.lines().find(|line| line.contains("no backup of this cluster")).map(str::to_owned)
    };
    let warning = wait::until("the warning", LIMIT, warning).expect("it is logged");
    assert!(warning.contains("If this is a rehearsal"), "{warning}");
}

#[tokio::test]
async fn an_old_cluster_that_returns_and_the_restored_one_collect_no_garbage_until_a_discard() {
    let folder = TempStore::create();
    let mut old = Tiered::with_local_retention(&folder);
    old.await_backup();
    old.broker.kill();
    let remote_segments = folder.remote_segments();
    let (new, _) = Tiered::restored(&folder, "");
    old.broker.restart().expect("the old broker returns");

    // After the second trim, neither cluster needs the first remote segments. But neither can know
    // that.
    let start = remote_segments[8].first.get();
    for (trimming, other, others_start) in [(&old, &new, 0), (&new, &old, start)] {
        trimming.log.await_offset(LATEST, END);
        trimming.log.run(&format!("topic trim logs -o {start} -y"));
        trimming.await_backup();
        trimming.await_collections();
        assert!(trimming.metric("foreign_backups") > 0);
        assert_eq!(folder.remote_segments(), remote_segments);
        other.log.assert_has(others_start..END).await;
    }

    drop(old);
    // The old cluster has taken backups since the one that was restored.
    run_sapwood(&new.bootstrap(), "cluster backups claim -y")
        .expect_err("they may have newer records");
    let prompt = run_sapwood(&new.bootstrap(), "cluster backups discard").expect_err("it asks");
    assert!(format!("{prompt:?}").contains("The newest is "), "{prompt:?}");
    new.log.run("cluster backups discard -y");
    await_remote_segments(&folder, &remote_segments[8..]);
    new.log.assert_has(start..END).await;
}

#[tokio::test]
async fn a_restored_cluster_is_restored_again_with_the_records_of_both() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let (second, report) = Tiered::restored(&folder, "");
    second.log.await_offset(LATEST, END);
    second.log.write(END..2 * HISTORY);
    second.log.run("topic alter logs -c local.retention.ms=1");
    second.log.await_offset(EARLIEST_LOCAL, 2 * HISTORY);
    second.log.run("topic alter logs -c local.retention.ms=1h");
    second.log.write(2 * HISTORY..HISTORY + END);
    second.lose();

    let id = report["cluster_id"].as_str().expect("an id");
    let third = Tiered::start_with(&folder, |properties| {
        let refusal = try_restore(properties, "");
        assert!(refusal.code == Some(2) && refusal.err.contains(id), "{refusal:?}");
        restore(properties, &format!("--from={id}"));
    });
    third.log.assert_has(0..HISTORY + END).await;
}
