//! Monitoring continues while one of a broker's disks hangs.

use sapwood_tests::metrics::Samples;
use sapwood_tests::process::lab::{Host, Lab};
use sapwood_tests::process::{Properties, http, wait};
use sapwood_tests::raw_client::{frame, one_record};
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const HTTP_PORT: u16 = 9644;

/// Adds a second log directory, which does not hang and holds the metadata log.
fn with_a_second_disk(host: Host, properties: &mut Properties) {
    let second = properties.dir().join("second").display().to_string();
    let log_dirs = format!("{},{second}", properties.get("log.dirs"));
    properties
        .set("log.dirs", &log_dirs)
        .set("default.replication.factor", "1")
        .set("offsets.topic.replication.factor", "1")
        .set("min.insync.replicas", "1")
        .set("metadata.log.dir", &second)
        .set("http.listener", &format!("{}:{HTTP_PORT}", host.ip()));
}

/// Regression test: `/metrics` and the sampler of the lag waited for the lock of a partition whose
/// append was blocked.
#[test]
#[ignore = "slow: the broker samples the lag every ten seconds"]
fn metrics_and_lag_samples_continue_while_an_append_hangs() {
    let mut lab = Lab::start(2, with_a_second_disk).expect("the cluster starts");
    let address = SocketAddr::from((lab.machines[0].host.ip(), HTTP_PORT));
    let dir = lab.machines[0].disk.path().join("data").display().to_string();
    let run = |lab: &Lab, words: &str| {
        let output = lab.run_cli(&words.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, Some(0), "{words}: {output:?}");
    };
    // Broker 2 stays empty; it exists because a single broker does not check its disks. Only `held`
    // is on the disk that hangs.
    run(&lab, "cluster cordon 2");
    run(&lab, &format!("cluster cordon 1 --log-dir {dir}"));
    run(&lab, "topic create free -p 1");
    run(&lab, "group seek early --topics free --to start --execute");
    run(&lab, &format!("cluster uncordon 1 --log-dir {dir}"));
    run(&lab, "topic create held -p 1");
    run(&lab, "bench produce -t held --no-create -n 1");
    run(&lab, "group seek early --topics held --to start --execute");

    lab.machines[0].disk.hang().expect("the disk hangs");
    let mut client = lab.clients.run(|| TcpStream::connect(lab.machines[0].broker.address()));
    let client = client.as_mut().expect("a connection");
    client.write_all(&frame(9, &one_record("held", 500))).expect("the request is sent");
    let page = || lab.clients.run(|| Samples::of(address)).expect("/metrics responds");
    let hung = format!("sapwood_log_dir_hung{{directory=\"{dir}\"}}");
    let is_hung = || (page().get(&hung) == Some(1.0)).then_some(());
    wait::until("the metrics to name the disk", LIMIT, is_hung).expect("in time");

    run(&lab, "bench produce -t free --no-create -n 7");
    let lag = |topic: &str| {
        page().get(&format!("sapwood_group_topic_lag{{group=\"early\",topic=\"{topic}\"}}"))
    };
    assert_eq!((lag("free"), lag("held")), (Some(7.0), None));
    run(&lab, "group seek late --topics free --to start --execute");
    let has_chart = || {
        let page = lab.clients.run(|| http::get(address, "/groups/late")).expect("the page");
        page.body.contains("at most 7").then_some(())
    };
    wait::until("a sample of the new group", LIMIT, has_chart).expect("in time");
    lab.machines[0].disk.resume().expect("the disk resumes");
}
