//! Nodes whose disks do not match their cluster: one restored from an old backup, and three that
//! used to be separate clusters.

use sapwood_tests::fixtures::backup::copy;
use sapwood_tests::fixtures::cluster::{quorum, succeeds_in_time};
use sapwood_tests::process::{Cluster, Properties, Sapwood, wait};
use std::fs;
use std::path::Path;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
/// The exit code of a broker that could not start.
const COULD_NOT_START: i32 = 1;

/// Starts a broker that must refuse to serve, and returns the end of its output.
pub(super) fn refuses(broker: &mut Sapwood) -> String {
    broker.restart_without_waiting().expect("sapwood starts");
    let status = broker.child().wait(LIMIT).expect("sapwood exits by itself");
    let output = broker.child().output_tail();
    assert_eq!(status.code(), Some(COULD_NOT_START), "the broker must not start: {output}");
    output
}

fn create(cluster: &Cluster, topic: &str) {
    succeeds_in_time(cluster, &["topic", "create", topic, "-p", "3"]);
}

#[test]
fn the_loss_of_a_separate_metadata_log_dir_can_be_accepted() {
    let metadata_dir = |properties: &Properties| properties.dir().join("metadata");
    let mut broker = Sapwood::start_with(|properties| {
        let dir = metadata_dir(properties).display().to_string();
        properties.set("metadata.log.dir", &dir);
    })
    .expect("a broker");
    for _ in 0..2 {
        // In the second iteration, the setting names the previous dir, and does not cover its
        // replacement.
        broker.stop().expect("a clean shutdown");
        accept_loss_of(&metadata_dir(broker.properties()), &mut broker);
    }
    broker.stop().expect("a clean shutdown");
    let identity = fs::read_to_string(metadata_dir(broker.properties()).join("meta.properties"));
    let identity = identity.expect("the dir's identity");
    let id = identity.lines().find_map(|line| line.strip_prefix("directory.id=")).expect("an id");
    broker.configure(|properties| {
        properties.set("log.dirs.lost", id);
    });
    assert!(refuses(&mut broker).contains("but that log dir is present"));
}

/// Removes a directory of a stopped broker, and starts the broker with the setting that its error
/// message suggests.
pub(super) fn accept_loss_of(dir: &Path, broker: &mut Sapwood) {
    fs::remove_dir_all(dir).expect("remove the disk's data");
    let output = refuses(broker);
    let id = output.rsplit_once("set log.dirs.lost=").and_then(|(_, rest)| rest.split(' ').next());
    let id = id.unwrap_or_else(|| panic!("no id in {output}"));
    let accept = |properties: &mut Properties| {
        properties.set("log.dirs.lost", id);
    };
    broker.restart_with(accept).expect("the broker starts");
}

/// Previously, such a node took part in the quorum with its outdated log, or never recovered.
#[test]
fn a_node_restored_from_an_old_backup_refuses_to_start_until_its_disk_is_empty() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    create(&cluster, "before");
    for number in 0..3 {
        let dir = cluster.brokers[number].properties().log_dir();
        let backup = dir.with_extension("backup");
        cluster.brokers[number].stop().expect("a clean shutdown");
        copy(&dir, &backup);
        cluster.brokers[number].restart().expect("the broker restarts");
        create(&cluster, &format!("after-{number}"));

        cluster.brokers[number].stop().expect("a clean shutdown");
        fs::remove_dir_all(&dir).expect("remove the disk's data");
        copy(&backup, &dir);
        let output = refuses(&mut cluster.brokers[number]);
        assert!(output.contains("this disk is out of date"), "{output}");
        assert!(output.contains("Start this node with an empty disk"), "{output}");

        fs::remove_dir_all(&dir).expect("remove the disk's data");
        cluster.brokers[number].restart().expect("the broker restarts");
        let votes = || (quorum(&cluster) == (3, 0)).then_some(());
        wait::until("the controller to vote", LIMIT, votes).expect("in time");
        succeeds_in_time(&cluster, &["cluster", "health"]);
    }
}

/// Three stopped brokers, each of which has run as a cluster of its own.
fn separate_clusters(home: &Path) -> Vec<Sapwood> {
    let start = |id: usize| {
        let home = home.join(id.to_string());
        fs::create_dir(&home).expect("a folder");
        let mut properties = Properties::alone(&home);
        properties.set("node.id", &id.to_string());
        let mut broker = Sapwood::start_from(properties).expect("a single broker");
        broker.stop().expect("a clean shutdown");
        broker
    };
    (1..=3).map(start).collect()
}

/// The setting that names the controllers of these brokers, as key and value.
fn quorum_setting(brokers: &[Sapwood], with_ids: bool) -> (&'static str, String) {
    let at = |broker: &Sapwood| {
        let properties = broker.properties();
        let address = properties.get("controller.quorum.bootstrap.servers").to_owned();
        let id = properties.get("node.id");
        if with_ids { format!("{id}@{address}") } else { address }
    };
    let all = brokers.iter().map(at).collect::<Vec<_>>().join(",");
    (if with_ids { "controller.quorum.voters" } else { "controller.quorum.bootstrap.servers" }, all)
}

/// Previously, the brokers remained three separate clusters, and clients wrote to whichever they
/// reached first.
#[test]
fn brokers_of_separate_clusters_refuse_to_form_one() {
    for with_ids in [true, false] {
        let home = tempfile::tempdir().expect("a directory");
        let mut brokers = separate_clusters(home.path());
        let (key, all) = quorum_setting(&brokers, with_ids);
        std::thread::scope(|scope| {
            // A third broker might start after these two have exited. It would then serve alone, as
            // in the next test.
            for broker in &mut brokers[..2] {
                let all = &all;
                scope.spawn(move || {
                    broker.configure(|properties| {
                        properties.set("controller.quorum.bootstrap.servers", "").set(key, all);
                    });
                    let output = refuses(broker);
                    assert!(output.contains("INCONSISTENT_CLUSTER_ID"), "{output}");
                });
            }
        });
    }
}

/// The first broker is allowed to serve alone, because the other two could be new nodes that have
/// not joined yet.
#[test]
fn a_single_broker_can_be_joined_only_by_empty_ones() {
    let home = tempfile::tempdir().expect("a directory");
    let mut brokers = separate_clusters(home.path());
    let (key, all) = quorum_setting(&brokers, true);
    for broker in &mut brokers {
        broker.configure(|properties| {
            properties.set("controller.quorum.bootstrap.servers", "").set(key, &all);
        });
    }
    brokers[0].restart().expect("the broker restarts alone");
    for broker in &mut brokers[1..] {
        let output = refuses(broker);
        assert!(output.contains("belongs to cluster"), "{output}");
        fs::remove_dir_all(broker.properties().log_dir()).expect("remove the disk's data");
    }
    for broker in &mut brokers[1..] {
        broker.restart().expect("the broker joins");
    }
    let servers = brokers[0].address().to_string();
    let votes = || {
        let quorum = sapwood_tests::process::CmdOutput::by_sapwood(&[
            "cluster",
            "quorum",
            "--brokers",
            &servers,
        ]);
        (quorum.expect("sapwood runs").out.matches("voter").count() >= 2).then_some(())
    };
    wait::until("three controllers to vote", LIMIT, votes).expect("in time");
}
