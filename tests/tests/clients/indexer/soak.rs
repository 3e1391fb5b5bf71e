//! Lines flow from rsyslog through three brokers and two indexers into OpenSearch, while processes
//! are killed.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use client::cluster::TopicSelection;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use sapwood_tests::fixtures::cluster::{short_timeouts, succeeds_in_time};
use sapwood_tests::fixtures::pipeline::name;
use sapwood_tests::fixtures::restores::restore_cluster;
use sapwood_tests::fixtures::tiers::{TempStore, await_backup};
use sapwood_tests::peers::{OpenSearch, rsyslog};
use sapwood_tests::process::{Child, Cluster, NewCluster, run_sapwood, sapwood_command, wait};
use serde_json::json;
use tempfile::TempDir;

use super::rejections::grok;
use super::topic;

const LIMIT: Duration = Duration::from_secs(300);
const TOPIC: &str = "apache_logs";
const DEAD_LETTERS: &str = "dlq.apache_logs";
const PARTITIONS: i32 = 3;
const GROUP: &str = "indexer";
const INDEX: &str = "lines";
/// The number of lines that are written around each kill.
const LINES_PER_KILL: usize = 2_000;
/// The beginning of each line that the pipeline rejects.
const BAD: &str = "bad";

/// The partition, the offset and the value of a record. rsyslog may send a line twice, and a
/// restored topic reuses offsets, so it takes all three to identify one.
type RecordId = (i32, i64, String);

#[derive(Clone, Copy, Debug)]
enum Victim {
    Indexer,
    Leader,
    OpenSearch,
}

/// A cluster with its shipper and its indexers.
struct Pipeline {
    indexers: Vec<Child>,
    rsyslog: Child,
    cluster: Cluster,
    engine: SocketAddr,
    file: File,
    /// A word in each line, which tells them from those of another pipeline.
    label: &'static str,
    written: usize,
    /// The number of records that the topic had at the start.
    restored: usize,
    indexers_started: usize,
    dir: TempDir,
}

impl Pipeline {
    /// Starts rsyslog, but no indexer.
    fn new(cluster: Cluster, engine: &OpenSearch, label: &'static str) -> Self {
        let dir = TempDir::new().expect("a directory");
        Self {
            indexers: Vec::new(),
            restored: topic::records(cluster.brokers[0].address(), TOPIC, PARTITIONS).len(),
            file: File::create(dir.path().join("access.log")).expect("the log file"),
            rsyslog: rsyslog::ship(dir.path(), &cluster.bootstrap()).expect("rsyslog starts"),
            cluster,
            engine: engine.address(),
            label,
            written: 0,
            indexers_started: 0,
            dir,
        }
    }

    fn broker(&self) -> SocketAddr {
        self.cluster.brokers[0].address()
    }

    /// Starts indexers until there are two. Each joins the group, and so has passed its checks.
    fn start_indexers(&mut self) {
        while self.indexers.len() < 2 {
            self.indexers_started += 1;
            let id = format!("{}-{}", self.label, self.indexers_started);
            let words = format!(
                "topic index {TOPIC} -g {GROUP} -b {} --to http://{} --index {INDEX} \
                 --pipeline {INDEX} --dead-letters {DEAD_LETTERS} -X client.id={id} \
                 -X session.timeout.ms=6000 -X heartbeat.interval.ms=1000",
                self.cluster.bootstrap(),
                self.engine
            );
            let mut command = sapwood_command().expect("the binary");
            command.args(words.split(' '));
            let indexer = Child::start(&id, &mut command, &self.dir.path().join(&id));
            self.indexers.push(indexer.expect("the indexer starts"));
            let broker = self.broker();
            self.await_that("the indexer has joined", || topic::has_member(broker, GROUP, &id));
        }
    }

    /// Waits for a condition. No indexer may end by itself.
    fn await_that(&mut self, what: &str, is_met: impl Fn() -> bool) {
        let met = wait::until_slowly(what, LIMIT, || {
            assert!(self.indexers.iter_mut().all(|indexer| indexer.ended().is_none()), "{what}");
            is_met().then_some(())
        });
        met.expect("in time");
    }

    /// Appends lines to the file, about 1,000 a second. One in a hundred is bad.
    fn write(&mut self, count: usize) {
        for number in self.written..self.written + count {
            let kind = if number % 100 == 50 { BAD } else { "good" };
            let line = format!("{kind} {} {number}\n", self.label);
            self.file.write_all(line.as_bytes()).expect("a line is written");
            wait::pause(Duration::from_millis(1));
        }
        self.written += count;
    }

