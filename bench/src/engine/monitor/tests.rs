//! Tests the monitor of a run with a clock that the test controls.

use std::collections::BTreeMap;

use client::producer::ProducerOptions;
use client::{Address, ClusterOptions};

use super::*;
use crate::engine::plan::{Reading, Subscription, Writing};
use crate::engine::reader;
use crate::measure::Period;
use crate::quantity::Rate;
use crate::workload::{Content, Keys, Sizes, Workload};

struct NoObserver;

impl Observer for NoObserver {
    fn update(&mut self, _: &Interval, _: &Total) {}

    fn interval(&mut self, _: &Interval) -> Result<(), Failure> {
        Ok(())
    }
}

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// A plan that reads until nothing arrives for ten seconds.
fn plan() -> Plan {
    Plan {
        run: 1,
        cluster: ClusterOptions::new(vec![Address::new("127.0.0.1", 1)]),
        topics: Vec::new(),
        writing: None,
        reading: Some(Reading {
            subscriptions: vec![Subscription::Assigned],
            consumers: 1,
            count: None,
            options: client::consumer::ConsumerOptions::default(),
            is_verified: false,
            is_from_start: true,
            idle_timeout: seconds(10),
        }),
        warmup: Duration::ZERO,
        duration: None,
        grace: Plan::GRACE,
        interval: seconds(5),
        backlog: None,
        phases: Vec::new(),
    }
}

/// Like `plan`, but also writes for a minute.
fn writing_plan() -> Plan {
    let content = Content::Generated { entropy: 1.0 };
    let workload = Workload { sizes: Sizes::Fixed(100), keys: Keys::None, content, headers: 0 };
    let writing = Writing {
        workload,
        rate: Rate::PerSecond(1000.0),
        producers: 1,
        count: None,
        options: ProducerOptions::default(),
        is_tagged: false,
        transaction_length: None,
    };
    Plan { writing: Some(writing), duration: Some(seconds(60)), ..plan() }
}

/// Returns the monitor of a run with one shard, whose measurements the test provides.
fn monitor(plan: &Plan) -> RunMonitor<'_> {
    let control = Arc::default();
    let (done, _) = mpsc::channel(1);
    let reading = plan.reading.as_ref().expect("the plan has readers");
    let (shards, verifiers) = reader::shards(plan, reading, &BTreeMap::new(), &control);
    let shards = shards.into_iter().map(|shard| shard.start(done.clone()).expect("a thread"));
    let reader_pool = ReaderPool { shards: shards.collect(), verifiers, partitions: 1 };
    reader_pool.shards[0].recorder.positioned.store(1, Ordering::Relaxed);
    RunMonitor::new(plan, &control, &LocalBrokers::default(), Vec::new(), reader_pool)
}

impl RunMonitor<'_> {
    /// Runs one step of the monitor at this time, after writing has ended.
    fn tick(&mut self, now: Duration) {
        self.collect(now);
        self.decide(true);
        if self.is_interval_over() {
            self.close_interval(&mut NoObserver, false).expect("it cannot fail");
        }
    }

    fn reads(&self, began: Duration, ended: Duration) {
        self.reader_pool.shards[0].recorder.record(|stats| {
            stats.received(Period { began, ended });
            stats.read.add(100);
        });
    }
}

#[test]
fn a_run_that_only_reads_lasts_from_its_first_read_to_its_last() {
    let plan = plan();
    let mut monitor = monitor(&plan);
    // Seven seconds to join a group, a six-second stall between two reads, and then the idle time
    // that ends the run.
    for (now, read) in [(7, None), (8, Some((7, 8))), (14, Some((8, 14))), (19, None), (24, None)] {
        if let Some((began, ended)) = read {
            monitor.reads(seconds(began), seconds(ended));
        }
        monitor.tick(seconds(now));
    }
    assert!(monitor.control.readers.is_raised(), "ten idle seconds are enough");
    monitor.close_interval(&mut NoObserver, true).expect("it cannot fail");
    let outcome = monitor.outcome(End::Done);
    assert_eq!((outcome.total.took, outcome.total.stats.read.records), (seconds(7), 2));
    assert!(outcome.rows.iter().all(|row| row.read_rate > 0.0), "{:?}", outcome.rows);
    assert!(outcome.total.stats.errors.is_empty(), "nothing was left");
}

#[test]
fn records_read_during_the_warm_up_do_not_count() {
    let plan = Plan { warmup: seconds(3), ..plan() };
    let mut monitor = monitor(&plan);
    for second in 1..=6 {
        monitor.reads(seconds(second - 1), seconds(second));
        monitor.tick(seconds(second));
    }
    monitor.close_interval(&mut NoObserver, true).expect("it cannot fail");
    let total = monitor.outcome(End::Done).total;
    assert_eq!((total.took, total.stats.read.records), (seconds(3), 3));
}

#[test]
fn unread_records_after_the_idle_timeout_are_errors() {
    let plan = plan();
    let mut monitor = monitor(&plan);
    monitor.reads(seconds(0), seconds(1));
    monitor.reader_pool.shards[0].recorder.lag.store(7, Ordering::Relaxed);
    monitor.tick(seconds(1));
    monitor.tick(seconds(11));
    assert!(monitor.control.readers.is_raised(), "the wait is limited");
    assert_eq!(monitor.outcome(End::Done).total.stats.error_count(), 7);
}

#[test]
fn readers_wait_after_the_last_write() {
    let plan = writing_plan();
    let mut monitor = monitor(&plan);
    monitor.written.records = 1;
    monitor.collect(seconds(60));
    monitor.decide(false);
    monitor.tick(seconds(69));
    assert!(!monitor.control.readers.is_raised(), "it was written nine seconds ago");
    monitor.tick(seconds(70));
    assert!(monitor.control.readers.is_raised());
    assert_eq!(monitor.outcome(End::Done).total.stats.error_count(), 1, "it never came");
}

#[test]
fn writers_may_be_late_but_not_forever() {
    let plan = writing_plan();
    let mut monitor = monitor(&plan);
    for (now, is_over) in [(60, false), (69, false), (70, true)] {
        monitor.collect(seconds(now));
        monitor.decide(false);
        assert_eq!(monitor.control.writers.is_raised(), is_over, "after {now} s");
    }
}
