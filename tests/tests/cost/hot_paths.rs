//! Limits on the allocations and system calls of the most frequent requests.
//!
//! Allocations are counted in a broker that runs in this process, and system calls in the binary,
//! under strace. Periodic work and a busy machine only add to a count, so each count is the lowest
//! of several windows.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::Command;
use std::time::Duration;

use broker::process::Running;
use protocol::batch::Compression::{self, Gzip, Lz4, Snappy, Zstd};
use sapwood_tests::process::{Properties, Sapwood, binary, wait_until_serving};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::tenant::settings;
use crate::workloads::Workload::{
    self, AcksAll, Produce, ReadAlong, Recompress, ScrapeOfGroupPartition, ScrapeOfTopic,
    ShareFetch, Tls,
};
use crate::workloads::{Meter, Target};
use crate::{PROCESS, heap};

const PLAIN: Compression = Compression::None;

/// Each workload with its limits for one request: allocations, allocated bytes and system calls.
/// A limit is about a tenth above its count.
const LIMITS: [(Workload, f64, f64, f64); 20] = [
    (Produce(PLAIN, 1), 16.5, 1_500.0, 3.5),
    (Produce(PLAIN, 16), 16.5, 1_500.0, 3.5),
    (Produce(Gzip, 1), 17.5, 2_100.0, 3.5),
    (Produce(Gzip, 16), 17.5, 11_200.0, 3.5),
    (Produce(Snappy, 1), 17.5, 2_100.0, 3.5),
    (Produce(Snappy, 16), 17.5, 11_200.0, 3.5),
    (Produce(Lz4, 1), 17.5, 2_100.0, 3.5),
    (Produce(Lz4, 16), 17.5, 11_200.0, 3.5),
    (Produce(Zstd, 1), 17.5, 2_100.0, 3.5),
    (Produce(Zstd, 16), 17.5, 11_200.0, 3.5),
    (Recompress(PLAIN, 1), 21.0, 2_400.0, 3.5),
    (Recompress(PLAIN, 16), 21.0, 12_500.0, 3.5),
    (Recompress(Lz4, 1), 22.0, 3_000.0, 3.5),
    (Recompress(Lz4, 16), 22.0, 22_300.0, 3.5),
    (AcksAll, 33.0, 4_600.0, 10.5),
    // Each of up to three attempts to read takes a buffer of 64 KiB, of which it touches little.
    (Tls, 22.0, 210_000.0, 3.5),
    (ReadAlong, 55.0, 8_500.0, 7.5),
    (ShareFetch, 54.0, 16_200.0, 2.5),
    // The text grows by doubling, so the bytes of a scrape need a wider margin.
    (ScrapeOfTopic, 7.0, 6_000.0, 0.5),
    (ScrapeOfGroupPartition, 1.2, 1_200.0, 0.5),
];

/// The limit for a request's calls that wait for or wake a thread. The scheduler decides their
/// number, so this only catches a loop, or a request that wakes every thread.
const SCHEDULING_CALLS_MAX: f64 = 30.0;

const START_LIMIT: Duration = Duration::from_secs(120);

#[test]
fn allocations_stay_close_to_their_limits() {
    let _alone = PROCESS.write();
    heap::ignore_this_thread();
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    let target = Target::configure(&mut properties);
    let runtime = Runtime::new().expect("a runtime");
    let running = runtime.block_on(Box::pin(Running::start(settings(&properties))));
    let running = running.expect("the broker starts");

    let meter: &mut Meter = &mut || [heap::allocations(), heap::allocated()];
    let mut report = Report::default();
    for (workload, allocations_max, bytes_max, _) in LIMITS {
        let [allocations, bytes] = workload.measure(&target, meter);
        report.check_close(workload, "allocations", allocations, allocations_max);
        report.check_close(workload, "bytes", bytes, bytes_max);
    }
    runtime.block_on(Box::pin(running.stop()));
    report.assert_passed();
}

#[test]
fn system_calls_stay_close_to_their_limits() {
    let _shared = PROCESS.read();
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    let target = Target::configure(&mut properties);
    let path = dir.path().join("trace");
    let mut strace = Command::new("strace");
    // As a daemon, strace leaves the broker a child of this process, and ends with it. The clock is
    // left out because reading it is a system call only on some machines.
    strace.args(["--daemonize", "--follow-forks", "--decode-fds=path", "--string-limit=0"]);
    strace.args(["--trace=!clock_gettime", "--verbose=none", "--output"]).arg(&path);
    strace.arg(binary().expect("the binary"));
    let broker = Sapwood::launch(&properties, strace).expect("strace is installed");
    wait_until_serving(properties.address(), START_LIMIT)
        .unwrap_or_else(|late| panic!("{late}: {}", broker.output_tail()));

    let mut trace = Trace::new(File::open(path).expect("the trace"));
    let meter: &mut Meter = &mut || trace.count();
    let mut report = Report::default();
    for (workload, _, _, calls_max) in LIMITS {
        let [calls, scheduling_calls] = workload.measure(&target, meter);
        report.check_close(workload, "system calls", calls, calls_max);
        report.check_below(workload, "scheduling calls", scheduling_calls, SCHEDULING_CALLS_MAX);
    }
    report.assert_passed();
}

/// The output of strace, which is read while it grows.
struct Trace {
    file: BufReader<File>,
    /// The part of the next line that has been written so far.
    line: String,
    calls: usize,
    scheduling_calls: usize,
}

impl Trace {
    /// Parts of the lines of calls that wait for or wake a thread.
    const SCHEDULING: [&str; 4] = [" futex(", " epoll_", " sched_yield(", "[eventfd]"];

    fn new(file: File) -> Self {
        Self { file: BufReader::new(file), line: String::new(), calls: 0, scheduling_calls: 0 }
    }

    /// Returns the number of ordinary calls and of scheduling calls so far.
    fn count(&mut self) -> [usize; 2] {
        loop {
            self.file.read_line(&mut self.line).expect("the trace is text");
            if !self.line.ends_with('\n') {
                return [self.calls, self.scheduling_calls];
            }
            let line = std::mem::take(&mut self.line);
            // A call has a second line if another thread made a call before it returned.
            if line.contains(" resumed>") {
                continue;
            }
            if Self::SCHEDULING.iter().any(|part| line.contains(part)) {
                self.scheduling_calls += 1;
            } else {
                self.calls += 1;
            }
        }
    }
}

/// Collects the violations, so that one run shows all of them.
#[derive(Default)]
struct Report(Vec<String>);

impl Report {
    fn check_below(&mut self, workload: Workload, unit: &str, count: f64, limit: f64) {
        println!("{workload:?}: {count:.1} {unit}");
        if count > limit {
            self.0.push(format!("{workload:?}: {count:.1} {unit} exceed the limit of {limit}"));
        }
    }

    /// Also checks that the limit is tight. A limit below one stands for a count of zero.
    fn check_close(&mut self, workload: Workload, unit: &str, count: f64, limit: f64) {
        self.check_below(workload, unit, count, limit);
        if limit >= 1.0 && count < limit / 2.0 {
            self.0.push(format!(
                "{workload:?}: only {count:.1} {unit}; lower the limit of {limit} to keep this gain"
            ));
        }
    }

    fn assert_passed(&self) {
        assert!(self.0.is_empty(), "counts differ from `LIMITS`:\n{}", self.0.join("\n"));
    }
}
