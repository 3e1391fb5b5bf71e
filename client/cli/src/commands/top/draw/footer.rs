//! The footer, with the keys that work now.

use client::untrusted::printable;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::text::elide;
use super::{ACCENT, DIM};
use crate::commands::top::state::{App, Item, Mode};

pub(super) fn draw(frame: &mut Frame<'_>, area: Rect, app: &App) {
    let mut line = Line::raw(" ");
    if app.mode == Mode::Filtering {
        let filter = elide(&printable(&app.page.list().filter), usize::from(area.width) / 2);
        line.extend([Span::styled("/", ACCENT), Span::raw(filter)]);
        frame.set_cursor_position((area.x + line.width() as u16, area.y));
        line.push_span("    ");
    }
    for (key, action) in keys(app) {
        let hint = [Span::styled(key, ACCENT), Span::styled(format!(" {action}  "), DIM)];
        if line.width() + hint[0].width() + action.len() >= usize::from(area.width) {
            break;
        }
        line.extend(hint);
    }
    frame.render_widget(line, area);
}

/// Returns the keys with their actions. A narrow window loses the last ones.
fn keys(app: &App) -> Vec<(&'static str, &'static str)> {
    let mut keys = match app.mode {
        Mode::Filtering => return vec![("Enter", "keep"), ("Esc", "clear"), ("!word", "exclude")],
        Mode::Reading(..) => return vec![("q", "quit"), ("Esc", "close"), ("↑↓", "scroll")],
        Mode::Browsing => vec![("q", "quit"), ("?", "help")],
    };
    if !app.page.list().filter.is_empty() {
        keys.push(("Esc", "clear"));
    } else if app.page.subject != Item::Cluster {
        keys.push(("Esc", "back"));
    }
    keys.extend([
        ("Tab", "list"),
        ("Enter", "open"),
        ("/", "filter"),
        ("s", "sort"),
        ("p", if app.is_paused { "resume" } else { "pause" }),
        ("v", "health"),
        ("r", "reverse"),
        ("i", if app.shows_internal { "hide internal" } else { "show internal" }),
    ]);
    keys
}
