//! An erasure covers every copy of a record in the log dir.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use client::admin::Admin;
use client::cluster::{Cluster, ClusterOptions};
use client::producer::Record;
use client::settings::Settings;
use protocol::ErrorCode;
use protocol::ids::TopicId;
use sapwood_tests::fixtures::logins::{login, with};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Properties, free_port, wait};

use super::{Pipeline, assert_has, name};

const MARKER: &str = "a-value-that-must-be-erased";
/// The documented minute, and time for a slow machine.
const ERASED_MAX: Duration = Duration::from_secs(90);

/// Returns the files below a directory that contain the marker.
fn copies(dir: &Path) -> Vec<PathBuf> {
    let has_marker = |path: &Path| {
        fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(MARKER))
    };
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.flat_map(|path| if has_marker(&path) { vec![path] } else { copies(&path) }).collect()
}

/// Writes the marker to several topics, and erases each in another way.
fn write_and_erase(pipeline: &Pipeline) {
    pipeline.run("topic create deleted purged trimmed expired -c file.delete.delay.ms=0");
    for topic in ["deleted", "purged", "trimmed", "expired"] {
        assert_eq!(pipeline.produce(topic, format!("{MARKER}\n").as_bytes()).code, Some(0));
    }
    assert!(copies(&pipeline.0.properties().log_dir()).len() >= 4);
    pipeline.run("topic delete deleted --purge -y");
    pipeline.run("topic delete purged -y");
    pipeline.run("topic purge purged -y");
    pipeline.run("topic trim trimmed -o end -y");
    pipeline.run("topic alter expired -c retention.ms=1 -y");
}

fn assert_erased(pipeline: &Pipeline) {
    let dir = pipeline.0.properties().log_dir();
    wait::until_slowly("the erasure", ERASED_MAX, || copies(&dir).is_empty().then_some(()))
        .unwrap_or_else(|timeout| panic!("{timeout}: {:?}", copies(&dir)));
}

#[test]
fn a_quiet_broker_keeps_no_copy_of_an_erased_record() {
    let pipeline = Pipeline::start();
    write_and_erase(&pipeline);
    assert_erased(&pipeline);
}

#[test]
fn a_crash_brings_back_no_copy_of_an_erased_record() {
    let mut pipeline = Pipeline::start_with(|properties| {
        properties.set("log.retention.check.interval.ms", "200");
    });
    write_and_erase(&pipeline);
    // A broker that misses a purge sets the directory aside.
    let is_purged = || ["deleted-", "purged-"].iter().all(|it| pipeline.subdirs(it).is_empty());
    wait::until("the purge", ERASED_MAX, || is_purged().then_some(())).expect("in time");
    pipeline.0.kill();
    pipeline.0.restart().expect("it starts again");
    assert_erased(&pipeline);
}

#[test]
fn a_deletion_says_whether_the_records_stay() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let answer = pipeline.run("topic delete logs -y");
    let listed = pipeline.run("topic list --deleted");
    let until = listed.split_whitespace().nth_back(1).expect("the time of the purge");
    for part in [until, "`sapwood topic undelete logs`", "`sapwood topic purge logs`"] {
        assert_has(&answer, part);
    }
    pipeline.run("topic create logs");
    assert_eq!(pipeline.run("topic delete logs --purge -y"), "deleted topic \"logs\"\n");
    assert_eq!(pipeline.rows("topic list --deleted").len(), 1, "the earlier topic stays");
}

#[test]
fn delete_on_a_topic_suffices_to_purge_it_but_not_to_undelete_it() {
    let pipeline = Pipeline::start_with(Properties::enable_scram_and_acls);
    pipeline.run("topic create own-a own-b readable");
    pipeline.run("user create ada --password ada-password");
    pipeline.run("acl create --allow ada --operation delete --topic own-a");
    pipeline.run("acl create --allow ada --operation delete --topic own-b");
    pipeline.run("acl create --allow ada --operation read --topic readable");
    pipeline.run("topic delete readable -y");
    let ada =
        login(pipeline.0.properties().scram_address(), "SCRAM-SHA-256", "ada", "ada-password");
    let run = |words: &str, code: i32| {
        let output = with(&ada, &Vec::from_iter(words.split(' ')));
        assert_eq!(output.code, Some(code), "{words}: {output:?}");
        output.out
    };
    run("topic delete own-a --purge -y", 0);
    assert_has(&run("topic delete own-b -y", 0), "stay in the trash");
    assert_eq!(run("topic list --deleted -o name", 0), "own-b\n");
    run("topic undelete own-b", 4);
    run("topic purge readable -y", 3);
    assert_eq!(run("topic purge --all -y", 0), "purged topic \"own-b\"\n");
    assert_eq!(pipeline.run("topic list --deleted -o name"), "readable\n");
}

#[tokio::test]
async fn the_broker_refuses_a_purge_without_the_permission() {
    let pipeline = Pipeline::start_with(Properties::enable_scram_and_acls);
    pipeline.run("topic create secret");
    pipeline.run("user create ada --password ada-password");
    pipeline.run("acl create --allow ada --operation read --topic secret");
    pipeline.run("topic delete secret -y");
    let id = TopicId(pipeline.client().admin().deleted_topics().await.expect("a list")[0].id);
    let address = pipeline.0.properties().scram_address();
    let mut settings = Settings::default();
    for line in login(address, "SCRAM-SHA-256", "ada", "ada-password") {
        let (key, value) = line.split_once('=').expect("a setting");
        settings.set(key, value).expect("a valid setting");
    }
    let mut options = ClusterOptions::new(vec![address.parse().expect("an address")]);
    settings.apply_to_cluster(&mut options).expect("valid settings");
    let ada = Admin::new(Cluster::lazily(options));
    let refusal = ada.purge_topic(id).await.expect_err("it is refused");
    assert_eq!(refusal.code(), Some(ErrorCode::TopicAuthorizationFailed));
    assert_eq!(pipeline.run("topic list --deleted -o name"), "secret\n");
}

#[tokio::test]
async fn the_destructive_commands_need_no_request_for_each_topic() {
    let http = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let pipeline = Pipeline::start_with(|it| _ = it.set("http.listener", &http.to_string()));
    let names = |prefix: &str| Vec::from_iter((0..100).map(|at| format!("{prefix}{at}"))).join(" ");
    pipeline.run(&format!("topic create {} {}", names("a"), names("b")));
    let records = (0..100).map(|at| Record::new(name(&format!("a{at}")), "x"));
    pipeline.client().write(records).await.expect("the records are written");
    let requests = || {
        let samples = Samples::of(http).expect("the metrics");
        samples.of_metric("sapwood_requests_total").map(|(_, count)| count).sum::<f64>()
    };
    let mut counts = Vec::new();
    for words in [
        "topic trim -r a.* -o end --dry-run",
        "topic trim -r a.* -o end -y",
        "topic delete -r a.* --dry-run",
        "topic delete -r a.* --purge -y",
        "topic delete -r b.* -y",
        "topic purge --all --dry-run",
        "topic purge --all -y",
    ] {
        let before = requests();
        assert!(pipeline.run(words).lines().count() >= 100, "{words}");
        counts.push((words, requests() - before));
    }
    let before = requests();
    pipeline.fail(&format!("topic delete {} -y", names("a")));
    counts.push(("a deletion of missing topics", requests() - before));
    assert!(counts.iter().all(|(_, count)| (1.0..70.0).contains(count)), "{counts:#?}");
}
