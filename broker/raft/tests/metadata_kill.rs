//! Repeatedly sends SIGKILL to a process that serves metadata, and checks that nothing it
//! acknowledged is lost.
//!
//! The test starts its own executable as the victim. The victim prints every acknowledged topic to
//! its standard output. The test reads some lines, kills the victim while it works, and starts a
//! new victim, which first prints the topics in its log.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;

use engine::controller::{self, AnyConfig, CreateTopics, NewTopic, RegisterBroker};
use platform::Platform;
use protocol::ids::{NodeId, TopicId};
use sapwood_raft::{Deps, NoTransport, RaftHost, RaftOptions};
use storage::dir::DirectoryId;
use storage::disk::AnyDisk;
use uuid::Uuid;

const VICTIM_DIR: &str = "SAPWOOD_TEST_VICTIM_DIR";
const ME: NodeId = NodeId(1);

#[test]
fn nothing_acknowledged_is_missing_after_twenty_kills() {
    if let Ok(dir) = std::env::var(VICTIM_DIR) {
        return run_victim(PathBuf::from(dir));
    }
    let dir = tempfile::tempdir().expect("a directory");
    let mut acknowledged = BTreeSet::new();
    for round in 0..20 {
        let mut victim = Victim::start(dir.path());
        let found = victim.found();
        let missing: Vec<_> = acknowledged.difference(&found).collect();
        assert!(missing.is_empty(), "round {round}: {missing:?} are missing");
        acknowledged.extend(victim.acknowledged(1 + round * 7 % 40));
        victim.kill();
        acknowledged.extend(victim.remaining_output());
    }
    assert!(acknowledged.len() > 200, "{} topics were acknowledged", acknowledged.len());
}

struct Victim {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Victim {
    fn start(dir: &Path) -> Self {
        let this = std::env::current_exe().expect("the test is a file");
        let mut process = Command::new(this)
            .args(["--exact", "nothing_acknowledged_is_missing_after_twenty_kills", "--nocapture"])
            .env(VICTIM_DIR, dir)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("the test can start itself");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        Self { process, output }
    }

    /// Returns the topics that the victim found in its log.
    fn found(&mut self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        loop {
            match self.line().expect("the victim reports its topics") {
                line if line == "serving" => return found,
                line => found.extend(line.strip_prefix("found ").map(str::to_owned)),
            }
        }
    }

    fn acknowledged(&mut self, count: usize) -> Vec<String> {
        let next = |_| self.line().expect("the victim runs until it is killed");
        (0..count).map(next).filter_map(|line| acknowledged(&line)).collect()
    }

    fn kill(&mut self) {
        self.process.kill().expect("the victim is running");
        self.process.wait().expect("the victim exits");
    }

    /// Returns the acknowledged topics in the output that was still unread when the victim was
    /// killed. An incomplete line does not count.
    fn remaining_output(mut self) -> Vec<String> {
        std::iter::from_fn(|| self.line()).filter_map(|line| acknowledged(&line)).collect()
    }

    /// Reads a line. Returns `None` if it is incomplete.
    fn line(&mut self) -> Option<String> {
        let mut line = String::new();
        self.output.read_line(&mut line).expect("the pipe is readable");
        line.strip_suffix('\n').map(str::to_owned)
    }
}

fn acknowledged(line: &str) -> Option<String> {
    line.strip_prefix("acknowledged ").map(str::to_owned)
}

/// Runs the victim.
fn run_victim(dir: PathBuf) {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    runtime.block_on(async {
        let mut options = RaftOptions::alone(dir, DirectoryId::from_random(1), ME);
        // Small limits, so that some kills hit snapshots, purges and new segments.
        (options.snapshot_bytes, options.segment_bytes) = (3_000, 5_000);
        let local = controller::Options { local: Some(ME), ..controller::Options::default() };
        let deps = Deps {
            controller: Arc::new(local),
            rules: Arc::new(AnyConfig),
            platform: Platform::system(),
            transport: Arc::new(NoTransport),
        };
        let host = RaftHost::start(AnyDisk::OS, options, deps).await.expect("the log opens");
        for topic in host.image().topics().iter() {
            print_line(&format!("found {}", topic.name));
        }
        register(&host).await;
        print_line("serving");
        loop {
            let topics = futures::future::join_all((0..3).map(|_| create(&host))).await;
            for name in topics.iter() {
                print_line(&format!("acknowledged {name}"));
            }
        }
    });
}

fn print_line(line: &str) {
    let mut output = std::io::stdout().lock();
    writeln!(output, "{line}").and_then(|()| output.flush()).expect("stdout is open");
}

async fn register(host: &RaftHost) {
    let request = RegisterBroker {
        id: ME,
        cluster_id: None,
        incarnation: Uuid::new_v4(),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced: false,
    };
    host.submit(request).await.expect("a controller").expect("it may register");
}

async fn create(host: &RaftHost) -> String {
    let id = TopicId(Uuid::new_v4());
    let topic = NewTopic {
        name: format!("t-{}", id.0),
        id,
        partitions: 1,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Vec::new(),
    };
    let reply = host.submit(CreateTopics { topics: vec![topic], validate_only: false }).await;
    let created = reply.expect("a controller")[0].clone().expect("the topic is new");
    created.name.to_string()
}
