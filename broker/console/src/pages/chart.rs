//! Charts of the last hour, drawn as SVG.

use std::fmt::Write;

use maud::{Html, html};

use super::numbers;
use crate::history::{POINT, POINTS, Series};

/// A line of a chart.
pub(super) struct Line {
    pub(super) name: &'static str,
    /// The values, oldest first.
    pub(super) points: Vec<f32>,
}

/// The height of a chart in SVG units. Horizontally, one unit is one data point, and the chart is
/// stretched to the width of the page.
const HEIGHT: f32 = 100.0;

/// The minimum number of points. The chart of a new broker starts with a few minutes and grows to
/// an hour.
const SHORTEST: usize = 30;

/// Draws the charts of bytes, records and requests, for a broker or for the cluster.
pub(super) fn load(series: &Series) -> Html {
    let requests = [Line { name: "all", points: series.points(|rates| rates.requests) }];
    html! { div.charts { (throughput(series)) (chart("Requests", &requests, numbers::per_second)) } }
}

/// Draws the charts of bytes and records, for the broker or for a topic.
pub(super) fn throughput(series: &Series) -> Html {
    let traffic = [
        Line { name: "in", points: series.points(|rates| rates.bytes_in) },
        Line { name: "out", points: series.points(|rates| rates.bytes_out) },
    ];
    let records = [Line { name: "in", points: series.points(|rates| rates.records_in) }];
    html! {
        (chart("Traffic", &traffic, numbers::bytes_per_second))
        (chart("Records", &records, numbers::per_second))
    }
}

/// Draws a chart with its heading, its scale, and its newest values as text.
pub(super) fn chart(title: &str, lines: &[Line], unit: fn(f32) -> String) -> Html {
    let top = lines.iter().flat_map(|line| &line.points).copied().fold(0.0, f32::max);
    let longest = lines.iter().map(|line| line.points.len()).max().unwrap_or(0);
    let count = longest.clamp(SHORTEST, POINTS);
    let width = count - 1;
    let minutes = (POINT * count as u32).as_secs() / 60;
    let newest = lines.iter().map(|line| {
        let value = line.points.last().copied().unwrap_or(0.0);
        format!("{} {}", line.name, unit(value))
    });
    let newest: Vec<String> = newest.collect();
    html! {
        figure.chart {
            figcaption {
                strong { (title) }
                @for (number, line) in lines.iter().enumerate() {
                    span class={ "key line-" (number) } { (line.name) " " b { (unit(line.points.last().copied().unwrap_or(0.0))) } }
                }
            }
            div.plot {
                div.scale aria-hidden="true" { span { @if top > 0.0 { (unit(top)) } } span { "0" } }
                svg viewBox={ "0 0 " (width) " 100" } preserveAspectRatio="none" role="img"
                    aria-label={ (title) " over the last " (minutes) " minutes; now " (newest.join(", ")) "; at most " (unit(top)) } {
                    @if let Some(line) = lines.first() { path.area d=(area(&line.points, top, count)) {} }
                    path.grid d={ "M0 1H" (width) "M0 50H" (width) "M0 99H" (width) } {}
                    @for (number, line) in lines.iter().enumerate() {
                        path class={ "line line-" (number) } d=(path(&line.points, top, count)) {}
                    }
                }
                div.axis aria-hidden="true" { span { (minutes) " min ago" } span { "now" } }
            }
        }
    }
}

/// Returns the path of a line, from its first point to the right edge.
fn path(points: &[f32], top: f32, count: usize) -> String {
    let scale = if top > 0.0 { (HEIGHT - 2.0) / top } else { 0.0 };
    let first = count.saturating_sub(points.len());
    let mut text = String::new();
    for (at, value) in points.iter().enumerate() {
        let step = if at == 0 { 'M' } else { 'L' };
        let _ = write!(text, "{step}{} {:.1}", first + at, HEIGHT - 1.0 - value * scale);
    }
    text
}

/// Returns the path of the area below a line.
fn area(points: &[f32], top: f32, count: usize) -> String {
    if points.is_empty() {
        return String::new();
    }
    let first = count.saturating_sub(points.len());
    format!("{}L{} {HEIGHT}L{first} {HEIGHT}Z", path(points, top, count), count - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_ends_at_the_right_edge_and_its_highest_point_near_the_top() {
        assert_eq!(path(&[0.0, 5.0, 10.0], 10.0, 30), "M27 99.0L28 50.0L29 1.0");
        assert_eq!(path(&[0.0], 0.0, 360), "M359 99.0");
        assert_eq!(area(&[], 0.0, 30), "");
        assert_eq!(area(&[10.0, 0.0], 10.0, 360), "M358 1.0L359 99.0L359 100L358 100Z");
    }
}
