//! Clients with the defaults of a log pipeline: `acks=1`, without idempotence
//! (`tests/peers/python/shipper.py`, `tests/peers/java/Shipper.java` and
//! `tests/peers/sarama/shipper.go`).

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use super::{CONFLUENT_KAFKA, Peer};
use crate::process::{Child, wait};

const LIMIT: Duration = Duration::from_secs(180);

/// A client library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// Kafka's own client, as in Logstash.
    Java,
    /// The library of Fluent Bit, rsyslog and most Python programs.
    Librdkafka,
    /// The library of Filebeat. It has only the role [`Role::ShipVerbosely`].
    Sarama,
}

/// The work of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Writes this many numbered lines a second.
    Ship(u32),
    /// Like [`Role::Ship`], and reports the errors after which it sends a line again.
    ShipVerbosely(u32),
    /// Reads in a group.
    Read,
    /// Commits one transaction after another.
    Transact,
}

/// A client that is installed, but does not run yet. The installation needs the outside network.
#[derive(Debug)]
pub struct InstalledClient(Library, Peer);

/// A running client.
#[derive(Debug)]
pub struct Client {
    library: Library,
    child: Child,
    dir: TempDir,
}

/// A line that was acknowledged, a poll with records, or a commit.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// The number of the line.
    pub number: u64,
    /// The time of its beginning, in milliseconds since the Unix epoch.
    pub began_ms: i64,
    /// The time of its end.
    pub ended_ms: i64,
}

/// The operations of a client that has ended, in the order of their ends.
#[derive(Debug)]
pub struct History {
    /// The client's library.
    pub library: Library,
    /// The operations.
    pub operations: Vec<Operation>,
    /// The errors that it has survived, in its library's words, with their counts.
    pub errors: BTreeMap<String, usize>,
}

impl Library {
    /// Installs the library and its program.
    pub fn install(self) -> Result<InstalledClient> {
        let peer = match self {
            Self::Java => Peer::java("4.4.0", "Shipper")?,
            Self::Librdkafka => Peer::python("confluent-kafka", "shipper.py", &[CONFLUENT_KAFKA])?,
            Self::Sarama => Peer::go("sarama")?,
        };
        Ok(InstalledClient(self, peer))
    }

    /// Returns the first word of each line that it writes.
    fn name(self) -> &'static str {
        match self {
            Self::Java => "java",
            Self::Librdkafka => "librdkafka",
            Self::Sarama => "sarama",
        }
    }
}

impl InstalledClient {
    /// Starts the client. Its lines are padded to `line_bytes`.
    pub fn start(
        self,
        role: Role,
        bootstrap: &str,
        topic: &str,
        line_bytes: usize,
    ) -> Result<Client> {
        let Self(library, peer) = self;
        let dir = TempDir::new().context("a directory for the client")?;
        let (role, rate) = match role {
            Role::Ship(rate) => ("ship", rate),
            Role::ShipVerbosely(rate) => ("ship-verbosely", rate),
            Role::Read => ("read", 0),
            Role::Transact => ("transact", 0),
        };
        let mut command = peer.into_command();
        command.args([role, bootstrap, topic]).arg(dir.path().join("stop"));
        command.args([rate.to_string(), line_bytes.to_string()]);
        let child = Child::start(library.name(), &mut command, &dir.path().join("log"))?;
        Ok(Client { library, child, dir })
    }
}

impl Client {
    /// Waits for its first operation.
    pub fn await_progress(&self) -> Result<()> {
        self.await_progress_since(0)
    }

    /// Waits for an operation that ends after this time, in milliseconds since the Unix epoch.
    pub fn await_progress_since(&self, time_ms: i64) -> Result<()> {
        let has_progressed = || {
            let last = self.child.output().lines().rev().find_map(operation)?;
            (last.ended_ms > time_ms).then_some(())
        };
        wait::until_slowly("a client to make progress", LIMIT, has_progressed)
            .with_context(|| self.child.output_tail())
    }

    /// Stops it. Fails if a line was not acknowledged in the end, or if it has had a fatal error.
    pub fn finish(mut self) -> Result<History> {
        fs::write(self.dir.path().join("stop"), "").context("tell the client to stop")?;
        let status = self.child.wait(LIMIT)?;
        ensure!(status.success(), "{:?} has failed\n{}", self.library, self.child.output_tail());
        let output = self.child.output();
        let mut errors = BTreeMap::new();
        for error in output.lines().filter_map(retried_error) {
            *errors.entry(error.to_owned()).or_default() += 1;
        }
        let operations = output.lines().filter_map(operation).collect();
        Ok(History { library: self.library, operations, errors })
    }
}

fn operation(line: &str) -> Option<Operation> {
    // A message of the library may precede it in the same line.
    let mut words = line.rsplit_once("done ")?.1.split(' ');
    Some(Operation {
        number: words.next()?.parse().ok()?,
        began_ms: words.next()?.parse().ok()?,
        ended_ms: words.next()?.parse().ok()?,
    })
}

/// Returns the error that a line of a client's output reports.
fn retried_error(line: &str) -> Option<&str> {
    if let Some(error) = line.strip_prefix("error: ") {
        return Some(error);
    }
    // Java's client logs "retrying (N attempts left). Error: NAME. Error Message: TEXT".
    line.split_once("attempts left). Error: ")?.1.split('.').next()
}

impl History {
    /// Returns the acknowledged lines that a topic lacks, and the number of lines that it has more
    /// than once. `topic` has one value in each line.
    pub fn lost_and_duplicated(&self, topic: &str) -> (Vec<Operation>, usize) {
        let mut copies: BTreeMap<u64, usize> = BTreeMap::new();
        for line in topic.lines() {
            if let Some(number) = line.strip_prefix(self.library.name()) {
                *copies.entry(number.trim().parse().expect("a line's number")).or_default() += 1;
            }
        }
        let mut lost = self.operations.clone();
        lost.retain(|operation| !copies.contains_key(&operation.number));
        (lost, copies.values().filter(|copies| **copies > 1).count())
    }

    /// Returns the longest time in which no operation has ended, between two times in milliseconds.
    pub fn longest_pause(&self, from_ms: i64, to_ms: i64) -> Duration {
        let mut longest = 0;
        let mut last = from_ms;
        for operation in &self.operations {
            if (last..to_ms).contains(&operation.ended_ms) {
                longest = longest.max(operation.ended_ms - last);
                last = operation.ended_ms;
            }
        }
        Duration::from_millis(longest.max(to_ms - last).unsigned_abs())
    }
}
