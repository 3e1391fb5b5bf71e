//! The texts that cover the page: the help, and all findings of the health report.

use client::health::Severity;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;

use super::header::{mark, tone};
use super::text::{marked, words, wrap};
use super::{ACCENT, BOLD, DIM, panel, style};
use crate::commands::top::state::{App, Overlay, Tone};

const TERM_WIDTH: usize = 16;

const KEYS: &[(&str, &str)] = &[
    ("1-4 Tab ← →", "Choose a list"),
    ("↑ ↓ j k", "Select a row; also PgUp, PgDn, Home and End"),
    ("Enter Esc", "Open the selected item, and go back"),
    ("/", "Filter by words in any text; !word excludes"),
    ("s S r", "Sort by the next or previous column, or in reverse"),
    ("i", "Show internal topics and admin tools too"),
    ("v", "Read all findings of the health report"),
    ("p Space", "Pause and resume"),
    ("q Ctrl-C", "Quit"),
];

const COLUMNS: &[(&str, &str)] = &[
    ("IN/s OUT/s", "Bytes written and read, over the last 10 to 15 seconds"),
    ("AVG IN/s", "The same for a partition, over 5 to 10 minutes"),
    ("HISTORY", "Traffic, records or lag, scaled to the row's own peak"),
    ("SIZE", "The size of the leaders' logs"),
    ("ISR", "In-sync replicas, and all replicas"),
    ("LAG BEHIND", "Unread records, and the age of the oldest"),
    ("LOST", "Records that were deleted unread"),
    ("STALLED", "The time for which an offset has not advanced"),
    ("CATCH-UP", "The time until the group has read everything"),
    ("EXPIRES", "The time until retention deletes an unread record"),
];

/// Draws an overlay. Returns its scroll position, which cannot go beyond the end of the text.
pub(super) fn draw(
    frame: &mut Frame<'_>,
    area: Rect,
    app: &App,
    overlay: Overlay,
    scroll: usize,
) -> usize {
    let inner = panel().inner(area);
    let (title, mut lines) = match overlay {
        Overlay::Help => (" Help ", help(inner.width.into())),
        Overlay::Findings => (" Findings ", findings(app, usize::from(inner.width) - 2)),
    };
    let hidden = lines.len().saturating_sub(inner.height.into());
    let scroll = scroll.min(hidden);
    let more = Line::styled(if scroll < hidden { " more ↓ " } else { "" }, DIM).right_aligned();
    let block = panel().title(Span::styled(title, BOLD)).title_bottom(more);
    frame.render_widget(Paragraph::new(lines.split_off(scroll)).block(block), area);
    scroll
}

fn help(width: usize) -> Vec<Line<'static>> {
    let mut lines = definitions(KEYS, ACCENT, width);
    lines.push(Line::default());
    lines.extend(definitions(COLUMNS, BOLD, width));
    lines
}

fn definitions(terms: &[(&str, &str)], style: Style, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for &(mut term, meaning) in terms {
        for mut line in wrap(words(meaning, Style::new()), width - TERM_WIDTH) {
            let label = format!("{:<TERM_WIDTH$}", std::mem::take(&mut term));
            line.spans.insert(0, Span::styled(label, style));
            lines.push(line);
        }
    }
    lines
}

fn findings(app: &App, width: usize) -> Vec<Line<'static>> {
    let Some(health_report) = &app.facts.health_report else {
        return vec![Line::styled("There is no health report yet.", DIM)];
    };
    let statement = |tone: Tone, text: &str| {
        let emphasis = if tone == Tone::Dim { BOLD } else { style(tone).patch(BOLD) };
        marked(&mark(tone), wrap(words(text, emphasis), width))
    };
    let mut paragraphs = Vec::new();
    if health_report.severity() <= Some(Severity::Notice) {
        paragraphs.push(statement(Tone::Good, &health_report.summary));
    }
    for finding in &health_report.findings {
        let advice = marked(&Span::raw("  "), wrap(words(&finding.advice, Style::new()), width));
        paragraphs.push([statement(tone(finding.severity), &finding.cause), advice].concat());
    }
    paragraphs.join(&Line::default())
}
