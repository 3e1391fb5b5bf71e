//! The load on this machine: how busy its processors and its network were in some period.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::files::read_trimmed;
use super::{LocalBrokers, Usage};

/// The load in a period. The use of processors is counted in whole processors, so 1.5 is one and a
/// half of them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Load {
    /// The use by this process.
    pub tester: f64,
    /// The use by its busiest thread.
    pub busiest_thread: f64,
    /// The use by each broker on this machine.
    pub brokers: Vec<f64>,
    /// The use by all other programs, and by the kernel.
    pub others: f64,
    /// The share of the time in which the machine's processors were busy, from 0 to 1.
    pub machine: f64,
    /// The share of its speed at which the busiest network interface ran, from 0 to 1.
    pub network: f64,
}

/// The kernel's counters at one moment. Those that the system does not have are zero.
#[derive(Clone, Debug)]
pub struct Counters {
    at: Duration,
    tester: Duration,
    busiest_thread: Duration,
    brokers: Vec<Usage>,
    machine: Ticks,
    /// For each interface and direction, the time in seconds that its bytes take at full speed.
    network: BTreeMap<String, f64>,
}

/// The time of all processors, in clock ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Ticks {
    busy: u64,
    all: u64,
}

impl Counters {
    /// Reads the counters. `at` is the current time, counted from any fixed moment.
    pub fn read(at: Duration, brokers: &LocalBrokers) -> Self {
        Self {
            at,
            tester: Usage::of("self").unwrap_or_default().cpu,
            busiest_thread: busiest_thread(),
            brokers: brokers.usage_of_each(),
            machine: read_trimmed("/proc/stat").and_then(|stat| ticks(&stat)).unwrap_or_default(),
            network: network(),
        }
    }

    /// Returns the load since an earlier moment.
    pub fn since(&self, before: &Self) -> Load {
        let seconds = self.at.saturating_sub(before.at).as_secs_f64().max(f64::MIN_POSITIVE);
        let used = |now: Duration, then| now.saturating_sub(then).as_secs_f64() / seconds;
        let brokers = self.brokers.iter().zip(&before.brokers);
        let brokers = Vec::from_iter(brokers.map(|(now, then)| used(now.cpu, then.cpu)));
        let tester = used(self.tester, before.tester);
        let busy = self.machine.busy.saturating_sub(before.machine.busy) as f64;
        let by_all = busy / rustix::param::clock_ticks_per_second().max(1) as f64 / seconds;
        let sending =
            |(name, now): (&String, &f64)| Some((now - before.network.get(name)?) / seconds);
        Load {
            tester,
            busiest_thread: used(self.busiest_thread, before.busiest_thread),
            others: (by_all - tester - brokers.iter().sum::<f64>()).max(0.0),
            brokers,
            machine: busy / self.machine.all.saturating_sub(before.machine.all).max(1) as f64,
            network: self.network.iter().filter_map(sending).fold(0.0, f64::max),
        }
    }
}

/// Returns the most time that a thread of this process has used. The main thread generates no load,
/// and does not count.
fn busiest_thread() -> Duration {
    let main = std::process::id().to_string();
    let threads = names_in("/proc/self/task").filter(|thread| *thread != main);
    let used = threads.filter_map(|thread| Usage::of(&format!("self/task/{thread}")));
    used.map(|usage| usage.cpu).max().unwrap_or_default()
}

/// Parses the first line of `/proc/stat`. Its fourth and fifth numbers are the idle time, and those
/// after the eighth repeat others.
fn ticks(stat: &str) -> Option<Ticks> {
    let fields = stat.lines().next()?.split_ascii_whitespace().skip(1).take(8);
    let numbers: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
    let all: u64 = numbers.iter().sum();
    Some(Ticks { busy: all - numbers.get(3..5)?.iter().sum::<u64>(), all })
}

/// Reads the counters of the physical interfaces. A virtual one reports a speed that does not limit
/// it, or none.
fn network() -> BTreeMap<String, f64> {
    let mut all = BTreeMap::new();
    for interface in names_in("/sys/class/net") {
        let path = |file: &str| format!("/sys/class/net/{interface}/{file}");
        let number = |file: &str| read_trimmed(&path(file))?.parse::<f64>().ok();
        let is_physical = fs::exists(path("device")).unwrap_or(false);
        let Some(megabits) = number("speed").filter(|speed| is_physical && *speed > 0.0) else {
            continue;
        };
        for counter in ["statistics/rx_bytes", "statistics/tx_bytes"] {
            all.extend(number(counter).map(|bytes| (path(counter), bytes * 8.0 / 1e6 / megabits)));
        }
    }
    all
}

fn names_in(directory: &str) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_the_disk_is_idle_time_and_stolen_time_is_not() {
        let stat = "cpu  100 1 20 800 70 2 3 4 50 0\ncpu0 1 1 1 1 1 1 1 1 1 1";
        assert_eq!(ticks(stat), Some(Ticks { busy: 130, all: 1000 }));
        assert_eq!(ticks("cpu 1 2"), None);
    }
}
