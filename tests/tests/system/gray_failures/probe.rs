//! A stateless client: each request has a new connection, and a time limit.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use protocol::codec::RequestBody;
use protocol::messages::metadata_response::MetadataResponsePartition;
use protocol::messages::{FindCoordinatorRequest, MetadataRequest, ProduceRequest, TopicName};
use sapwood_tests::chaos_test::HEALED_MAX;
use sapwood_tests::process::lab::{Host, Lab, Namespaces};
use sapwood_tests::process::{run, sapwood_command, wait};
use sapwood_tests::raw_client::{RawClient, frame};

use super::requests::{self, text};
use super::soon;

const RESPONSE_MAX: Duration = Duration::from_secs(2);

/// A client on the clients' host.
pub(super) struct Probe {
    namespaces: Namespaces,
    bootstrap: Host,
    port: u16,
}

impl Probe {
    /// Creates a client that gets its metadata from this broker.
    pub(super) fn via(lab: &Lab, bootstrap: Host) -> Self {
        Self {
            namespaces: lab.clients.clone(),
            bootstrap,
            port: lab.machines[0].broker.address().port(),
        }
    }

    fn address(&self, host: Host) -> SocketAddr {
        SocketAddr::new(host.ip(), self.port)
    }

    /// Runs a command. Returns whether it has succeeded, and all that it has printed.
    pub(super) fn try_run(&self, words: &str) -> (bool, String) {
        let mut command = sapwood_command().expect("the binary");
        command
            .args(words.split(' '))
            .arg("--brokers")
            .arg(self.address(self.bootstrap).to_string());
        let ended = self.namespaces.run(|| run(words, &mut command, HEALED_MAX));
        let (status, output) = ended.expect("the command ends");
        (status.success(), output)
    }

    /// Runs a command that must succeed.
    pub(super) fn run(&self, words: &str) -> String {
        let (is_ok, output) = self.try_run(words);
        assert!(is_ok, "{words}: {output}");
        output
    }

    /// Creates a topic whose partitions all have these replicas, and writes to each partition.
    pub(super) fn create(&self, topic: &'static str, partitions: i32, replicas: &[Host]) {
        let ids: Vec<String> = replicas.iter().map(|host| host.0.to_string()).collect();
        let rows: Vec<String> = (0..partitions).map(|_| ids.join(":")).collect();
        self.run(&format!("topic create {topic} --replica-assignment {}", rows.join(",")));
        self.await_writes(topic, partitions);
    }

    pub(super) fn connect(&self, host: Host) -> Option<TcpStream> {
        let address = self.address(host);
        let stream =
            self.namespaces.run(|| TcpStream::connect_timeout(&address, RESPONSE_MAX)).ok()?;
        stream.set_read_timeout(Some(RESPONSE_MAX)).ok()?;
        stream.set_write_timeout(Some(RESPONSE_MAX)).ok()?;
        Some(stream)
    }

    /// Sends a request. Returns `None` if the broker does not respond in time.
    pub(super) fn call<R: RequestBody>(
        &self,
        host: Host,
        version: i16,
        request: &R,
    ) -> Option<R::Response> {
        let mut stream = self.connect(host)?;
        stream.write_all(&frame(version, request)).ok()?;
        let mut size = [0; 4];
        stream.read_exact(&mut size).ok()?;
        let mut response = vec![0; usize::try_from(u32::from_be_bytes(size)).ok()?];
        stream.read_exact(&mut response).ok()?;
        Some(RawClient::decode::<R>(version, response))
    }

    pub(super) fn partition(&self, topic: &str, index: i32) -> Option<MetadataResponsePartition> {
        let all = self.call(self.bootstrap, 9, &MetadataRequest::default().with_topics(None))?;
        let name = Some(TopicName(text(topic)));
        let topic = all.topics.into_iter().find(|one| one.name == name)?;
        topic.partitions.into_iter().find(|one| one.partition_index == index)
    }

    /// The leader of a partition, and the leader epoch.
    pub(super) fn leader(&self, topic: &str, index: i32) -> Option<(Host, i32)> {
        let partition = self.partition(topic, index)?;
        Some((Host(u8::try_from(partition.leader_id.0).ok()?), partition.leader_epoch))
    }

    pub(super) fn coordinator(&self, group: &str) -> Option<Host> {
        let request = FindCoordinatorRequest::default().with_key(text(group));
        let found = self.call(self.bootstrap, 3, &request).filter(|found| found.error_code == 0)?;
        u8::try_from(found.node_id.0).ok().map(Host)
    }

    /// Sends a record to the leader of its partition. Returns `None` unless it is acknowledged.
    pub(super) fn write(&self, request: &ProduceRequest) -> Option<()> {
        let topic = &request.topic_data[0];
        let (leader, _) = self.leader(topic.name.as_str(), topic.partition_data[0].index)?;
        let response = self.call(leader, 9, request)?;
        (response.responses[0].partition_responses[0].error_code == 0).then_some(())
    }

    /// Waits until each partition has acknowledged a record with the key `probe`.
    #[track_caller]
    pub(super) fn await_writes(&self, topic: &'static str, partitions: i32) {
        let mut next = 0;
        soon(&format!("all partitions of {topic} to take writes"), || {
            while next < partitions {
                self.write(&requests::produce(topic, next, "probe", 1))?;
                next += 1;
            }
            Some(())
        });
    }

    #[track_caller]
    pub(super) fn await_commit(&self, group: &str, topic: &str) {
        soon("a commit to succeed", || {
            let response =
                self.call(self.coordinator(group)?, 8, &requests::commit(group, topic))?;
            (response.topics[0].partitions[0].error_code == 0).then_some(())
        });
    }

    pub(super) fn await_health(&self) {
        let health = || self.try_run("cluster health");
        wait::until_slowly("a healthy cluster", HEALED_MAX, || health().0.then_some(()))
            .unwrap_or_else(|timeout| panic!("{timeout}: {}", health().1));
    }
}
