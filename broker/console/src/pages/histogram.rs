//! The chart of a search's matches over time, drawn as SVG. Each bar carries its time range, to
//! which the page's script zooms.

use maud::{Html, html};
use protocol::ids::TimestampMs;

use super::{numbers, times, words};
use crate::search::{Counts, Histogram, Level};

/// The height of the chart in SVG units. Horizontally, one unit is one bar.
const HEIGHT: f64 = 100.0;
/// The height of the smallest part of a bar, so that one error among a million events can be seen.
const PART_MIN: f64 = 4.0;

/// Renders the content of the figure. It is empty if no record has a time.
pub(super) fn chart(histogram: &Histogram) -> Html {
    let bars = histogram.bars();
    let Some(((first, _), (last, _))) = bars.first().zip(bars.last()) else { return html! {} };
    let width_ms = histogram.width_ms();
    let after = |start: &TimestampMs| TimestampMs(start.get() + width_ms);
    let label = |time| times::element(time, if width_ms < 1000 { "%F %T%.3f" } else { "%F %T" });
    let top = bars.iter().map(|(_, counts)| counts.iter().sum()).max().unwrap_or(0);
    let totals: Counts =
        Level::ALL.map(|level| bars.iter().map(|(_, counts)| counts[level as usize]).sum());
    let width =
        if width_ms < 1000 { format!("{width_ms} ms") } else { numbers::milliseconds(width_ms) };
    html! {
        svg viewBox={ "0 0 " (bars.len()) " " (HEIGHT) } preserveAspectRatio="none" aria-hidden="true" {
            @for (at, (start, counts)) in bars.iter().enumerate() {
                g data-from=(times::exact(*start)) data-to=(times::exact(after(start))) {
                    title { (label(*start)) ": " (in_words(counts)) }
                    rect.slot x=(at) width="1" height=(HEIGHT) {}
                    (parts(at, counts, top))
                }
            }
        }
        figcaption {
            span.time { (label(*first)) }
            span.legend {
                @for (level, count) in present(&totals) {
                    span data-level=(level.name()) { b { (numbers::whole(count)) } " " (level.name()) }
                }
                span.wide { "each bar covers " (width) "; the tallest has " (words::count(top as usize, "record")) }
            }
            span.time { (label(after(last))) }
        }
    }
}

/// Draws the parts of a bar, with the most severe level at the bottom.
fn parts(at: usize, counts: &Counts, top: u64) -> Html {
    let mut bottom = HEIGHT;
    let stacked = present(counts).map(|(level, count)| {
        let height = (count as f64 / top as f64 * HEIGHT).max(PART_MIN).min(bottom);
        bottom -= height;
        (level, format!("M{at}.08 {bottom:.1}h.84v{height:.1}h-.84z"))
    });
    html! { @for (level, path_data) in stacked { path data-level=(level.name()) d=(path_data) {} } }
}

fn in_words(counts: &Counts) -> String {
    let words =
        present(counts).map(|(level, count)| format!("{} {}", numbers::whole(count), level.name()));
    let words: Vec<String> = words.collect();
    if words.is_empty() { "no matches".to_owned() } else { words.join(", ") }
}

fn present(counts: &Counts) -> impl Iterator<Item = (Level, u64)> {
    Level::ALL.into_iter().zip(*counts).filter(|(_, count)| *count > 0)
}
