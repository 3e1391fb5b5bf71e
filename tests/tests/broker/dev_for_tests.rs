//! `sapwood dev` as the child of a test runner: its line of JSON, and its end with that runner.

use std::fs;
use std::io::{self, BufRead, BufReader};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::process::{binary, http, wait};
use serde_json::Value;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(120);

/// A shell that stands for a test runner, with an ephemeral `sapwood dev` as its child.
struct Runner {
    shell: Child,
    /// The temporary directory of the broker's environment.
    temporary: TempDir,
    /// The line of JSON.
    banner: Value,
}

impl Runner {
    fn start(flags: &str) -> Self {
        let temporary = TempDir::new().expect("a directory");
        // The `&` keeps the shell from replacing itself with the broker.
        let script = format!("\"$0\" dev --ephemeral -o json --exit-with-parent {flags} & wait");
        let mut command = Command::new("sh");
        command.args(["-c", &script]).arg(binary().expect("the binary"));
        command.env("TMPDIR", temporary.path()).env("SAPWOOD_LOG", "info");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut shell = command.spawn().expect("a shell");
        // The pipes of a killed runner are closed. The broker must cope with that when it logs.
        drop(shell.stderr.take());
        let mut line = String::new();
        let mut output = BufReader::new(shell.stdout.take().expect("a pipe"));
        output.read_line(&mut line).expect("a line");
        let banner = serde_json::from_str(&line).expect(&line);
        Self { shell, temporary, banner }
    }

    fn address(&self, field: &str) -> SocketAddr {
        let text = self.banner[field].as_str().expect(field);
        text.trim_start_matches("http://").parse().expect(text)
    }

    /// Kills the runner, and asserts that its brokers stop and remove their data.
    fn kill(mut self) {
        self.shell.kill().expect("it is killed");
        wait::until("the removal of the data", LIMIT, || is_empty(&self.temporary).then_some(()))
            .expect("the broker stops");
        await_closed_ports(&self.banner);
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // Both calls do nothing if the shell has ended.
        let _ = self.shell.kill();
        let _ = self.shell.wait();
    }
}

fn await_closed_ports(banner: &Value) {
    for address in banner["bootstrap_servers"].as_str().expect("addresses").split(',') {
        let is_closed = || TcpStream::connect(address).is_err().then_some(());
        wait::until("the end of the broker", LIMIT, is_closed).expect(address);
    }
}

fn is_empty(dir: &TempDir) -> bool {
    fs::read_dir(dir).expect("the directory").next().is_none()
}

#[test]
fn brokers_on_free_ports_print_their_addresses_and_end_with_their_runners() {
    let runners = [Runner::start("--port 0"), Runner::start("--port 0")];
    for runner in &runners {
        let subjects = http::get(runner.address("schema_registry_url"), "/subjects");
        assert_eq!(subjects.expect("a response").body, "[]");
        let metrics = http::get(runner.address("console_url"), "/metrics");
        assert_eq!(metrics.expect("a response").status, 200);
        TcpStream::connect(runner.address("bootstrap_servers")).expect("a connection");
        assert_eq!(runner.banner["brokers"][0]["address"], runner.banner["bootstrap_servers"]);
        let data = runner.banner["data_dir"].as_str().expect("a path");
        assert!(runner.temporary.path().join(data).join("meta.properties").exists(), "{data}");
    }
    for runner in runners {
        runner.kill();
    }
}

#[test]
fn a_cluster_prints_all_its_brokers_and_ends_with_its_runner() {
    let first: SocketAddr = Laptop::with_free_ports().address().parse().expect("an address");
    let ports_off = "--override http.listener= --override schema.registry.listener=";
    let runner = Runner::start(&format!("-n 3 --port {} {ports_off}", first.port()));
    let addresses = [0, 1, 2].map(|index| format!("127.0.0.1:{}", first.port() + index));
    assert_eq!(runner.banner["bootstrap_servers"], addresses.join(","));
    assert!(runner.banner["brokers"][2]["pid"].as_u64() > Some(1), "{}", runner.banner);
    assert_eq!(runner.banner["console_url"], Value::Null);
    runner.kill();
}

/// This covers a runner that is killed before the broker has looked up its parent.
#[test]
fn a_broker_whose_addresses_nobody_reads_stops() {
    let temporary = TempDir::new().expect("a directory");
    let (reader, writer) = io::pipe().expect("a pipe");
    drop(reader);
    let mut command = Command::new(binary().expect("the binary"));
    command.args(["dev", "--ephemeral", "--port=0", "-o", "json", "--exit-with-parent"]);
    let output = command.env("TMPDIR", temporary.path()).stdout(writer).output().expect("it runs");
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains("error: cannot print the addresses"), "{message}");
    assert!(is_empty(&temporary));
}

#[test]
fn the_brokers_of_a_killed_cluster_stop() {
    let laptop = Laptop::with_free_ports();
    let first: SocketAddr = laptop.address().parse().expect("an address");
    let mut command = Command::new(binary().expect("the binary"));
    command.args(["dev", "-n", "3", "-o", "json", "--port", &first.port().to_string()]);
    command.args(["--override", "http.listener=", "--override", "schema.registry.listener="]);
    command.arg("--dir").arg(laptop.home()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut cluster = command.spawn().expect("it starts");
    let mut line = String::new();
    let read = BufReader::new(cluster.stdout.take().expect("a pipe")).read_line(&mut line);
    cluster.kill().expect("it is killed");
    cluster.wait().expect("it ends");
    read.expect("a line");
    await_closed_ports(&serde_json::from_str(&line).expect(&line));
}

/// Regression: the directory was created before the signal handlers, and an interrupted start
/// recreated it.
#[test]
fn a_signal_during_the_start_leaves_no_data() {
    for step in 0..30 {
        let delay = Duration::from_micros(500 * step);
        let temporary = TempDir::new().expect("a directory");
        let mut command = Command::new(binary().expect("the binary"));
        command.args(["dev", "--ephemeral", "--port=0"]).env("TMPDIR", temporary.path());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut broker = command.spawn().expect("it starts");
        // The steps of interest follow the creation of the directory, however slow the machine is.
        while is_empty(&temporary) && broker.try_wait().expect("its status").is_none() {
            wait::pause(Duration::from_micros(200));
        }
        wait::pause(delay);
        kill_process(Pid::from_child(&broker), Signal::TERM).expect("a signal");
        let status = broker.wait().expect("it ends");
        assert!(status.success() && is_empty(&temporary), "{status} after {delay:?}");
    }
}

#[test]
fn flags_that_cannot_work_are_refused() {
    let laptop = Laptop::with_free_ports();
    for (variables, flags, reason) in [
        ("", "-n 3", "consecutive ports"),
        ("", "--ephemeral --override log.dirs=data", "log.dirs cannot be set"),
        ("", "--ephemeral --override metadata.log.dir=data", "metadata.log.dir cannot be set"),
        ("TMPDIR=$HOME/a,b", "--ephemeral", "has a comma"),
    ] {
        let script =
            format!("{variables} timeout 100 sapwood dev --port 0 {flags} || echo code $?");
        let output = laptop.shell(&script);
        assert!(output.contains(reason) && output.ends_with("code 2\n"), "{output}");
    }
}
