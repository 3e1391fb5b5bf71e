//! A chart: its lines, and the numbers behind them.

use crate::measure::QUANTILES;
use crate::result::StoredResult;

/// A line of a chart.
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    /// The name in the legend.
    pub name: String,
    /// The value at each horizontal position.
    pub points: Vec<f64>,
}

/// A chart of one aspect of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Chart {
    /// The title.
    pub title: String,
    /// The unit of the lines.
    pub unit: &'static str,
    /// The title of the horizontal axis.
    pub x_axis: &'static str,
    /// The positions of the data points on the horizontal axis.
    pub positions: Vec<f64>,
    /// The labels of the positions on the horizontal axis, if they are not simply numbers.
    pub names: Option<Vec<String>>,
    /// The lines, in the order of the legend. Each has a value for every position.
    pub lines: Vec<Line>,
}

impl Chart {
    /// Returns every chart for which a result has numbers.
    pub fn all(result: &StoredResult) -> Vec<Self> {
        let named = |names: &[(&str, &str)]| -> Vec<(String, String)> {
            names.iter().map(|(name, field)| ((*name).to_owned(), (*field).to_owned())).collect()
        };
        let times = |field: &str| {
            let chart_of = |(name, quantile): &(&str, f64)| {
                (crate::screen::percent(*quantile), format!("{field}{name}"))
            };
            let mut all: Vec<_> = QUANTILES
                .iter()
                .filter(|(_, quantile)| CHARTED_QUANTILES.contains(quantile))
                .map(chart_of)
                .collect();
            all.push(("max".into(), format!("{field}Max")));
            all
        };
        let rates = named(&[("written", "publishRate"), ("read", "consumeRate")]);
        let megabytes =
            named(&[("written", "publishThroughputMB"), ("read", "consumeThroughputMB")]);
        let cpu = named(&[("this client", "clientCpuPercent"), ("brokers", "brokerCpuPercent")]);
        let response = if result.series("responseLatencyMax").is_empty() {
            "publishLatency"
        } else {
            "responseLatency"
        };
        let over_time = [
            ("Records per second", "records/s", rates),
            ("Megabytes per second", "MB/s", megabytes),
            ("Produce latency (from the scheduled send time)", "ms", times(response)),
            ("End-to-end latency (from the scheduled send time)", "ms", times("endToEndLatency")),
            (
                "Time from the start of a transaction to its commit",
                "ms",
                times("transactionLatency"),
            ),
            ("Unread records", "records", named(&[("behind", "backlog")])),
            ("Failed records per second", "records/s", named(&[("failed", "publishErrorRate")])),
            ("CPU", "% of a CPU", cpu),
            ("Broker memory", "MB", named(&[("resident", "brokerMemoryMB")])),
        ];
        let mut all: Vec<Self> = over_time
            .into_iter()
            .filter_map(|(title, unit, lines)| Self::over_time(result, title, unit, &lines))
            .collect();
        all.extend(Self::of_curves(result));
        all
    }

    fn over_time(
        result: &StoredResult,
        title: &str,
        unit: &'static str,
        lines: &[(String, String)],
    ) -> Option<Self> {
        let lines: Vec<Line> = lines
            .iter()
            .map(|(name, field)| Line { name: name.clone(), points: result.series(field) })
            .filter(|line| line.points.iter().any(|number| *number > 0.0))
            .collect();
        let count = lines.iter().map(|line| line.points.len()).max()?;
        let mut positions = result.series("time");
        if positions.len() != count {
            // Results of other tools have no timestamps. Their intervals are equally long, so
            // number them instead.
            positions = (1..=count).map(|number| number as f64).collect();
        }
        let title = title.to_owned();
        Some(Self { title, unit, x_axis: "seconds", positions, names: None, lines })
    }

    /// Returns the chart of the latency distribution. Its horizontal axis is logarithmic, so 90 %,
    /// 99 % and 99.9 % are evenly spaced.
    fn of_curves(result: &StoredResult) -> Option<Self> {
        let curves = [
            ("produce (from schedule)", "aggregatedResponseLatencyQuantiles"),
            ("produce (from send)", "aggregatedPublishLatencyQuantiles"),
            ("end-to-end", "aggregatedEndToEndLatencyQuantiles"),
        ];
        let lines: Vec<Line> = curves
            .into_iter()
            .map(|(name, field)| (name, result.curve(field)))
            .filter(|(_, curve)| curve.iter().any(|(_, ms)| *ms > 0.0))
            .map(|(name, curve)| Line {
                name: name.into(),
                points: PERCENTS.map(|p| at(&curve, p)).into(),
            })
            .collect();
        let positions = PERCENTS.map(|percent| -(1.0 - percent / 100.0).log10()).into();
        let names = PERCENTS.map(|percent| format!("{percent}%")).into();
        (!lines.is_empty()).then(|| Self {
            title: "Latency distribution".into(),
            unit: "ms",
            x_axis: "share of the records (logarithmic)",
            positions,
            names: Some(names),
            lines,
        })
    }

    /// Returns the label of a horizontal position.
    pub fn name_of(&self, index: usize) -> String {
        match &self.names {
            Some(names) => names.get(index).cloned().unwrap_or_default(),
            None => self.positions.get(index).map_or_else(String::new, |at| format!("{at:.1}")),
        }
    }
}

/// The quantiles that are plotted over time.
const CHARTED_QUANTILES: [f64; 4] = [0.50, 0.95, 0.99, 0.999];
/// The percentiles that the latency distribution shows.
const PERCENTS: [f64; 8] = [0.0, 50.0, 75.0, 90.0, 95.0, 99.0, 99.9, 99.99];

fn at(curve: &[(f64, f64)], percent: f64) -> f64 {
    let found = curve.iter().find(|(at, _)| *at >= percent - 1e-9).or(curve.last());
    found.map_or(0.0, |(_, ms)| *ms)
}
