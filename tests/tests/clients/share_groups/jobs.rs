//! Slow jobs, for workers with librdkafka and Spring Kafka that ask for one at a time. See
//! `tests/peers/python/job_worker.py`.
//!
//! Locks and sessions last longer than a test waits, so no job runs again because one of them has
//! expired.

use std::collections::BTreeSet;
use std::time::Duration;
use std::{fs, thread};

use client::producer::Record;
use protocol::ids::{PartitionIndex, TopicName};
use sapwood_tests::peers::Peer;
use sapwood_tests::process::{Child, Cluster, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;
use tempfile::NamedTempFile;
use tokio::runtime::Runtime;

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn four_workers_share_twenty_slow_jobs_and_an_idle_one_replaces_a_killed_one() {
    hands_out_jobs(1);
}

#[test]
#[ignore = "soak tier"]
fn slow_jobs_are_shared_and_taken_over_on_three_brokers() {
    hands_out_jobs(3);
}

fn hands_out_jobs(brokers: usize) {
    let cluster = Cluster::start_with(brokers, |_, properties| {
        for key in ["session.timeout", "record.lock.duration"] {
            properties.set(&format!("group.share.{key}.ms"), "600000");
            properties.set(&format!("group.share.max.{key}.ms"), "600000");
        }
    });
    let cluster = &cluster.expect("brokers");
    thread::scope(|scope| {
        scope.spawn(|| hands_out_to(cluster, "librdkafka", Peer::python_job_worker));
        scope.spawn(|| hands_out_to(cluster, "spring", Peer::spring_job_worker));
    });
}

/// One process has the workers for both queues, which saves the start of JVMs.
fn hands_out_to(cluster: &Cluster, client: &str, peer: fn() -> anyhow::Result<Peer>) {
    let log = NamedTempFile::new().expect("a file");
    let queues = [1, 8].map(|partitions| Queue::create(cluster, client, partitions, &log));
    let start = |workers: &str| {
        let mut command = peer().expect("the peer").into_command();
        command.arg(cluster.bootstrap()).arg(workers);
        command.args(queues.iter().map(|queue| queue.topic.to_string()));
        Child::start(client, &mut command, log.path()).expect("the workers start")
    };
    let each = |step: &(dyn Fn(&Queue) + Sync)| {
        thread::scope(|scope| {
            for queue in &queues {
                scope.spawn(move || step(queue));
            }
        });
    };
    let mut first_process = start("4");
    each(&|queue| {
        queue.await_workers(4);
        runs_twenty_jobs_once(queue);
        queue.write("long", 1, 3_600_000);
        queue.until("began", "long", 1);
    });
    let _successor = start("1");
    each(&|queue| queue.await_workers(5));
    let killed = wait::wall_ms();
    first_process.kill();
    each(&|queue| {
        let runs = queue.until("began", "long", 2);
        assert!(runs[1].at_ms >= killed, "{}: {runs:?}", queue.topic);
        println!("{}: the job ran again {} ms after the kill", queue.topic, runs[1].at_ms - killed);
    });
}

fn runs_twenty_jobs_once(queue: &Queue) {
    queue.await_empty();
    let written = wait::wall_ms();
    queue.write("slow", 20, 1000);
    queue.await_empty();
    let began = queue.events("began", "slow");
    let ended = queue.events("ended", "slow");
    let jobs: BTreeSet<_> = ended.iter().map(|event| &event.job).collect();
    let found = (began.len(), jobs.len(), workers(&began));
    assert_eq!(found, (20, 20, 4), "{}: runs, jobs and workers of {began:?}", queue.topic);
    println!("{}: twenty jobs took {} ms", queue.topic, ended[19].at_ms - written);
}

fn workers(events: &[Event]) -> usize {
    events.iter().map(|event| &event.worker).collect::<BTreeSet<_>>().len()
}

/// The start or the end of a run, as a worker has printed it.
#[derive(Debug)]
struct Event {
    at_ms: i64,
    worker: String,
    job: String,
}

/// A topic, and a share group of the same name.
struct Queue<'a> {
    topic: TopicName,
    partitions: i32,
    log: &'a NamedTempFile,
    client: TestClient,
    runtime: Runtime,
}

impl<'a> Queue<'a> {
    fn create(cluster: &Cluster, client: &str, partitions: i32, log: &'a NamedTempFile) -> Self {
        let name = format!("{client}-{partitions}");
        let run = |words: String| run_sapwood(&cluster.bootstrap(), &words).expect(&words);
        run(format!("topic create {name} -p {partitions}"));
        run(format!("group config set {name} share.auto.offset.reset=earliest"));
        let runtime = Runtime::new().expect("a runtime");
        let client = runtime.block_on(async { TestClient::to(cluster.brokers[0].address()) });
        let topic = TopicName::new(&name).expect("a valid name");
        Self { topic, partitions, log, client, runtime }
    }

    /// Writes jobs whose names begin with `kind`, and spreads them over the partitions.
    fn write(&self, kind: &str, count: i32, length_ms: u32) {
        let job = |number| {
            Record::new(self.topic.clone(), format!("{kind}-{number} {length_ms}"))
                .partition(PartitionIndex(number % self.partitions))
        };
        self.runtime.block_on(self.client.write((0..count).map(job))).expect("jobs are written");
    }

    /// Writes short jobs until this many workers have run one.
    fn await_workers(&self, count: usize) {
        let mut written = self.events("ended", "short").len();
        let all_active = wait::until(&format!("{count} workers of {}", self.topic), LIMIT, || {
            self.write("short", 8, 100);
            written += 8;
            // A busy worker may have fetched a job ahead from each broker.
            (workers(&self.until("ended", "short", written - 3)) == count).then_some(())
        });
        all_active.expect("each worker gets a job");
    }

    /// Waits until the broker has an acknowledgement for each job, after which none can run again.
    fn await_empty(&self) {
        let admin = self.client.admin();
        let group = self.topic.to_string();
        let emptied = wait::until_slowly(&format!("the end of the jobs of {group}"), LIMIT, || {
            let offsets = self.runtime.block_on(admin.share_offsets(&group)).ok()?;
            let empty = offsets.values().filter(|offset| offset.lag == Some(0));
            (i32::try_from(empty.count()) == Ok(self.partitions)).then_some(())
        });
        emptied.expect("all jobs are acknowledged");
    }

    /// Waits for at least `count` of the [`Self::events`], and returns them.
    fn until(&self, event: &str, kind: &str, count: usize) -> Vec<Event> {
        let what = format!("{count} {kind} jobs of {} that {event}", self.topic);
        let all = || Some(self.events(event, kind)).filter(|all| all.len() >= count);
        wait::until(&what, LIMIT, all).expect("the jobs run")
    }

    /// Returns the runs of jobs of a kind that `began` or `ended`.
    fn events(&self, event: &str, kind: &str) -> Vec<Event> {
        let topic = self.topic.to_string();
        let parse = |line: &str| {
            let [printed_event, at_ms, queue, worker, job] = Vec::from_iter(line.split(' '))[..]
            else {
                return None;
            };
            let at_ms = at_ms.parse().ok()?;
            let is_wanted = printed_event == event && queue == topic && job.starts_with(kind);
            is_wanted.then(|| Event { at_ms, worker: worker.into(), job: job.into() })
        };
        let output = fs::read_to_string(self.log).expect("the output of the workers");
        output.lines().filter_map(parse).collect()
    }
}
