//! A topic, its dead letter topic, a group and an index, and the indexers between them.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use client::admin::NewTopic;
use client::{consumer, producer};
use sapwood_tests::fixtures::pipeline::{Pipeline, name};
use sapwood_tests::peers::OpenSearch;
use sapwood_tests::process::{Child, sapwood_command, wait};
use serde_json::Value;
use tempfile::TempDir;

use super::proxy::Proxy;
use super::{LIMIT, topic};

/// The time for which a waiting indexer is watched. It is longer than the interval between commits.
const WATCH: Duration = Duration::from_secs(3);

/// The resources of one case. The topics have one partition.
pub(super) struct Case<'a> {
    /// The name of the topic, the group and the index.
    pub(super) name: &'static str,
    pub(super) broker: &'a Pipeline,
    pub(super) engine: &'a OpenSearch,
    pub(super) proxy: Proxy,
    written: Cell<i64>,
    started: Cell<usize>,
    dir: TempDir,
}

impl<'a> Case<'a> {
    pub(super) fn new(name: &'static str, broker: &'a Pipeline, engine: &'a OpenSearch) -> Self {
        topic::with_client(broker.0.address(), async |client| {
            for topic in [name.to_owned(), format!("dlq.{name}")] {
                client.create(NewTopic::new(topic)).await.expect("a topic");
            }
        });
        let proxy = Proxy::to(engine.address());
        let dir = TempDir::new().expect("a directory");
        Self { name, broker, engine, proxy, written: Cell::new(0), started: Cell::new(0), dir }
    }

    fn address(&self) -> SocketAddr {
        self.broker.0.address()
    }

    /// Writes a record for each value.
    pub(super) fn write(&self, values: impl IntoIterator<Item = impl Into<Vec<u8>>>) {
        let mut records = Vec::new();
        for value in values {
            let value: Vec<u8> = value.into();
            records.push(producer::Record::new(name(self.name), value));
        }
        self.written.set(self.written.get() + records.len() as i64);
        let written =
            topic::with_client(self.address(), async |client| client.write(records).await);
        written.expect("the records are written");
    }

    /// Changes OpenSearch's cluster state with a `PUT` request. `{}` in the path stands for the
    /// name.
    pub(super) fn put(&self, path: &str, body: &Value) {
        self.engine.put(&self.target(path), body).expect("OpenSearch accepts it");
    }

    /// Like [`Case::put`], for a request without a body.
    pub(super) fn call(&self, method: &str, path: &str) {
        self.engine.call(method, &self.target(path)).expect("OpenSearch accepts it");
    }

    /// The changes of all cases share one queue, where they can wait for longer than the default
    /// of 30 seconds on a busy machine.
    fn target(&self, path: &str) -> String {
        path.replace("{}", self.name) + "?cluster_manager_timeout=2m"
    }

    /// Returns the usual arguments of `topic index`, which lead through the proxy.
    pub(super) fn arguments(&self) -> String {
        self.arguments_to(&self.proxy.url())
    }

    /// Like [`Case::arguments`], with other addresses.
    pub(super) fn arguments_to(&self, urls: &str) -> String {
        let name = self.name;
        format!("{name} -g {name} --to {urls} --index {name} --dead-letters dlq.{name}")
    }

    /// Starts `topic index`, with a client id and a log of its own.
    pub(super) fn spawn(&self, arguments: &str) -> Child {
        self.started.set(self.started.get() + 1);
        let client_id = self.last_client_id();
        let mut command = sapwood_command().expect("the binary");
        command.args(["topic", "index"]).args(arguments.split(' '));
        command.args(["-b", &self.address().to_string(), "-X", &format!("client.id={client_id}")]);
        Child::start(&client_id, &mut command, &self.dir.path().join(&client_id))
            .expect("it starts")
    }

    fn last_client_id(&self) -> String {
        format!("{}-{}", self.name, self.started.get())
    }

    /// Starts an indexer, and waits until it has passed its checks and joined the group.
    pub(super) fn start(&self, arguments: &str) -> Child {
        let mut indexer = self.spawn(arguments);
        let client_id = self.last_client_id();
        self.await_that("it has joined", &mut indexer, || {
            topic::has_member(self.address(), self.name, &client_id)
        });
        indexer
    }

