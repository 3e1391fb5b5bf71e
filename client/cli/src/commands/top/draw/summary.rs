//! The summary of an item: its name and all its figures, including those that do not fit into its
//! list.

use ratatui::text::{Line, Span};

use super::table::value_style;
use super::text::{words, wrap_within};
use super::{BOLD, DIM};
use crate::commands::top::state::{App, Value};

pub(super) fn lines(app: &App, width: usize) -> Vec<Line<'static>> {
    let subject = &app.page.subject;
    let Some(kind) = subject.kind() else { return Vec::new() };
    let noun = kind.title().trim_end_matches('s');
    let title = format!("{noun} {}", Value::text(&subject.name()));
    let mut lines = vec![Line::default()];
    lines.extend(wrap_within(words(&title, BOLD), width, 2));
    let Some(row) = &app.page.summary else {
        lines.push(Line::styled("The brokers do not list it any more.", DIM));
        return lines;
    };
    let known = kind
        .columns()
        .iter()
        .zip(&row.values)
        .skip(1)
        .filter(|(_, value)| **value != Value::Unknown);
    let figures = known.map(|(column, value)| {
        Line::from_iter([
            Span::styled(format!("{} ", column.title.to_lowercase()), DIM),
            Span::styled(format!("{value}   "), value_style(value)),
        ])
    });
    lines.extend(wrap_within(figures.collect(), width, 4));
    lines
}
