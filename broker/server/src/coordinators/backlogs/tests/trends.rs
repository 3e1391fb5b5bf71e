//! The trends of simulated pipelines, which are sampled every ten seconds.

use super::*;

const WEEK: i64 = 7 * 86_400;
/// The second at which the traffic of a pipeline changes.
const CHANGE: i64 = 600;

/// A topic with one partition, and its consumer. Times are in seconds.
#[derive(Clone, Copy)]
struct Pipeline {
    /// The records that are written in a second, by the time since the change.
    writes: fn(i64) -> i64,
    /// The same for the records that the consumer can read.
    capacity: fn(i64) -> i64,
    commit_interval: i64,
    retention: Option<i64>,
    /// The error of the producer's clock.
    timestamp_error: i64,
}

const HEALTHY: Pipeline = Pipeline {
    writes: |_| 10,
    capacity: |_| 20,
    commit_interval: 5,
    retention: Some(300),
    timestamp_error: 0,
};
const SLOW: Pipeline = Pipeline { capacity: |since| if since < 0 { 20 } else { 2 }, ..HEALTHY };

impl Pipeline {
    /// Returns the backlog of each sample after the change, with the time since then.
    fn run(self, seconds: i64) -> Vec<(i64, Backlog)> {
        let mut backlogs = Backlogs::default();
        let mut written_at: Vec<i64> = Vec::new();
        let mut position: i64 = 0;
        let mut committed: i64 = 0;
        let mut samples = Vec::new();
        for second in 1..=CHANGE + seconds {
            let since = second - CHANGE;
            position = (position + (self.capacity)(since)).min(written_at.len() as i64);
            written_at.extend((0..(self.writes)(since)).map(|_| second));
            if second % self.commit_interval == 0 {
                committed = position;
            }
            if second % 10 != 3 {
                continue;
            }
            let first = written_at.get(committed as usize).map(|at| FirstUnread {
                offset: committed,
                timestamp: (at + self.timestamp_error) * 1000,
                expires_ms: self.retention.map(|retention| (at + retention - second) * 1000),
                retention_ms: self.retention.map(|retention| retention * 1000),
                last_stable: written_at.len() as i64,
                ..FirstUnread::default()
            });
            let mut groups = [group(&[Some(committed)])];
            let at = &mut groups[0].positions[0];
            at.committed_at = second * 1000;
            at.start = Some(Offset::ZERO);
            at.lag = Some(written_at.len() as i64 - committed);
            at.unread_range = Some(UnreadRecords { first, ..UnreadRecords::default() });
            backlogs.fill(&mut groups, now(second), |_, _| {});
            if since >= 0 {
                samples.push((since, groups[0].backlogs.pop().expect("a backlog")));
            }
        }
        samples
    }
}

#[test]
fn a_group_that_falls_behind_needs_attention_in_time_and_from_then_on() {
    let bursts = |since: i64| if since % 45 == 0 { 450 } else { 0 };
    let flood = |since| if (0..10).contains(&since) { 2_000 } else { 10 };
    for (claim, pipeline, expected) in [
        ("five minutes of retention", SLOW, 120..180),
        ("a commit each minute", Pipeline { commit_interval: 60, ..SLOW }, 120..180),
        ("a producer that sends bursts", Pipeline { writes: bursts, ..SLOW }, 100..190),
        ("an hour of retention", Pipeline { retention: Some(3_600), ..SLOW }, 480..520),
        ("a week of retention", Pipeline { retention: Some(WEEK), ..SLOW }, 4_480..4_520),
        ("no retention", Pipeline { retention: None, ..SLOW }, 4_480..4_520),
        ("a spike that is too large", Pipeline { writes: flood, ..HEALTHY }, 120..180),
    ] {
        let samples = pipeline.run(expected.end + 100);
        let first = samples.iter().position(|(_, backlog)| backlog.needs_attention());
        let first = first.expect(claim);
        assert!(expected.contains(&samples[first].0), "{claim}: {:?}", samples[first]);
        for (since, backlog) in &samples[first..] {
            assert!(backlog.is_far_behind(), "{claim}, after {since} s: {backlog:?}");
        }
    }
}

