//! A cluster with a queue for each client: a topic with one partition, and a share group of the
//! same name.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use client::admin::{ConfigChange, NewTopic, Resource};
use client::consumer;
use client::producer::{ProducerOptions, Record};
use protocol::ids::{NodeId, TopicName};
use sapwood_tests::metrics::Samples;
use sapwood_tests::peers::{Peer, apache};
use sapwood_tests::process::{Child, Cluster, free_port, run_sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};
use tempfile::TempDir;
use tokio::runtime::Runtime;

const LIMIT: Duration = Duration::from_secs(120);
pub(super) const CLIENTS: [&str; 3] = ["java", "librdkafka", "franz-go"];
/// Settings with which a group copies records to a dead letter topic of its own.
pub(super) const DEAD_LETTERS: &str =
    "errors.deadletterqueue.topic.name=dlq.{} errors.deadletterqueue.copy.record.enable=true";
const LOGIN: [(&str, &str); 4] = [
    ("PEER_PROTOCOL", "SASL_PLAINTEXT"),
    ("PEER_MECHANISM", "SCRAM-SHA-256"),
    ("PEER_USER", "ada"),
    ("PEER_PASSWORD", "hers"),
];

/// A delivery, as a worker has printed it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delivery {
    pub(super) at_ms: i64,
    pub(super) offset: usize,
    pub(super) count: u8,
    pub(super) is_accepted: bool,
}

/// Broker 1 leads the queues, and only the last broker has the dead letter topics.
pub(super) struct Harness {
    /// The release of the Java client.
    pub(super) java: &'static str,
    /// The running workers, in the order in which they were started.
    pub(super) workers: Vec<Child>,
    pub(super) cluster: Cluster,
    is_secured: bool,
    http_addresses: Vec<SocketAddr>,
    client: TestClient,
    runtime: Runtime,
    dir: TempDir,
}

impl Harness {
    /// Starts the brokers, and gives the groups these `key=value` settings.
    pub(super) fn new(brokers: usize, settings: &str) -> Self {
        Self::start(brokers, settings, false)
    }

    /// Like [`Self::new`], but the workers log in as a user who may only read their topic in their
    /// group.
    pub(super) fn secured(brokers: usize, settings: &str) -> Self {
        let harness = Self::start(brokers, settings, true);
        let run = |words: &str| run_sapwood(&harness.cluster.bootstrap(), words).expect(words);
        run("user create ada --password hers");
        for queue in CLIENTS {
            run(&format!("acl create --allow ada --consumer --group {queue} --topic {queue}"));
        }
        harness
    }

    fn start(brokers: usize, settings: &str, is_secured: bool) -> Self {
        let http_address = |_| SocketAddr::from(([127, 0, 0, 1], free_port()));
        let http_addresses: Vec<_> = (0..brokers).map(http_address).collect();
        let cluster = Cluster::start_with(brokers, |id, properties| {
            properties
                .set("http.listener", &http_addresses[id - 1].to_string())
                .set("group.share.max.record.lock.duration.ms", "600000");
            if is_secured {
                properties.enable_scram_and_acls();
            }
        });
        let cluster = cluster.expect("brokers");
        let runtime = Runtime::new().expect("a runtime");
        let client = runtime.block_on(async {
            let client = TestClient::to(cluster.brokers[brokers / 2].address());
            for queue in CLIENTS {
                create(&client, queue, i32::try_from(brokers).expect("a few"), settings).await;
            }
            client
        });
        let dir = TempDir::new().expect("a directory");
        Self {
            java: apache::VERSION,
            workers: Vec::new(),
            cluster,
            is_secured,
            http_addresses,
            client,
            runtime,
            dir,
        }
    }

    /// Writes the same records to each queue, in as few batches as possible.
    pub(super) fn write(&self, records: &[Record]) {
        let linger = LIMIT / 4;
        let batch_bytes = 500_000;
        self.runtime.block_on(async {
            let options = ProducerOptions { linger, batch_bytes, ..ProducerOptions::default() };
            let producer = self.client.producer(options).expect("a producer");
            let mut deliveries = Vec::new();
            for topic in CLIENTS.map(name) {
                for record in records {
                    let sent = producer.send(Record { topic: topic.clone(), ..record.clone() });
                    deliveries.push(sent.await.expect("the producer has buffer space"));
                }
            }
            producer.flush().await;
            for delivery in deliveries {
                delivery.await.expect("the record is written");
            }
        });
    }

    /// Starts a worker for each queue. See `tests/peers/python/share_worker.py`.
    pub(super) fn work(&mut self, members: u32, work_ms: u32, records_max: u32) {
        for queue in CLIENTS {
            let mut command = self.worker(queue);
            if self.is_secured {
                command.arg(self.cluster.brokers[0].properties().scram_address()).envs(LOGIN);
            } else {
                command.arg(self.cluster.bootstrap());
            }
            command.arg(queue);
            command.args([members, work_ms, records_max].map(|number| number.to_string()));
            let worker = Child::start(queue, &mut command, &self.dir.path().join(queue));
            self.workers.push(worker.expect("the worker starts"));
        }
    }

