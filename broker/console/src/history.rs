//! The last hour of traffic, for the charts.
//!
//! Counters are sampled every [`SAMPLE_INTERVAL`]. The difference from the last sample is the
//! current rate, and the mean of [`SAMPLES_PER_POINT`] samples is a point of the chart. A topic has
//! points from its first traffic until it has been idle for an hour. At most [`TOPICS_MAX`] topics
//! have points.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use protocol::extension::{TrafficHistory, TrafficPeriod};
use serde::{Deserialize, Serialize};

/// The interval between samples.
pub(crate) const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
const SAMPLES_PER_POINT: u32 = 5;
/// The time that a point covers.
pub(crate) const POINT: Duration =
    Duration::from_secs(SAMPLE_INTERVAL.as_secs() * SAMPLES_PER_POINT as u64);
/// The number of points in an hour.
pub(crate) const POINTS: usize = 360;
/// The maximum number of topics with a chart. Each chart takes 6 KB.
pub(crate) const TOPICS_MAX: usize = 1000;

/// Counters at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) records_in: u64,
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
    /// Only counted for the whole broker.
    pub(crate) requests: u64,
}

impl Counts {
    /// Returns this sum after one of its parts has changed.
    fn with_change(self, before: Self, after: Self) -> Self {
        Self {
            records_in: self.records_in - before.records_in + after.records_in,
            bytes_in: self.bytes_in - before.bytes_in + after.bytes_in,
            bytes_out: self.bytes_out - before.bytes_out + after.bytes_out,
            requests: self.requests - before.requests + after.requests,
        }
    }
}

/// The counters of [`Counts`], converted to rates per second.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub(crate) struct Rates {
    pub(crate) records_in: f32,
    pub(crate) bytes_in: f32,
    pub(crate) bytes_out: f32,
    pub(crate) requests: f32,
}

impl std::ops::AddAssign for Rates {
    fn add_assign(&mut self, other: Self) {
        self.records_in += other.records_in;
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
        self.requests += other.requests;
    }
}

impl Rates {
    fn between(before: Counts, after: Counts, seconds: f32) -> Self {
        let rate = |before: u64, after: u64| after.saturating_sub(before) as f32 / seconds;
        Self {
            records_in: rate(before.records_in, after.records_in),
            bytes_in: rate(before.bytes_in, after.bytes_in),
            bytes_out: rate(before.bytes_out, after.bytes_out),
            requests: rate(before.requests, after.requests),
        }
    }
}

/// The counters of the broker or a topic over time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    last: Counts,
    /// The counters at the last point.
    at_last_point: Counts,
    now: Rates,
    points: VecDeque<Rates>,
}

impl Series {
    /// Adds up the rates of several brokers over time. Each list is sorted oldest first, and ends
    /// now.
    pub(crate) fn sum<'a>(histories: impl IntoIterator<Item = &'a [Rates]>) -> Self {
        let mut points = VecDeque::new();
        for history in histories {
            while points.len() < history.len().min(POINTS) {
                points.push_front(Rates::default());
            }
            for (sum, one) in points.iter_mut().rev().zip(history.iter().rev()) {
                *sum += *one;
            }
        }
        Self { points, ..Self::default() }
    }

    fn begin(counts: Counts) -> Self {
        Self { last: counts, at_last_point: counts, ..Self::default() }
    }

    fn sample(&mut self, counts: Counts, seconds: f32) {
        self.now = Rates::between(self.last, counts, seconds);
        self.last = counts;
    }

    fn add_point(&mut self, seconds: f32) {
        if self.points.len() == POINTS {
            self.points.pop_front();
        }
        self.points.push_back(Rates::between(self.at_last_point, self.last, seconds));
        self.at_last_point = self.last;
    }

    /// Skips a point.
    fn skip(&mut self) {
        self.at_last_point = self.last;
    }

    /// Returns whether there was any traffic since the last point.
    fn has_changed(&self) -> bool {
        self.at_last_point != self.last
    }

    /// Returns whether there was no traffic for an hour.
    fn is_idle(&self) -> bool {
        self.points.len() == POINTS && self.points.iter().all(|rates| *rates == Rates::default())
    }

    /// Returns whether there is a chart to draw.
    pub(crate) fn has_points(&self) -> bool {
        !self.points.is_empty()
    }

    /// Returns the current rates.
    pub(crate) fn now(&self) -> Rates {
        self.now
    }

    /// Returns the rates of the last hour, oldest first. They end with the current rates, so that a
    /// chart agrees with the tiles beside it.
    pub(crate) fn rates(&self) -> Vec<Rates> {
        self.points.iter().copied().chain([self.now]).collect()
    }

    /// Returns the periods of the last hour, the newest first. That one covers the `seconds` since
    /// the last point.
    fn periods(&self, seconds: f32) -> Vec<TrafficPeriod> {
        let period = |seconds: f32, rates: Rates| TrafficPeriod {
            duration_ms: (seconds * 1000.0) as i32,
            bytes_in: rates.bytes_in as i64,
            bytes_out: rates.bytes_out as i64,
        };
        let mut periods = Vec::with_capacity(self.points.len() + 1);
        if seconds > 0.0 {
            periods.push(period(seconds, Rates::between(self.at_last_point, self.last, seconds)));
        }
        for rates in self.points.iter().rev() {
            periods.push(period(POINT.as_secs_f32(), *rates));
        }
        periods
    }

    /// Returns one of the rates over the last hour, oldest first.
    pub(crate) fn points(&self, select: impl Fn(&Rates) -> f32) -> Vec<f32> {
        self.points.iter().map(select).collect()
    }
}