    /// Kills each victim at a random point in a flow of lines, and starts it again.
    fn run(&mut self, victims: &[Victim], engine: &mut OpenSearch, rng: &mut StdRng) {
        for (step, victim) in victims.iter().enumerate() {
            let began = wait::now();
            let before = rng.random_range(LINES_PER_KILL / 4..LINES_PER_KILL);
            self.write(before);
            let after = LINES_PER_KILL - before;
            match victim {
                Victim::Indexer => {
                    self.indexers.swap_remove(rng.random_range(0..2)).kill();
                    self.write(after);
                    self.start_indexers();
                }
                Victim::Leader => {
                    let leader = self.leader(rng.random_range(0..PARTITIONS as usize));
                    self.cluster.brokers[leader].kill();
                    self.write(after);
                    self.cluster.brokers[leader].restart().expect("the broker restarts");
                    succeeds_in_time(&self.cluster, &["cluster", "health"]);
                }
                Victim::OpenSearch => {
                    engine.kill();
                    self.write(after);
                    engine.restart().expect("OpenSearch restarts");
                }
            }
            // The next kill should hit indexers that work, and not ones that still wait. They need
            // not have caught up.
            let broker = self.broker();
            let goal = (self.restored + self.written - LINES_PER_KILL / 2) as i64;
            self.await_that("the indexers continue", || topic::committed(broker, GROUP) >= goal);
            println!("{} {}: {victim:?}, {:.1?}", self.label, step + 1, began.elapsed());
        }
    }

    /// Returns the index of the broker that leads a partition.
    fn leader(&self, partition: usize) -> usize {
        let leader = wait::until_slowly("a leader", LIMIT, || {
            let topics = TopicSelection::Topics(vec![name(TOPIC)]);
            let view = topic::with_client(self.broker(), async |client| {
                client.cluster().refresh(topics).await
            });
            view.ok()?.topics.get(&name(TOPIC))?.partitions[partition].leader
        });
        leader.expect("in time").0 as usize - 1
    }

    /// Waits until the topic has every line, and returns its records.
    fn await_shipped(&self) -> BTreeSet<RecordId> {
        let shipped = wait::until_slowly("all lines to be shipped", LIMIT, || {
            let mut records = BTreeSet::new();
            for record in topic::records(self.broker(), TOPIC, PARTITIONS) {
                let line = text(record.value.as_deref());
                records.insert((record.partition.partition.0, record.offset.get(), line));
            }
            let lines = records.iter().map(|(_, _, line)| line);
            let own = BTreeSet::from_iter(lines.filter(|line| line.contains(self.label)));
            (own.len() == self.written).then_some(records)
        });
        shipped.unwrap_or_else(|late| panic!("{late}: {}", self.rsyslog.output_tail()))
    }

    /// Stops the shipper once it is done, and waits for the indexers. Checks that exactly the bad
    /// records are dead letters, and returns the good ones.
    fn finish(&mut self) -> BTreeSet<RecordId> {
        self.await_shipped();
        // It might still repeat a line whose acknowledgement was lost.
        self.rsyslog.stop(LIMIT).expect("rsyslog stops");
        let records = self.await_shipped();
        let broker = self.broker();
        let end = records.len() as i64;
        self.await_that("all records are committed", || topic::committed(broker, GROUP) == end);

        let (bad, good): (BTreeSet<_>, BTreeSet<_>) =
            records.into_iter().partition(|(_, _, line)| line.starts_with(BAD));
        // A dead letter is written again if its indexer is killed before the commit.
        let dead_letters = topic::records(broker, DEAD_LETTERS, PARTITIONS);
        let mut origins = BTreeSet::new();
        for dead_letter in &dead_letters {
            let partition =
                topic::error_header(dead_letter, "partition").parse().expect("a number");
            let offset = topic::error_header(dead_letter, "offset").parse().expect("a number");
            origins.insert((partition, offset, text(dead_letter.value.as_deref())));
        }
        assert_same("dead letters", &origins, &bad);
        let count = dead_letters.len();
        println!("{}: {end} records, {} bad ones, {count} dead letters", self.label, bad.len());
        good
    }
}

fn text(value: Option<&[u8]>) -> String {
    String::from_utf8_lossy(value.expect("a value")).into_owned()
}

