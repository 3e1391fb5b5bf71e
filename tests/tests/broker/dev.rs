//! `sapwood dev`: the data of its single broker, and of its clusters.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use sapwood_tests::process::{Child, free_port, run_sapwood, sapwood_command, wait};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// A user's data directory, and the first port of the brokers.
struct Laptop {
    home: TempDir,
    port: u16,
}

impl Laptop {
    fn new() -> Self {
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        loop {
            // The calls reserve the ports of the brokers. Their controllers listen 1,000 higher.
            let ports = [(); 3].map(|()| free_port());
            if ports[2] == ports[0] + 2 && ports.iter().all(|port| is_free(port + 1_000)) {
                return Self { home: TempDir::new().expect("a directory"), port: ports[0] };
            }
        }
    }

    fn data(&self) -> PathBuf {
        self.home.path().join("data")
    }

    /// Runs one command against this many brokers. Returns its output, and the directory that the banner names.
    fn run(&self, nodes: u16, words: &str) -> (String, PathBuf) {
        let mut dev = sapwood_command().expect("the binary");
        dev.args(["dev", "-n", &nodes.to_string(), "--port", &self.port.to_string()]);
        dev.args(["--override", "http.listener=", "--dir"]).arg(self.data());
        let log = TempDir::new().expect("a directory");
        let mut dev = Child::start("dev", &mut dev, &log.path().join("out")).expect("it starts");
        let dir = wait::until("the banner", LIMIT, || {
            assert!(dev.ended().is_none(), "dev -n {nodes}: {}", dev.output_tail());
            dev.output().lines().find_map(|line| Some(line.strip_prefix("data ")?.trim().into()))
        });
        let output = run_sapwood(&format!("127.0.0.1:{}", self.port), words);
        assert!(dev.stop(LIMIT).expect("it stops").success());
        (output.expect(words), dir.expect("it serves"))
    }

    fn create(&self, nodes: u16) -> PathBuf {
        self.run(nodes, &format!("topic create on-{nodes} -p 1")).1
    }

    fn assert_kept(&self, nodes: u16) {
        assert_eq!(self.run(nodes, "topic list -o name").0.trim(), format!("on-{nodes}"));
    }
}

#[test]
fn a_cluster_and_the_single_broker_keep_their_own_data() {
    let laptop = Laptop::new();
    for nodes in [2, 1] {
        laptop.create(nodes);
    }
    for nodes in [2, 1] {
        laptop.assert_kept(nodes);
    }
}

#[test]
#[ignore = "slow: starts many clusters"]
fn clusters_in_the_layout_of_earlier_releases_keep_their_data() {
    let laptop = Laptop::new();
    let set_aside = format!("cluster-of-3.{:032}-stray", 7);
    let dirs = [1, 2, 3].map(|nodes| laptop.create(nodes));
    let move_to = |dir: &Path, name| fs::rename(dir, laptop.data().join(name)).expect("a move");
    move_to(&dirs[1], "cluster-of-2");
    move_to(&dirs[2], &set_aside);
    for nodes in [1, 2, 3] {
        laptop.assert_kept(nodes);
    }
}
