//! Prometheus scrapes secured brokers, and nodes that are only controllers.

use sapwood_tests::authority::text;
use sapwood_tests::peers::prometheus::Prometheus;
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, binary, free_port, wait};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

fn address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

/// Runs a command of `sapwood` until it succeeds.
fn sapwood(words: &str) {
    let run = || CmdOutput::by_sapwood(&words.split(' ').collect::<Vec<_>>()).expect("it runs");
    wait::until(words, LIMIT, || (run().code == Some(0)).then_some(()))
        .unwrap_or_else(|_| panic!("{words}: {:?}", run()));
}

/// Follows "Scraping a secured cluster" in docs/operating/monitoring.md.
#[test]
#[ignore = "slow: Prometheus has to scrape the broker several times"]
fn a_secured_broker_is_scraped_with_a_password_over_tls() {
    let dir = TempDir::new().expect("a directory");
    let config_dir = text(&dir.path().join("safe"));
    let port = free_port();
    sapwood(&format!("server secure {config_dir} --host 127.0.0.1 --port {port}"));
    let http = std::iter::repeat_with(address).find(|http| http.port() != port + 1);
    let http = http.expect("an address");
    let mut properties = Properties::alone(dir.path());
    let lines = fs::read_to_string(format!("{config_dir}/127.0.0.1.properties")).expect("the file");
    for (key, value) in lines.lines().filter_map(|line| line.split_once('=')) {
        properties.set(key, &value.replace("://:", "://127.0.0.1:"));
    }
    properties.set("controller.quorum.bootstrap.servers", "");
    properties.set("http.listener", &format!("https://{http}"));
    let command = Command::new(binary().expect("the binary"));
    let _broker = Sapwood::launch(&properties, command).expect("a broker");

    let admin = format!("--command-config {config_dir}/admin.properties");
    let password = format!("{config_dir}/p");
    fs::write(&password, "a long password\n").expect("a file");
    sapwood(&format!("{admin} user create prometheus --password-file {password}"));
    sapwood(&format!("{admin} acl create --allow prometheus --operation describe --cluster"));
    let login =
        format!("--user prometheus --password-file {password} --ca-file {config_dir}/ca.pem");
    let arguments = format!("--target {http} --cluster main {login}");
    let prometheus = Prometheus::generated(&arguments).expect("a Prometheus");
    prometheus.assert_alerts("sapwood_active_controller{cluster=\"main\"} == 1", &[]);
}

#[test]
#[ignore = "slow: Prometheus has to scrape each situation several times"]
fn a_dedicated_controller_reports_a_broker_that_is_not_a_target() {
    let dirs = [(); 2].map(|()| TempDir::new().expect("a directory"));
    let quorum = address();
    let http = address();
    let mut controller = Properties::alone(dirs[0].path());
    controller
        .set("node.id", "101")
        .set("process.roles", "controller")
        .set("listeners", &format!("CONTROLLER://{quorum}"))
        .set("advertised.listeners", &format!("CONTROLLER://{quorum}"))
        .set("controller.quorum.bootstrap.servers", &quorum.to_string())
        .set("http.listener", &http.to_string());
    let command = Command::new(binary().expect("the binary"));
    let _controller = Sapwood::launch(&controller, command).expect("a controller");
    let mut broker = Properties::alone(dirs[1].path());
    let listener = format!("PLAINTEXT://{}", broker.address());
    broker
        .set("process.roles", "broker")
        .set("listeners", &listener)
        .set("controller.quorum.bootstrap.servers", &quorum.to_string());
    let mut broker = Sapwood::start_from(broker).expect("a broker");
    sapwood(&format!("topic create orders -b {}", broker.address()));

    let prometheus = Prometheus::watching(&[http]).expect("a Prometheus");
    let exported = "sapwood_raft_responsive_voters and on (instance) sapwood_log_dir_free_bytes";
    prometheus.assert_alerts(exported, &[]);
    broker.kill();
    let expected = ["SapwoodBrokerFenced", "SapwoodOfflinePartitions"];
    prometheus.assert_alerts("sapwood_cluster_fenced_brokers == 1", &expected);
}