fn assert_same(what: &str, found: &BTreeSet<RecordId>, expected: &BTreeSet<RecordId>) {
    let missing = Vec::from_iter(expected.difference(found).take(10));
    let extra = Vec::from_iter(found.difference(expected).take(10));
    assert!(found == expected, "{what}: {missing:?} are missing, and {extra:?} are unexpected");
}

/// Checks that the index has one document for each of these records, and no other.
fn assert_indexed_once(engine: &OpenSearch, records: &BTreeSet<RecordId>) {
    let mut indexed = BTreeSet::new();
    let mut topic_ids = BTreeSet::new();
    for document in engine.documents(INDEX).expect("the documents") {
        let parts = Vec::from_iter(document.id.rsplitn(4, '-'));
        let [_checksum, offset, partition, topic_id] = parts[..] else { panic!("{document:?}") };
        let line = document.source["message"].as_str().expect("a line").to_owned();
        let record =
            (partition.parse().expect("a number"), offset.parse().expect("a number"), line);
        assert!(indexed.insert(record), "{document:?} is in the index twice");
        topic_ids.insert(topic_id.to_owned());
    }
    assert_same("documents", &indexed, records);
    // Otherwise the ids would differ after a restore even without the checksum.
    assert_eq!(topic_ids.len(), 1);
    println!("the index has each of {} good records once", indexed.len());
}

/// Returns this many kills in a random order. One in ten hits OpenSearch, which is slow to restart.
fn victims(count: usize, rng: &mut StdRng) -> Vec<Victim> {
    let others = [Victim::Indexer, Victim::Leader].into_iter().cycle();
    let mut victims = vec![Victim::OpenSearch; count / 10];
    victims.extend(others.take(count - count / 10));
    victims.shuffle(rng);
    victims
}

fn three_brokers(store: &TempStore) -> NewCluster {
    let new = NewCluster::of(3, |id, properties| {
        short_timeouts(id, properties);
        properties
            .set("remote.store.url", &format!("file://{}", store.root().display()))
            .set("remote.backup.interval.ms", "5000");
    });
    new.expect("the settings")
}

#[test]
#[ignore = "soak tier"]
fn each_record_is_indexed_once_despite_kills_and_a_restore() {
    let seed = std::env::var("SAPWOOD_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    println!("SAPWOOD_SEED={seed} repeats this order of kills");
    let mut rng = StdRng::seed_from_u64(seed);
    let mut engine = OpenSearch::start(&[]).expect("OpenSearch");
    engine.put(&format!("/_ingest/pipeline/{INDEX}"), &grok("^good ")).expect("a pipeline");
    engine.put(&format!("/{INDEX}"), &json!({})).expect("an index");
    let store = TempStore::create();
    let cluster = three_brokers(&store).start().expect("three brokers");
    let create = format!("topic create {TOPIC} {DEAD_LETTERS} -p {PARTITIONS}");
    run_sapwood(&cluster.bootstrap(), &create).expect("the topics");

    let mut old = Pipeline::new(cluster, &engine, "before");
    old.start_indexers();
    old.run(&victims(50, &mut rng), &mut engine, &mut rng);
    assert_eq!(old.written, 100_000);

    // The last backup has records that are not committed yet, so they are indexed again after the
    // restore. It lacks later records that are indexed, so their offsets are reused.
    old.indexers.clear();
    old.write(LINES_PER_KILL);
    old.await_shipped();
    await_backup(old.broker());
    let unreachable = store.root().with_extension("unreachable");
    fs::rename(store.root(), &unreachable).expect("the store goes away");
    old.start_indexers();
    old.write(LINES_PER_KILL);
    let mut good = old.finish();
    assert_indexed_once(&engine, &good);
    drop(old);
    fs::rename(&unreachable, store.root()).expect("the store returns");

    let mut new = Pipeline::new(restore_cluster(three_brokers(&store)), &engine, "after");
    new.start_indexers();
    new.run(&victims(10, &mut rng), &mut engine, &mut rng);
    good.extend(new.finish());
    assert_indexed_once(&engine, &good);
    let offsets =
        BTreeSet::from_iter(good.iter().map(|(partition, offset, _)| (partition, offset)));
    let reused = good.len() - offsets.len();
    println!("{reused} offsets have two documents, from before and after the restore");
    assert!(reused > LINES_PER_KILL / 2);
}
