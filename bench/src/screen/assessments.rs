//! The screen with which `sapwood bench` ends: a headline, and a column for each cluster.

use std::io::{self, Write};

use cli::output::{Tone, paint, size, terminal_height, terminal_width, text_width, wrap};

use crate::assessment::{Assessment, AtHalf, Headline};
use crate::wording::{grouped, percentage, records_per_second, time};

/// The rows of a terminal that are left for the name of a report and the next prompt.
const ROWS_KEPT: usize = 2;
/// The widest screen. Longer lines are hard to read.
const WIDTH_MAX: usize = 120;
const LABEL_WIDTH: usize = 14;
/// The space after a column.
const GAP: usize = 2;
/// The share of the records below which a bucket at either end of the histogram is left out.
const BUCKET_MIN: f64 = 0.005;

/// Prints one assessment, or two side by side.
pub(crate) fn print_assessments(out: &mut dyn Write, assessments: &[Assessment]) -> io::Result<()> {
    let width = terminal_width().unwrap_or(80).clamp(40, WIDTH_MAX);
    let column = (width + GAP - LABEL_WIDTH) / assessments.len().max(1) - GAP;
    let height = terminal_height().map_or(usize::MAX, |rows| rows.saturating_sub(ROWS_KEPT));
    let screen = Screen { assessments, width, height, column };
    screen.lines().iter().try_for_each(|line| writeln!(out, "{}", line.trim_end()))
}

struct Screen<'a> {
    assessments: &'a [Assessment],
    width: usize,
    height: usize,
    /// The width of a cluster's column.
    column: usize,
}