/// The traffic history of the broker and of its topics: one `Series` for each.
#[derive(Debug, Default)]
pub(crate) struct History {
    all: Series,
    /// The series are boxed, because the nodes of the map are half empty.
    topics: BTreeMap<Arc<str>, Box<Series>>,
    /// The sum of the topics' last counts.
    sum: Counts,
    /// The topics whose counts have changed in the last sample.
    changed: BTreeSet<Arc<str>>,
    /// The topics that have a chart, or whose counts have changed since the last point.
    charted: BTreeSet<Arc<str>>,
    samples: u32,
    seconds_since_point: f32,
}

impl History {
    /// Adds a sample, taken `seconds` after the last one. `unnamed` has the counts that belong to
    /// no topic. `topics` has those of the [recently changed](Self::changed_topics) topics and of
    /// all that have changed since the last sample, or `None` for a deleted one.
    pub(crate) fn sample(
        &mut self,
        seconds: f32,
        unnamed: Counts,
        topics: &[(Arc<str>, Option<Counts>)],
    ) {
        self.changed.clear();
        for (name, counts) in topics {
            self.sample_topic(name, *counts, seconds);
        }
        self.all.sample(self.sum.with_change(Counts::default(), unnamed), seconds);
        self.samples += 1;
        self.seconds_since_point += seconds;
        if self.samples == SAMPLES_PER_POINT {
            self.all.add_point(self.seconds_since_point);
            self.add_topic_points(self.seconds_since_point);
            self.samples = 0;
            self.seconds_since_point = 0.0;
        }
    }

    fn sample_topic(&mut self, name: &Arc<str>, counts: Option<Counts>, seconds: f32) {
        let before = self.topics.get(name).map(|series| series.last).unwrap_or_default();
        self.sum = self.sum.with_change(before, counts.unwrap_or_default());
        let Some(counts) = counts else {
            self.topics.remove(name);
            return;
        };
        if let Some(series) = self.topics.get_mut(name) {
            series.sample(counts, seconds);
        } else if counts != before {
            // Start from the current counts, because it is unknown when the earlier traffic
            // occurred.
            self.topics.insert(Arc::clone(name), Box::new(Series::begin(counts)));
        }
        if counts != before {
            self.changed.insert(Arc::clone(name));
            self.charted.insert(Arc::clone(name));
        }
    }

    fn add_topic_points(&mut self, seconds: f32) {
        let Self { topics, charted, .. } = self;
        let all_series = charted.iter().filter_map(|name| topics.get(name));
        let mut charts = all_series.filter(|series| series.has_points()).count();
        charted.retain(|name| {
            let Some(series) = topics.get_mut(name) else { return false };
            if series.has_points() {
                series.add_point(seconds);
                if series.is_idle() {
                    series.points = VecDeque::new();
                }
            } else if series.has_changed() && charts < TOPICS_MAX {
                series.add_point(seconds);
                charts += 1;
            } else {
                series.skip();
            }
            series.has_points()
        });
    }

    /// Returns the topics that the next sample must include even if they have become idle.
    pub(crate) fn changed_topics(&self) -> impl Iterator<Item = &Arc<str>> {
        self.changed.iter()
    }

