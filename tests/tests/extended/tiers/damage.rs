//! Objects that vanish or change, and the advice about them (docs/internals/damaged-objects.md).

use std::fs;

use sapwood_tests::fixtures::log_files::overwrite;
use sapwood_tests::fixtures::restores::{restore, try_restore};
use sapwood_tests::fixtures::tiers::{EARLIEST_LOCAL, LATEST_TIERED, TempStore};
use sapwood_tests::process::{Properties, run_sapwood, wait};
use tempfile::TempDir;

use super::{END, HISTORY, LIMIT, Tiered};

/// Keeps the garbage collection from finding the damage first.
fn without_gc(properties: &mut Properties) {
    properties.set("remote.gc.interval.ms", "3153600000000");
}

/// Writes the history to a new topic, and waits until the store has it too.
fn upload(tiered: &Tiered, folder: &TempStore, options: &str) {
    tiered.log.create(options);
    tiered.log.write(0..HISTORY);
    wait::until("the remote segments", LIMIT, || {
        (folder.remote_segments().len() >= 14).then_some(())
    })
    .expect("the topic is uploaded");
    tiered.await_backup();
}

/// Returns the commands in a piece of advice, without the program's name.
fn commands_in(advice: &str) -> Vec<&str> {
    advice.split('`').filter_map(|part| part.strip_prefix("sapwood ")).collect()
}

#[tokio::test]
async fn a_remote_segment_that_is_empty_or_corrupt_is_uploaded_again_before_its_records_leave_the_disk()
 {
    let folder = TempStore::create();
    let tiered = Tiered::start_with(&folder, without_gc);
    upload(&tiered, &folder, "-p 1 -c remote.storage.enable=true");
    let names = folder.remote_segment_names();
    fs::write(folder.root().join(names[1].key()), "").expect("the remote segment is emptied");
    // No checksum of a batch covers its leader epoch.
    overwrite(&folder.root().join(names[3].key()), 15, &[9]);
    fs::remove_file(folder.root().join(names[5].key())).expect("the remote segment is removed");

    tiered.log.run("topic alter logs -c local.retention.ms=1h");
    tiered.log.await_offset(EARLIEST_LOCAL, HISTORY);
    tiered.log.assert_has(0..HISTORY).await;
    assert_eq!(tiered.metric("repaired_segments_total"), 3);
    assert_eq!(
        folder.remote_segment_names()[..names.len()],
        names,
        "the repairs have the same names"
    );
}

#[tokio::test]
async fn the_garbage_collection_has_unread_remote_segments_repaired_even_by_a_new_leader() {
    let folder = TempStore::create();
    let mut tiered = Tiered::start_with(&folder, |properties| {
        _ = properties.set("remote.scrub.interval.ms", "600")
    });
    upload(&tiered, &folder, "-p 1");
    tiered.await_collections();
    assert_eq!(tiered.metric("repaired_segments_total"), 0);
    tiered.broker.kill();
    let names = folder.remote_segment_names();
    fs::remove_file(folder.root().join(names[2].key())).expect("the remote segment is removed");
    overwrite(&folder.root().join(names[7].key()), 100, b"damage");
    tiered.broker.restart().expect("the broker restarts");

    tiered.await_metric("repaired_segments_total", |remote_segments| remote_segments == 2);
    tiered.await_metric("damaged_partitions", |partitions| partitions == 0);
    tiered.await_backup();
    drop(tiered);
    let restored = Tiered::start_with(&folder, |properties| _ = restore(properties, ""));
    restored.log.assert_has(0..HISTORY).await;
}

#[tokio::test]
async fn no_backup_is_good_until_the_only_copy_is_put_back() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    tiered.await_backup();
    let path = folder.root().join(folder.remote_segment_names()[2].key());
    let content = fs::read(&path).expect("the remote segment");
    fs::write(&path, "").expect("the remote segment is emptied");

    assert!(tiered.log.await_advice("records of logs-0").starts_with("put the objects back"));
    tiered.await_collections();
    assert_eq!(
        tiered.metric("damaged_partitions"),
        1,
        "the alert does not clear between two garbage collections"
    );
    assert!(
        tiered.backup_kinds().iter().all(|kind| kind == "damaged"),
        "{:?}",
        tiered.backup_kinds()
    );
    run_sapwood(&tiered.log.leader.to_string(), "cluster health")
        .expect_err("records cannot be read");

    fs::write(&path, content).expect("the remote segment is put back");
    tiered.await_metric("damaged_partitions", |partitions| partitions == 0);
    assert_eq!(tiered.backup_kinds().last().expect("a backup"), "consistent");
    tiered.log.run("cluster health");
    tiered.log.assert_has(0..END).await;
}