impl Screen<'_> {
    /// Returns all lines. The details are shown only if the terminal is high enough.
    fn lines(&self) -> Vec<String> {
        let mut lines = [self.headline(), self.findings(), self.latencies()].concat();
        let notes = self.notes();
        for details in [self.histogram(), self.processors()] {
            if !details.is_empty() && lines.len() + details.len() + notes.len() < self.height {
                lines.push(String::new());
                lines.extend(details);
            }
        }
        [lines, notes].concat()
    }

    fn headline(&self) -> Vec<String> {
        let Headline { tone, text } = match self.assessments {
            [one, other] => Headline::of_both(one, other),
            [one, ..] => Headline::of(one),
            [] => return Vec::new(),
        };
        let mark = match tone {
            Tone::Good => '✓',
            Tone::Warning => '!',
            _ => '✗',
        };
        let text = wrap(&format!("{mark} {text}"), self.width, 2);
        let lines = text.lines().map(|line| paint(tone, &paint(Tone::Bold, line)));
        lines.chain([String::new()]).collect()
    }

    fn findings(&self) -> Vec<String> {
        let rate = |assessment: &Assessment| match assessment.sustainable_rate {
            Some(rate) => {
                let bytes = size((rate * assessment.setup.record_bytes as f64) as u64);
                vec![format!("{}, {bytes}/s", paint(Tone::Bold, &records_per_second(rate)))]
            }
            None => self.toned(Tone::Bad, "none"),
        };
        let records = |assessment: &Assessment| {
            let tone = if assessment.record_counts.is_complete() { Tone::Good } else { Tone::Bad };
            self.toned(tone, &assessment.record_counts.to_string())
        };
        let criterion = self.assessments.first().map(Assessment::criterion).unwrap_or_default();
        [
            self.row("Cluster", |assessment| self.toned(Tone::Bold, &assessment.cluster)),
            self.row("", |assessment| self.listed(&assessment.setup.to_string())),
            self.row("Sustained", rate),
            vec![format!("{:LABEL_WIDTH$}{}", "", paint(Tone::Dim, &criterion))],
            self.row("Records", records),
            self.row("Limit", |assessment| {
                self.toned(Tone::Warning, assessment.limit.cause.name())
            }),
            self.row("", |assessment| self.toned(Tone::Dim, &assessment.limit.evidence)),
            self.row("Next step", |assessment| self.wrapped(&assessment.limit.advice)),
        ]
        .concat()
    }

    fn latencies(&self) -> Vec<String> {
        if self.half_rate_results().next().is_none() {
            return Vec::new();
        }
        let width = (self.column / 4).min(9);
        let cells =
            |cells: [String; 4]| String::from_iter(cells.map(|cell| format!("{cell:<width$}")));
        let headings = paint(Tone::Dim, &cells(["p50", "p99", "p99.9", "max"].map(String::from)));
        [
            vec![String::new()],
            self.row_at_half("At half", |at_half| {
                paint(Tone::Bold, &records_per_second(at_half.rate))
            }),
            self.row_at_half("", |_| headings.clone()),
            self.row_at_half("Acknowledged", |at_half| cells(at_half.acknowledged_ms.map(time))),
            self.row_at_half("End to end", |at_half| cells(at_half.end_to_end_ms.map(time))),
        ]
        .concat()
    }

    /// Returns a bar for each bucket of the end-to-end latencies.
    fn histogram(&self) -> Vec<String> {
        let share =
            |half: &AtHalf, bucket: usize| half.histogram.get(bucket).copied().unwrap_or(0.0);
        let is_shown = |bucket: &usize| {
            self.half_rate_results().any(|at_half| share(at_half, *bucket) >= BUCKET_MIN)
        };
        let shown = Vec::from_iter((0..AtHalf::BOUNDS_MS.len()).filter(is_shown));
        let (Some(first), Some(last)) = (shown.first(), shown.last()) else { return Vec::new() };
        let longest = self.column.saturating_sub(5).min(40) as f64;
        let bars = |bucket: usize| {
            let label = format!("≤ {} ms", grouped(AtHalf::BOUNDS_MS[bucket]));
            self.row_at_half(&format!("{label:>12}"), |at_half| {
                let share = share(at_half, bucket);
                let bar = "■".repeat((share * longest).round() as usize);
                format!("{:<4} {}", percentage(share), paint(Tone::Good, &bar))
            })
        };
        (*first..=*last).flat_map(bars).collect()
    }

    fn processors(&self) -> Vec<String> {
        self.row("Processors", |assessment| {
            let Some(AtHalf { load, .. }) = &assessment.at_half else { return Vec::new() };
            let brokers = match load.brokers.as_slice() {
                [] => "not measured".to_owned(),
                each => Vec::from_iter(each.iter().copied().map(percentage)).join(" + "),
            };
            self.wrapped(&format!("tester {}, brokers {brokers}", percentage(load.tester)))
        })
    }

    /// Returns the notes. One that applies to only one of two clusters names it.
    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for assessment in self.assessments {
            for note in &assessment.notes {
                let note =
                    if self.assessments.iter().all(|assessment| assessment.notes.contains(note)) {
                        note.clone()
                    } else {
                        format!("{}: {note}", assessment.cluster)
                    };
                if !notes.contains(&note) {
                    notes.push(note);
                }
            }
        }
        let text = String::from_iter(
            notes.iter().map(|note| wrap(&format!("! {note}"), self.width, 2) + "\n"),
        );
        text.lines().map(|line| paint(Tone::Warning, line)).collect()
    }

    fn half_rate_results(&self) -> impl Iterator<Item = &AtHalf> {
        self.assessments.iter().filter_map(|assessment| assessment.at_half.as_ref())
    }

    fn row_at_half(&self, label: &str, cell: impl Fn(&AtHalf) -> String) -> Vec<String> {
        self.row(label, |assessment| assessment.at_half.iter().map(&cell).collect())
    }

    /// Returns the lines of a row. `cell` returns those of one cluster.
    fn row(&self, label: &str, cell: impl Fn(&Assessment) -> Vec<String>) -> Vec<String> {
        let cells = Vec::from_iter(self.assessments.iter().map(cell));
        let line = |at: usize| {
            let mut line = format!("{:LABEL_WIDTH$}", if at == 0 { label } else { "" });
            for cell in &cells {
                let text = cell.get(at).map_or("", String::as_str);
                line += text;
                line += &" ".repeat((self.column + GAP).saturating_sub(text_width(text)).max(1));
            }
            line
        };
        (0..cells.iter().map(Vec::len).max().unwrap_or(0)).map(line).collect()
    }

    fn wrapped(&self, text: &str) -> Vec<String> {
        wrap(text, self.column, 0).lines().map(String::from).collect()
    }

    /// Wraps a list only after its commas.
    fn listed(&self, list: &str) -> Vec<String> {
        const NO_BREAK_SPACE: &str = "\u{a0}";
        let items = Vec::from_iter(list.split(", ").map(|item| item.replace(' ', NO_BREAK_SPACE)));
        let lines = self.wrapped(&items.join(", "));
        lines.iter().map(|line| paint(Tone::Dim, &line.replace(NO_BREAK_SPACE, " "))).collect()
    }

    fn toned(&self, tone: Tone, text: &str) -> Vec<String> {
        self.wrapped(text).iter().map(|line| paint(tone, line)).collect()
    }
}