    /// Returns the series of the whole broker.
    pub(crate) fn all(&self) -> &Series {
        &self.all
    }

    /// Returns the current rates of the topics that have traffic.
    pub(crate) fn busy_topics(&self) -> BTreeMap<Arc<str>, Rates> {
        let rates = |name: &Arc<str>| Some((Arc::clone(name), self.topics.get(name)?.now));
        self.changed.iter().filter_map(rates).filter(|(_, now)| *now != Rates::default()).collect()
    }

    /// Returns the history of the whole broker, and of those of the topics that had any traffic.
    pub(crate) fn describe(&self, topics: &[String]) -> Vec<TrafficHistory> {
        let history = |topic: &str, series: &Series| TrafficHistory {
            topic: topic.to_owned(),
            periods: series.periods(self.seconds_since_point),
        };
        let mut histories = vec![history("", &self.all)];
        for topic in topics {
            if let Some(series) = self.topic(topic) {
                histories.push(history(topic, series));
            }
        }
        histories
    }

    /// Returns the series of a topic, if it had any traffic.
    pub(crate) fn topic(&self, name: &str) -> Option<&Series> {
        self.topics.get(name).map(Box::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(records_in: u64) -> Counts {
        Counts { records_in, ..Counts::default() }
    }

    #[test]
    fn rates_are_measured_between_samples_and_a_point_is_the_mean_of_five() {
        let mut history = History::default();
        for (sample, records) in [10, 20, 20, 20, 50].into_iter().enumerate() {
            history.sample(2.0, counts(records), &[]);
            assert_eq!(history.all().points(|_| 0.0).len(), usize::from(sample == 4));
        }
        assert_eq!(history.all().now().records_in, 15.0);
        assert_eq!(history.all().points(|rates| rates.records_in), [5.0]);
    }

    #[test]
    fn an_hour_is_kept() {
        let mut history = History::default();
        for sample in 0..(POINTS as u64 + 7) * u64::from(SAMPLES_PER_POINT) {
            history.sample(2.0, counts(sample * 4), &[]);
        }
        let points = history.all().points(|rates| rates.records_in);
        assert_eq!((points.len(), points[0]), (POINTS, 2.0));
    }

    #[test]
    fn a_topic_is_tracked_from_its_first_traffic_until_its_deletion() {
        let mut history = History::default();
        let name: Arc<str> = "a".into();
        history.sample(1.0, counts(0), &[(name.clone(), Some(counts(0)))]);
        assert!(history.topic("a").is_none());
        history.sample(1.0, counts(7), &[(name.clone(), Some(counts(7)))]);
        history.sample(1.0, counts(9), &[(name.clone(), Some(counts(9)))]);
        assert_eq!(history.topic("a").map(|series| series.now().records_in), Some(2.0));
        history.sample(1.0, counts(9), &[(name, None)]);
        assert!(history.topic("a").is_none());
    }

    #[test]
    fn the_chart_of_a_topic_without_traffic_for_an_hour_is_dropped() {
        let mut history = History::default();
        let names: Vec<Arc<str>> = (0..=TOPICS_MAX).map(|at| format!("{at:04}").into()).collect();
        let mut sent = vec![1; names.len()];
        let mut point = |history: &mut History, busy: std::ops::Range<usize>| {
            for records in sent[busy].iter_mut() {
                *records += 1;
            }
            let topics: Vec<_> =
                names.iter().cloned().zip(sent.iter().copied().map(counts).map(Some)).collect();
            for _ in 0..SAMPLES_PER_POINT {
                history.sample(2.0, counts(0), &topics);
            }
        };
        let has_chart = |history: &History, at: usize| {
            history.topic(&names[at]).is_some_and(Series::has_points)
        };
        point(&mut history, 0..0);
        point(&mut history, 0..TOPICS_MAX + 1);
        assert!(has_chart(&history, 0) && !has_chart(&history, TOPICS_MAX));
        for _ in 0..POINTS {
            point(&mut history, 1..2);
        }
        assert!(!has_chart(&history, 0) && has_chart(&history, 1));
        point(&mut history, TOPICS_MAX..TOPICS_MAX + 1);
        assert!(has_chart(&history, TOPICS_MAX));
    }

    #[test]
    fn a_falling_counter_gives_no_negative_rate() {
        let mut history = History::default();
        history.sample(1.0, counts(9), &[]);
        history.sample(1.0, counts(3), &[]);
        assert_eq!(history.all().now().records_in, 0.0);
    }
}