    /// Runs an indexer to the end of its topic, which must succeed.
    pub(super) fn run_to_end(&self, arguments: &str) {
        let mut indexer = self.spawn(&format!("{arguments} -e"));
        let status = indexer.wait(LIMIT).expect("it ends");
        assert!(status.success(), "{status}");
    }

    /// Indexes the dead letters, with these further options.
    pub(super) fn replay(&self, options: &str) {
        let name = self.name;
        let url = self.proxy.url();
        self.run_to_end(&format!("dlq.{name} -g {name}.repair --to {url} --index {name}{options}"));
    }

    /// Waits for a condition. The indexer must keep running.
    pub(super) fn await_that(&self, what: &str, indexer: &mut Child, is_met: impl Fn() -> bool) {
        let met = wait::until_slowly(what, LIMIT, || {
            assert_eq!(indexer.ended(), None, "the indexer has ended before {what}");
            is_met().then_some(())
        });
        assert!(met.is_ok(), "not in time: {what}; the results were {:?}", self.proxy.results());
    }

    /// Waits until the group has committed all records.
    pub(super) fn await_commit(&self, indexer: &mut Child) {
        self.await_that("it has committed", indexer, || self.committed() == self.written.get());
    }

    /// Checks that an indexer retries after this result (see [`Proxy::count`]), and meanwhile
    /// stays in its group, commits nothing beyond `committed`, and writes no dead letter.
    pub(super) fn assert_waits(&self, indexer: &mut Child, result: &str, committed: i64) {
        self.await_that(&format!("it retries {result}"), indexer, || self.proxy.count(result) >= 2);
        wait::pause(WATCH);
        assert_eq!(indexer.ended(), None);
        assert!(topic::has_member(self.address(), self.name, &self.last_client_id()));
        assert_eq!(self.committed(), committed);
        assert_eq!(self.dead_letter_offsets(), [0; 0]);
    }

    /// Checks that OpenSearch has responded with this result (see [`Proxy::count`]).
    pub(super) fn assert_result(&self, result: &str) {
        assert!(self.proxy.count(result) > 0, "{result} is not in {:?}", self.proxy.results());
    }

    /// Returns the committed offset, or 0 if there is none.
    pub(super) fn committed(&self) -> i64 {
        topic::committed(self.address(), self.name)
    }

    /// Returns the documents of the index.
    pub(super) fn documents(&self) -> Vec<Value> {
        let documents = self.engine.documents(self.name).expect("the documents");
        documents.into_iter().map(|document| document.source).collect()
    }

    /// Returns the field `n` of each document, sorted.
    pub(super) fn numbers(&self) -> Vec<i64> {
        let documents = self.documents();
        let number = |document: &Value| document["n"].as_i64().expect("a number");
        let mut numbers = Vec::from_iter(documents.iter().map(number));
        numbers.sort_unstable();
        numbers
    }

    pub(super) fn dead_letters(&self) -> Vec<consumer::Record> {
        topic::records(self.address(), &format!("dlq.{}", self.name), 1)
    }

    /// Returns the original offsets of the dead letters, sorted. Checks that each dead letter names
    /// its origin, and has the value of its record.
    pub(super) fn dead_letter_offsets(&self) -> Vec<usize> {
        let records = topic::records(self.address(), self.name, 1);
        let mut offsets = Vec::new();
        for dead_letter in self.dead_letters() {
            let header = |name| topic::error_header(&dead_letter, name);
            assert_eq!(["topic", "partition", "group"].map(header), [self.name, "0", self.name]);
            let offset: usize = header("offset").parse().expect("an offset");
            assert!(dead_letter.value == records[offset].value, "the value at {offset} differs");
            offsets.push(offset);
        }
        offsets.sort_unstable();
        offsets
    }
}

/// Returns an event whose field `n` has this number.
pub(super) fn event(number: i64) -> String {
    format!(r#"{{"n":{number}}}"#)
}
