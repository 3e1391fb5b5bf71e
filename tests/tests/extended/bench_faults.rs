//! The load tester under difficult conditions: a slow network, and a broker that stops responding.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use sapwood_tests::process::{CmdOutput, Sapwood, sapwood_command, wait};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

/// A simulated network between clients and a broker.
struct Network {
    /// The delay of each chunk of a response.
    delay_ms: AtomicU64,
    /// The number of response bytes that still get through.
    bytes_left: AtomicI64,
}

impl Network {
    async fn forward(
        self: Arc<Self>,
        client: TcpStream,
        broker: SocketAddr,
    ) -> std::io::Result<()> {
        let (mut client_reader, mut client_writer) = client.into_split();
        let (mut broker_reader, mut broker_writer) = TcpStream::connect(broker).await?.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut client_reader, &mut broker_writer).await });
        let mut chunk = vec![0; 1 << 20];
        loop {
            let length = broker_reader.read(&mut chunk).await?;
            tokio::time::sleep(Duration::from_millis(self.delay_ms.load(Ordering::Relaxed))).await;
            if self.bytes_left.fetch_sub(length as i64, Ordering::Relaxed) < length as i64 {
                std::future::pending::<()>().await;
            }
            if length == 0 {
                return Ok(());
            }
            client_writer.write_all(&chunk[..length]).await?;
        }
    }
}

/// A broker behind a simulated network, and a working directory.
struct Harness {
    broker: Sapwood,
    network: Arc<Network>,
    dir: TempDir,
    _runtime: Runtime,
}

impl Harness {
    fn set() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
        let advertised = listener.local_addr().expect("a bound listener");
        let broker = Sapwood::start_with(|properties| {
            properties.set("advertised.listeners", &format!("PLAINTEXT://{advertised}"));
        });
        let broker = broker.expect("a broker");
        let network =
            Arc::new(Network { delay_ms: AtomicU64::new(0), bytes_left: AtomicI64::new(i64::MAX) });
        let proxy = Arc::clone(&network);
        let at = broker.address();
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&proxy).forward(client, at));
            }
        });
        Self { broker, network, dir: TempDir::new().expect("a directory"), _runtime: runtime }
    }

    fn bench(&self, arguments: &[&str]) -> CmdOutput {
        let at = self.broker.address().to_string();
        let mut command = sapwood_command().expect("the binary");
        let command = command.arg("bench").args(arguments).args(["-b", &at]);
        CmdOutput::by(command.current_dir(self.dir.path())).expect("sapwood runs")
    }

    /// Writes three megabytes, in verifiable records of 1,000 bytes.
    fn fill(&self) {
        let produce = ["produce", "-t", "t", "-p", "3", "-n", "3000", "-s", "1000", "--verify"];
        let output = self.bench(&produce);
        assert_eq!(output.code, Some(0), "{}", output.err);
    }
}

fn result(dir: &Path) -> Value {
    let text = std::fs::read(dir.join("r.json")).expect("the result");
    serde_json::from_slice(&text).expect("JSON")
}

#[test]
fn consumers_work_when_responses_take_longer_than_a_poll() {
    let harness = Harness::set();
    harness.fill();
    harness.network.delay_ms.store(150, Ordering::Relaxed);
    for mode in [&["--assign"][..], &["-g", "readers"]] {
        let output =
            harness.bench(&[&["consume", "-t", "t", "-n", "3000", "--verify"][..], mode].concat());
        assert_eq!(output.code, Some(0), "{mode:?}: {}{}", output.out, output.err);
        assert!(output.out.contains("3000 verified, 0 lost, "), "{}", output.out);
    }
}

#[test]
fn a_silent_broker_is_not_mistaken_for_the_end_of_the_topic() {
    let harness = Harness::set();
    harness.fill();
    harness.network.bytes_left.store(1_500_000, Ordering::Relaxed);
    let line = ["consume", "-t", "t", "--assign", "--verify", "--idle-timeout", "2s"];
    let output = harness.bench(&[&line[..], &["-X", "max.partition.fetch.bytes=100000"]].concat());
    assert_eq!(output.code, Some(1), "{}", output.out);
    assert!(output.err.contains("left unread"), "{}", output.err);
    assert!(output.out.contains("lost unknown (not all records were read)"), "{}", output.out);
}

#[test]
fn waiting_at_the_end_of_a_topic_is_not_measured() {
    let harness = Harness::set();
    harness.fill();
    let line = ["consume", "-t", "t", "--idle-timeout", "3s", "--json", "r.json"];
    let began = wait::now();
    let output = harness.bench(&[&line[..], &["--reporting-interval", "500ms"]].concat());
    let took = began.elapsed().as_secs_f64();
    assert_eq!(output.code, Some(0), "{}", output.err);
    let all = result(harness.dir.path());
    assert_eq!(all["recordsRead"], 3000);
    let seconds = all["seconds"].as_f64().expect("a number");
    assert!(seconds > 0.0 && seconds <= took - 3.0, "{seconds} s of {took} s");
    let rates = all["consumeRate"].as_array().expect("an array");
    assert!(rates.iter().all(|rate| rate.as_f64() > Some(0.0)), "{rates:?}");
}