    fn worker(&self, queue: &str) -> Command {
        let peer = match queue {
            "java" => Peer::with_streams(self.java, "ShareWorker"),
            "librdkafka" => Peer::python_share_worker(),
            _ => Peer::go(queue),
        };
        let mut command = peer.expect("the peer").into_command();
        command.args((queue == "franz-go").then_some("share"));
        command
    }

    fn output(&self, queue: &str) -> String {
        std::fs::read_to_string(self.dir.path().join(queue)).expect("the output of the workers")
    }

    /// Waits until the deliveries of a queue meet a condition, and returns them in the order of
    /// their times.
    pub(super) fn until(&self, queue: &str, is_met: impl Fn(&[Delivery]) -> bool) -> Vec<Delivery> {
        let parse = |line: &str| {
            let mut words = line.strip_prefix("got ")?.split(' ');
            Some(Delivery {
                at_ms: words.next()?.parse().ok()?,
                offset: words.next()?.parse().ok()?,
                count: words.next()?.parse().ok()?,
                is_accepted: words.next()? == "a",
            })
        };
        let all = wait::until_slowly("the deliveries", LIMIT, || {
            let mut all: Vec<_> = self.output(queue).lines().filter_map(parse).collect();
            all.sort_by_key(|got| got.at_ms);
            is_met(&all).then_some(all)
        });
        all.unwrap_or_else(|timeout| panic!("{queue}: {timeout}\n{}", self.describe(queue)))
    }

    /// Returns the brokers' view of a queue, which says why it is stuck.
    fn describe(&self, queue: &str) -> String {
        run_sapwood(&self.cluster.bootstrap(), &format!("group describe {queue}"))
            .unwrap_or_else(|error| error.to_string())
    }

    /// Fails if a worker has printed a line that begins with this text.
    pub(super) fn assert_no(&self, text: &str) {
        for queue in CLIENTS {
            let output = self.output(queue);
            assert_eq!(output.lines().find(|line| line.starts_with(text)), None, "{queue}");
        }
    }

    /// Waits until the dead letters of a queue meet a condition, and returns them.
    pub(super) fn dead_letters(
        &self,
        queue: &str,
        is_met: impl Fn(&[consumer::Record]) -> bool,
    ) -> Vec<consumer::Record> {
        let topic = name(&format!("dlq.{queue}"));
        let all = wait::until_slowly("the dead letters", LIMIT, || {
            let mut read = self.runtime.block_on(self.client.read_all(&topic, 1)).ok()?;
            read.remove(&partition(&topic, 0)).filter(|all| is_met(all))
        });
        all.unwrap_or_else(|timeout| panic!("{queue}: {timeout}"))
    }

    /// Waits until a counter, summed over the running brokers, reaches `minimum`. Returns it.
    pub(super) fn counted(&self, sample: &str, minimum: f64) -> f64 {
        let sum = wait::until_slowly(sample, LIMIT, || {
            let all = self
                .http_addresses
                .iter()
                .filter_map(|http_address| Samples::of(*http_address).ok()?.get(sample));
            Some(all.sum()).filter(|sum| *sum >= minimum)
        });
        sum.expect("the brokers count it")
    }
}

async fn create(client: &TestClient, queue: &str, brokers: i32, settings: &str) {
    let on = |topic, ids: Vec<i32>| NewTopic {
        assignment: vec![ids.into_iter().map(NodeId).collect()],
        ..topic
    };
    let dead_letters =
        NewTopic::new(format!("dlq.{queue}")).config("errors.deadletterqueue.group.enable", "true");
    let records = NewTopic::new(queue).config("min.insync.replicas", brokers.min(2).to_string());
    for topic in [on(records, (1..=brokers.min(3)).collect()), on(dead_letters, vec![brokers])] {
        client.create(topic).await.expect("a topic");
    }
    let settings = format!("share.auto.offset.reset=earliest {settings}").replace("{}", queue);
    let pairs = settings.split(' ').filter_map(|setting| setting.split_once('='));
    let changes: Vec<_> =
        pairs.map(|(key, value)| (key.into(), ConfigChange::Set(value.into()))).collect();
    let group = Resource::Group(queue.into());
    client.admin().alter_configs(&group, &changes, false).await.expect("valid settings");
}

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid name")
}

/// Returns a record with a plan for the workers. [`Harness::write`] sets its topic.
pub(super) fn record(plan: &str) -> Record {
    Record::new(name("queue"), plan.to_owned())
}
