//! The lag of each group over the last hour, for its chart.
//!
//! Each broker samples the groups that it coordinates. Points are numbered by the wall clock, so
//! that a chart can join the samples of a former coordinator with those of the current one.

use std::collections::BTreeMap;

use protocol::ids::TimestampMs;

use super::history::{POINT, POINTS};

/// The maximum number of groups with a history on one broker. Each history takes about 10 KB.
const GROUPS_MAX: usize = 1000;
/// The longest gap that a chart bridges, in points. The chart begins after a longer one. Groups
/// without members may wait minutes for their next sample.
const GAP_MAX: i64 = 60;

/// The lag of a group, by the number of the point.
pub(crate) type Samples = BTreeMap<i64, i64>;

/// The samples of each group's lag over the last hour, by group id.
#[derive(Debug, Default)]
pub(crate) struct LagHistory(BTreeMap<String, Samples>);

impl LagHistory {
    /// Adds the lag of some groups, and drops the samples that are older than an hour.
    pub(crate) fn add(&mut self, now: TimestampMs, lags: BTreeMap<String, i64>) {
        let point = point(now);
        self.0.retain(|_, samples| {
            samples.extract_if(..=point - POINTS as i64, |_, _| true).for_each(drop);
            samples.extract_if(point + 1.., |_, _| true).for_each(drop);
            !samples.is_empty()
        });
        for (group, lag) in lags {
            if self.0.len() < GROUPS_MAX || self.0.contains_key(&group) {
                self.0.entry(group).or_default().insert(point, lag);
            }
        }
    }

    pub(crate) fn of(&self, group: &str) -> Samples {
        self.0.get(group).cloned().unwrap_or_default()
    }
}

fn point(time: TimestampMs) -> i64 {
    time.get() / POINT.as_millis() as i64
}

/// Returns a value for each point until now, oldest first. A point without a sample repeats the one
/// before it.
pub(crate) fn points(samples: &Samples, now: TimestampMs) -> Vec<f32> {
    let value = |point: i64| Some(*samples.range(point - GAP_MAX..=point).next_back()?.1 as f32);
    let mut points: Vec<f32> =
        (0..POINTS as i64).map_while(|age| value(point(now) - age)).collect();
    points.reverse();
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_bridges_short_gaps_and_a_history_ends_after_an_hour() {
        let mut history = LagHistory::default();
        for (seconds, lag) in [(0, 9), (1000, 1), (1030, 4)] {
            history.add(TimestampMs(seconds * 1000), BTreeMap::from([("g".into(), lag)]));
        }
        assert_eq!(points(&history.of("g"), TimestampMs(1_040_000)), [1.0, 1.0, 1.0, 4.0, 4.0]);
        history.add(TimestampMs(4_630_000), BTreeMap::new());
        assert!(history.0.is_empty());
    }
}
