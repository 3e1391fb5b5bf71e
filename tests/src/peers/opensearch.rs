//! A single node of OpenSearch, from conda-forge. It has no security plugin.

use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use super::conda;
use crate::process::http::{self, Response};
use crate::process::{Child, free_port, wait};

/// A start takes ten seconds of processor time.
const START_LIMIT: Duration = Duration::from_secs(300);
/// The id of the user and the group `nobody`.
const NOBODY: u32 = 65_534;

/// The parts of conda's environment that a node needs. Each further module would slow the start.
const PARTS: [&str; 11] = [
    "lib/jvm/bin",
    "lib/jvm/conf",
    "lib/jvm/lib",
    "lib/libgcc_s.so.1",
    "lib/libstdc++.so.6",
    "lib/libz.so.1",
    "libexec/opensearch/agent",
    "libexec/opensearch/lib",
    "libexec/opensearch/modules/ingest-common",
    "libexec/opensearch/modules/lang-painless",
    "libexec/opensearch/modules/transport-netty4",
];
/// OpenSearch's home directory, within the environment.
const HOME: &str = "libexec/opensearch";

const JVM_OPTIONS: [&str; 9] = [
    "-Xms512m",
    "-Xmx512m",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Dlog4j2.disable.jmx=true",
    "-Dopensearch.distribution.type=tar",
];

const LOG_SETTINGS: &str = "\
appender.console.type=Console
appender.console.name=console
appender.console.layout.type=PatternLayout
appender.console.layout.pattern=%d %p %c{1} %m%n
rootLogger.level=warn
rootLogger.appenderRef.console.ref=console
";

/// A running node. Its data is removed when it is dropped.
#[derive(Debug)]
pub struct OpenSearch {
    child: Child,
    address: SocketAddr,
    dir: TempDir,
}

/// A stored document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// Its `_id`.
    pub id: String,
    /// Its `_source`.
    pub source: Value,
}

impl OpenSearch {
    /// Starts a node with these additional lines in `opensearch.yml`. Returns when it serves.
    pub fn start(settings: &[&str]) -> Result<Self> {
        let environment = conda::environment("opensearch", &["opensearch=3.5", "openjdk=25"])?;
        // OpenSearch refuses to run as root, and another user may be unable to enter the checkout.
        // So the node runs from a temporary directory, with the JDK.
        let dir = TempDir::new().context("a directory for OpenSearch")?;
        for part in PARTS {
            link_or_copy(&environment.join(part), &dir.path().join(part)).context(part)?;
        }
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        configure(dir.path(), address, settings).context("configure OpenSearch")?;
        let mut node = Self { child: launch(dir.path())?, address, dir };
        node.await_serving()?;
        Ok(node)
    }

    /// The address of its HTTP port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Kills it with SIGKILL.
    pub fn kill(&mut self) {
        self.child.kill();
    }

    /// Restarts it with the same data and port. Kills it first if it still runs.
    pub fn restart(&mut self) -> Result<()> {
        self.kill();
        self.child = launch(self.dir.path())?;
        self.await_serving()
    }

    /// Sends a request without a body, which must succeed, and returns the response.
    pub fn call(&self, method: &str, path: &str) -> Result<Value> {
        parse(&http::request(self.address, method, path)?).with_context(|| path.to_owned())
    }

    /// Sends a `PUT` request, which must succeed.
    pub fn put(&self, path: &str, body: &Value) -> Result<()> {
        let response = http::put(self.address, path, &body.to_string())?;
        parse(&response).map(drop).with_context(|| path.to_owned())
    }

    /// Returns all documents of an index or a data stream, in no particular order.
    pub fn documents(&self, index: &str) -> Result<Vec<Document>> {
        // A search sees only the documents that were stored before the last refresh.
        self.call("POST", &format!("/{index}/_refresh"))?;
        let mut documents = Vec::new();
        let mut path = format!("/{index}/_search?scroll=1m&size=5000&sort=_doc");
        loop {
            let page = self.call("GET", &path)?;
            ensure!(page["_shards"]["failed"] == 0, "{index}: {}", page["_shards"]);
            let hits = page["hits"]["hits"].as_array().context("a search has hits")?;
            if hits.is_empty() {
                return Ok(documents);
            }
            for hit in hits {
                let id = hit["_id"].as_str().context("a hit has an id")?.to_owned();
                documents.push(Document { id, source: hit["_source"].clone() });
            }
            let scroll = page["_scroll_id"].as_str().context("a scroll has an id")?;
            path = format!("/_search/scroll/{scroll}?scroll=1m");
        }
    }

    /// Waits until all primary shards are ready. Replicas never are, on a single node.
    fn await_serving(&mut self) -> Result<()> {
        let served = wait::until_slowly("OpenSearch to serve", START_LIMIT, || {
            let health = self.call("GET", "/_cluster/health?wait_for_status=yellow&timeout=1s");
            (health.is_ok() || self.child.ended().is_some()).then_some(())
        });
        ensure!(served.is_ok() && self.child.ended().is_none(), "{}", self.child.output_tail());
        Ok(())
    }
}

fn parse(response: &Response) -> Result<Value> {
    ensure!(response.status < 300, "{}: {}", response.status, response.body);
    Ok(serde_json::from_str(&response.body)?)
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Gives a file, or each file below a directory, a second name. Copies it if that is impossible.
fn link_or_copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            link_or_copy(&from.join(&name), &to.join(&name))?;
        }
        return Ok(());
    }
    fs::create_dir_all(to.parent().expect("a file is in a directory"))?;
    // The target of a symbolic link may be outside the parts that are copied.
    let file = from.canonicalize()?;
    if fs::hard_link(&file, to).is_err() {
        fs::copy(&file, to)?;
    }
    Ok(())
}

fn configure(dir: &Path, address: SocketAddr, settings: &[&str]) -> io::Result<()> {
    let home = dir.join(HOME);
    let config = home.join("config");
    fs::create_dir(&config)?;
    fs::create_dir(home.join("plugins"))?;
    let own = [
        "discovery.type: single-node",
        &format!("network.host: {}", address.ip()),
        &format!("http.port: {}", address.port()),
        &format!("transport.port: {}", free_port()),
        // The free space of this machine must neither block an index, nor lift a test's block.
        "cluster.routing.allocation.disk.threshold_enabled: false",
    ];
    fs::write(config.join("opensearch.yml"), [&own, settings].concat().join("\n"))?;
    fs::write(config.join("log4j2.properties"), LOG_SETTINGS)?;
    if is_root() {
        for writable in [dir, &home, &config] {
            chown(writable, Some(NOBODY), Some(NOBODY))?;
        }
    }
    Ok(())
}

/// Starts the JVM directly. OpenSearch's script would first run five others, and add an agent that
/// checks each access to a file.
fn launch(dir: &Path) -> Result<Child> {
    let home = dir.join(HOME);
    let mut java = Command::new(dir.join("lib/jvm/bin/java"));
    java.current_dir(&home).env_clear().args(JVM_OPTIONS);
    java.arg(format!("-Djava.io.tmpdir={}", home.display()));
    java.arg(format!("-Dopensearch.path.home={}", home.display()));
    java.arg(format!("-Dopensearch.path.conf={}", home.join("config").display()));
    java.args(["-cp", "lib/*:agent/*", "org.opensearch.bootstrap.OpenSearch"]);
    if is_root() {
        java.uid(NOBODY).gid(NOBODY);
    }
    Child::start("OpenSearch", &mut java, &dir.join("output"))
}