#[tokio::test]
async fn the_advice_for_a_remote_segment_that_is_permanently_lost_keeps_all_other_records() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    let lost = folder.remote_segment_names()[2];
    fs::remove_file(folder.root().join(lost.key())).expect("the remote segment is removed");

    let advice = tiered.log.await_advice("records of logs-0");
    let [dump, trim] = commands_in(&advice)[..] else { panic!("{advice}") };
    assert!(dump.contains(" -p 0 "), "another partition may have an earlier gap: {dump}");
    let dir = TempDir::new().expect("a directory");
    let file = dir.path().join("saved").display().to_string();
    tiered.log.run(&dump.replace("FILE", &file));
    tiered.log.run(&format!("{trim} -y"));
    tiered.await_metric("damaged_partitions", |partitions| partitions == 0);
    tiered.await_backup();
    assert_eq!(tiered.backup_kinds().last().expect("a backup"), "consistent");
    tiered.log.assert_has(lost.remote_segment.end.get()..END).await;

    tiered.log.run("topic create saved -p 1");
    tiered.log.run(&format!("topic load saved --file {file}"));
    let saved = tiered.log.run("topic consume saved -o start -e");
    assert_eq!(saved.lines().count() as i64, lost.remote_segment.first.get());
}

#[tokio::test]
async fn a_new_bucket_gets_the_local_records_and_no_good_backup_without_the_others() {
    let old = TempStore::create();
    let mut tiered = Tiered::with_history(&old);
    tiered.log.write(HISTORY..2 * HISTORY);
    wait::until("the remote segments", LIMIT, || {
        (tiered.log.offset(LATEST_TIERED) > HISTORY + HISTORY / 2).then_some(())
    })
    .expect("they count");
    let new = TempStore::create();
    tiered
        .broker
        .restart_with(|properties| new.configure(properties))
        .expect("the broker restarts");

    let advice = tiered.log.await_advice("object store of broker 1");
    assert!(commands_in(&advice).contains(&"cluster backups init"), "{advice}");
    assert_eq!(tiered.log.run("cluster backups claim -y"), "there are no foreign backups\n");
    let began = tiered.log.run("cluster backups init -y");
    assert!(
        began.contains("4096 records of \"logs\"") || began.contains("4,096 records of \"logs\""),
        "{began}"
    );
    tiered.await_metric("repaired_segments_total", |remote_segments| remote_segments >= 7);
    tiered.await_backup();
    assert!(
        tiered.backup_kinds().iter().all(|kind| kind == "damaged"),
        "{:?}",
        tiered.backup_kinds()
    );

    for name in
        old.remote_segment_names().iter().filter(|name| name.remote_segment.end.get() <= HISTORY)
    {
        fs::copy(old.root().join(name.key()), new.root().join(name.key()))
            .expect("the object is copied");
    }
    tiered.await_metric("damaged_partitions", |partitions| partitions == 0);
    tiered.await_backup();
    drop(tiered);
    let restored = Tiered::start_with(&new, |properties| _ = restore(properties, ""));
    restored.log.assert_has(0..2 * HISTORY).await;
}

#[test]
fn a_verification_reads_the_damage_that_a_dry_run_misses() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).await_backup();
    let dir = TempDir::new().expect("a directory");
    let mut node = Properties::alone(dir.path());
    folder.configure(&mut node);
    let report = restore(&node, "--verify");
    assert_eq!(
        (report["records"].as_i64(), &report["restored"]),
        (Some(END), &false.into()),
        "{report}"
    );
    assert!(
        report["verified_objects"].as_u64() > Some(folder.remote_segments().len() as u64),
        "{report}"
    );

    let damaged = folder.remote_segment_names()[4];
    overwrite(&folder.root().join(damaged.key()), 5_000, b"damage");
    restore(&node, "--dry-run");
    let refusal = try_restore(&node, "--verify");
    assert!(
        refusal.code == Some(1)
            && refusal.out.contains(&format!("the offsets {} to", damaged.remote_segment.first)),
        "{refusal:?}"
    );
}

#[test]
fn a_corrupt_incremental_segment_invalidates_only_the_backups_that_need_it() {
    let folder = TempStore::create();
    let tiered = Tiered::start_with(&folder, |properties| {
        properties.set("remote.backup.keep.ms", "3600000").set("remote.scrub.interval.ms", "1");
    });
    tiered.log.create("-p 1");
    tiered.log.write(0..10);
    tiered.await_backup();
    let incremental_segment = folder
        .keys()
        .into_iter()
        .find(|key| key.starts_with("incremental-segments/"))
        .expect("an incremental segment");
    overwrite(&folder.root().join(incremental_segment), 5_000, b"damage");

    let is_replaced = || {
        let kinds = tiered.backup_kinds();
        (kinds.iter().any(|kind| kind == "damaged") && kinds.last()? == "consistent").then_some(())
    };
    wait::until_slowly("a new incremental series", LIMIT, is_replaced)
        .unwrap_or_else(|_| panic!("{:?}", tiered.backup_kinds()));
}