#[test]
fn the_rates_and_the_time_left_are_true_with_frequent_and_rare_commits() {
    for commit_interval in [5, 45, 60] {
        let samples = Pipeline { commit_interval, ..SLOW }.run(250);
        let (since, backlog) = samples.last().expect("a sample");
        assert_eq!(backlog.written_per_hour, 36_000);
        // A sample sees a commit up to ten seconds late, and the rate spans at least 80 seconds.
        assert!((backlog.read_per_hour - 7_200).abs() <= 7_200 / 8, "{backlog:?}");
        // The oldest unread record ages by 0.8 seconds in each second, and expires at 300.
        let error = backlog.loss_ms.expect("a loss") / 1000 - (375 - since);
        assert!(error.abs() <= commit_interval, "{commit_interval}: {backlog:?}");
    }
}

#[test]
fn a_group_that_catches_up_in_time_needs_no_attention() {
    let spike = |since| if (25..55).contains(&since) { 60 } else { 10 };
    let long_spike = |since| if (0..100).contains(&since) { 30 } else { 10 };
    let rush_hour = |since| if (0..1_200).contains(&since) { 40 } else { 10 };
    let bursts = |since: i64| if since % 60 == 0 { 600 } else { 0 };
    let morning = |since: i64| 1 + since.clamp(0, 900) / 50;
    let restarts = |since: i64| if (0..300).contains(&since) && since % 100 < 40 { 0 } else { 20 };
    let week = Pipeline { writes: rush_hour, retention: Some(WEEK), ..HEALTHY };
    // The last value says whether the trend is `falling behind` for a while.
    for (claim, pipeline, falls_behind) in [
        ("steady traffic", HEALTHY, false),
        ("a commit each minute", Pipeline { commit_interval: 60, ..HEALTHY }, false),
        ("a spike", Pipeline { writes: spike, ..HEALTHY }, false),
        ("with rare commits", Pipeline { writes: spike, commit_interval: 60, ..HEALTHY }, false),
        ("a longer spike", Pipeline { writes: long_spike, ..HEALTHY }, false),
        ("a producer that sends bursts", Pipeline { writes: bursts, ..HEALTHY }, false),
        ("rising traffic", Pipeline { writes: morning, commit_interval: 60, ..HEALTHY }, false),
        ("three restarts", Pipeline { capacity: restarts, ..HEALTHY }, false),
        ("twenty minutes of overload", week, true),
        ("a clock that is a day late", Pipeline { timestamp_error: -86_400, ..week }, true),
        ("a clock that is early", Pipeline { timestamp_error: 3_000, ..week }, true),
    ] {
        let samples = pipeline.run(4_000);
        for (since, backlog) in &samples {
            assert!(!backlog.needs_attention(), "{claim}, after {since} s: {backlog:?}");
        }
        let trends = Vec::from_iter(samples.iter().map(|(_, backlog)| backlog.trend()));
        assert_eq!(trends.contains(&LagTrend::FallingBehind), falls_behind, "{claim}");
        assert!(trends.last() <= Some(&LagTrend::Reading), "{claim}");
    }
}

#[test]
fn a_partition_may_wait_longer_while_the_group_is_busy_with_old_records_of_another() {
    // Partition 1 stays at offset 100, while partition 0 is read with this delay.
    for (delay, stuck_from) in [(2, 60), (100, 300)] {
        let backlogs = &mut Backlogs::default();
        for second in (0..=300).step_by(10) {
            let end = 1_000 + second;
            let mut group = group(&[Some(end - delay), Some(100)]);
            group.positions[0].committed_at = end * 1000;
            group.positions[1].committed_at = 1_000_000;
            let backlog = measure(backlogs, end, group, up_to(end)).expect("a backlog");
            assert_eq!(backlog.trend() == LagTrend::Stuck, second >= stuck_from, "{backlog:?}");
        }
    }
}
