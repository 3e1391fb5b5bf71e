//! The cases in which a restore, a node or a broker refuses.

use std::fs;

use protocol::ErrorCode;
use protocol::extension::TakeBackup;
use sapwood_tests::fixtures::acls;
use sapwood_tests::fixtures::restores::{restore, shared_options, try_restore};
use sapwood_tests::fixtures::tiers::{LATEST, TempStore};
use sapwood_tests::process::{
    NewCluster, Sapwood, has_each_number_once, run_sapwood, sapwood_command, wait, write_numbers,
};
use sapwood_tests::raw_client::RawClient;

use super::{assert_unchanged, files};
use crate::tiers::{END, HISTORY, LIMIT, Tiered};

fn with_lasting_backups(folder: &TempStore) -> Tiered {
    Tiered::start_with(folder, |it| _ = it.set("remote.backup.keep.ms", "3600000"))
}

#[tokio::test]
async fn directories_with_the_data_of_another_cluster_are_left_alone() {
    let folder = TempStore::create();
    let mut old = with_lasting_backups(&folder);
    old.log.create("-p 1");
    old.log.write(0..64);
    old.await_backup();
    let node = old.broker.properties().clone();
    let dir = old.broker.properties().log_dir();
    let assert_refused = || {
        let refusal = try_restore(&node, "");
        let names_dir = refusal.err.contains(&dir.display().to_string());
        assert!(refusal.code == Some(1) && names_dir, "{refusal:?}");
    };
    assert_refused();
    old.broker.stop().expect("the broker stops");
    let data = files(&dir);
    let store = files(&folder.root());
    assert_refused();
    assert_unchanged(&dir, &data);
    // An empty backup would stop the garbage collections of the old cluster.
    assert_unchanged(&folder.root(), &store);
    old.broker.restart().expect("the broker restarts");
    old.log.assert_has(0..64).await;
}

/// An init container runs the command before each start.
#[tokio::test]
async fn a_repeated_command_keeps_the_new_records_and_needs_no_store() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let mut options = String::new();
    let mut new = Tiered::start_with(&folder, |properties| {
        options = shared_options(std::slice::from_ref(&*properties));
        assert_eq!(restore(properties, &options)["restored"], true);
        assert_eq!(restore(properties, &options)["was_restored_before"], true);
    });
    new.log.await_offset(LATEST, END);
    new.log.write(END..END + 32);
    new.broker.kill();

    let away = folder.root().with_file_name("away");
    fs::rename(folder.root(), &away).expect("the store is made unavailable");
    assert_eq!(restore(new.broker.properties(), &options)["was_restored_before"], true);
    fs::rename(&away, folder.root()).expect("the store returns");
    new.broker.restart().expect("the broker restarts");
    new.log.assert_has(0..END + 32).await;
}

#[tokio::test]
async fn missing_objects_are_named_and_their_loss_must_be_accepted() {
    let folder = TempStore::create();
    Tiered::with_local_retention(&folder).lose();
    let remote_segment = folder.remote_segment_names()[2];
    fs::remove_file(folder.root().join(remote_segment.key()))
        .expect("the remote segment is removed");
    fs::remove_dir_all(folder.root().join("incremental-segments"))
        .expect("the incremental segments are removed");

    let backup = format!("--backup={}", folder.backups().last().expect("a backup").key());
    let new = Tiered::start_with(&folder, |properties| {
        let refusal = try_restore(properties, &backup);
        assert!(refusal.code == Some(1) && refusal.err.contains("--accept-loss"), "{refusal:?}");
        for name in
            ["incremental-segments/", "logs-0", &remote_segment.remote_segment.first.to_string()]
        {
            assert!(refusal.out.contains(name), "{name}: {refusal:?}");
        }
        assert!(!properties.log_dir().exists());
        let plan = restore(properties, &format!("{backup} --accept-loss --dry-run"));
        let done = restore(properties, &format!("{backup} --accept-loss"));
        assert_eq!(done["restored"], true);
        assert_eq!(done["notes"], plan["notes"]);
        let trim = format!("sapwood topic trim logs -p 0 -o {}", remote_segment.remote_segment.end);
        assert!(done["notes"].to_string().contains(&trim), "{done}");
    });
    let log = &new.log;
    let start = remote_segment.remote_segment.end.get();
    log.await_offset(LATEST, HISTORY);
    log.run(&format!("topic trim logs -o {start} -y"));
    log.write(HISTORY..END);
    log.assert_has(start..END).await;
}

#[test]
fn a_node_that_was_restored_from_another_backup_cannot_join() {
    let folder = TempStore::create();
    let old = with_lasting_backups(&folder);
    old.log.run("topic create orders -p 3");
    let [earlier, later] = [0..30, 30..60].map(|numbers| {
        write_numbers(&old.bootstrap(), "orders", numbers).expect("records");
        old.await_backup();
        folder.backups().last().expect("a backup").key()
    });
    drop(old);

    let new = NewCluster::of(3, |_, properties| folder.configure(properties));
    let mut new = new.expect("the settings");
    let options = |backup: &str| format!("--backup={backup} --cluster-id=restored --brokers=1,2,3");
    for (node, backup) in new.nodes.iter().zip([&later, &later, &earlier]) {
        restore(node, &options(backup));
    }
    let third = new.nodes.remove(2);
    // The controllers bootstrap a cluster only once all have answered.
    let launched = Sapwood::launch(&third, sapwood_command().expect("the binary"));
    let mut refused = launched.expect("it starts");
    let cluster = new.start().expect("two brokers");
    assert_eq!(refused.wait(LIMIT).expect("it exits").code(), Some(1));
    assert!(refused.output().contains("another backup"), "{}", refused.output_tail());

    fs::remove_dir_all(third.log_dir()).expect("the data is removed");
    restore(&third, &options(&later));
    let _third = Sapwood::start_from(third).expect("the node joins");
    let bootstrap = cluster.bootstrap();
    let is_healthy = || run_sapwood(&bootstrap, "cluster health").ok();
    wait::until_slowly("a healthy cluster", LIMIT, is_healthy).expect("in time");
    has_each_number_once(&bootstrap, "orders", 60).expect("all records");
}

/// Its steps delay commits, and return the offsets of all groups.
#[test]
fn only_a_user_with_cluster_action_may_take_part_in_a_backup() {
    let folder = TempStore::create();
    let mut logins = String::new();
    let tiered = Tiered::start_with(&folder, |properties| logins = acls::enable_acls(properties));
    let allow = |operation: &str| {
        tiered.log.run(&format!("acl create --allow ada --cluster --operation {operation}"));
    };
    tiered.log.run("user create ada --password hers");
    ["describe", "alter", "describe-configs", "alter-configs"].into_iter().for_each(allow);
    let mut ada = RawClient::log_in(logins.parse().expect("an address"), "ada", "hers");
    let mut ask = |step| ada.call(0, &TakeBackup { step, ..TakeBackup::default() }).error_code;
    for step in 0..6 {
        assert_eq!(ask(step), ErrorCode::ClusterAuthorizationFailed.code(), "step {step}");
    }
    allow("cluster-action");
    assert_eq!(ask(0), 0);
}
