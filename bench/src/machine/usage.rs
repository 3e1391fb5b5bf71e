//! Usage: the resources that a process has used, according to `/proc`.

use std::time::Duration;

/// The resources that a process used in some period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The CPU time, in user space and in the kernel.
    pub cpu: Duration,
    /// The resident memory at the end.
    pub memory_bytes: u64,
    /// The highest resident memory at the end of any interval.
    pub memory_peak_bytes: u64,
}

impl Usage {
    /// Returns the resources that the process with this ID (or `self`) has used since it began.
    pub fn of(process: &str) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
        let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
        let memory_bytes = memory(&status)?;
        let ticks_per_second = rustix::param::clock_ticks_per_second().max(1);
        let cpu = Duration::from_millis(ticks(&stat)? * 1000 / ticks_per_second);
        Some(Self { cpu, memory_bytes, memory_peak_bytes: memory_bytes })
    }

    /// Returns the resources used since `before`.
    pub fn since(self, before: Self) -> Self {
        Self { cpu: self.cpu.saturating_sub(before.cpu), ..self }
    }

    /// Returns the resources used in this period and the next one together.
    pub fn followed_by(self, next: Self) -> Self {
        Self {
            cpu: self.cpu + next.cpu,
            memory_bytes: next.memory_bytes,
            memory_peak_bytes: self.memory_peak_bytes.max(next.memory_peak_bytes),
        }
    }
}

/// Returns the user and system CPU time, summed, in clock ticks. The program's name may contain
/// spaces and parentheses, so fields are counted from the last parenthesis.
fn ticks(stat: &str) -> Option<u64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_ascii_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

fn memory(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: u64 = line.split_ascii_whitespace().next()?.parse().ok()?;
    Some(kilobytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_brackets_does_not_shift_the_fields() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194560 1 2 3 4 150 50 0 0 20 0 4 0 1 2 3";
        assert_eq!(ticks(stat), Some(200));
        assert_eq!(memory("Name:\tx\nVmRSS:\t    2048 kB\n"), Some(2 << 20));
        assert_eq!(ticks("7 (a"), None);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    fn this_process_uses_something() {
        let usage = Usage::of("self").expect("Linux has /proc");
        assert!(usage.memory_bytes > 100_000, "{usage:?}");
        assert_eq!(Usage::of("no-such-process"), None);
    }

    #[test]
    fn usage_of_several_periods_adds_up() {
        let period = |cpu, memory| Usage {
            cpu: Duration::from_secs(cpu),
            memory_bytes: memory,
            memory_peak_bytes: memory,
        };
        let both = period(1, 50).followed_by(period(2, 20));
        assert_eq!((both.cpu.as_secs(), both.memory_bytes, both.memory_peak_bytes), (3, 20, 50));
    }
}
