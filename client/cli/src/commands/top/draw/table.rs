//! The table of the current list, in a frame that has the tabs at its top.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Paragraph};

use super::chart::sparkline;
use super::text::{elide, width};
use super::{ACCENT, BOLD, DIM, panel, style};
use crate::commands::top::poll::Source;
use crate::commands::top::state::{App, Column, Format, Item, Kind, List, Row, Value};

const GAP: &str = "  ";
/// The number of columns before the history.
const HISTORY_AT: usize = 4;
const HISTORY_WIDTH_MIN: usize = 10;
/// The width of a text other than the name, and the least to which it is shortened before it is
/// left out.
const TEXT_WIDTH_MAX: usize = 48;
const TEXT_WIDTH_MIN: usize = 12;

/// A column on the screen.
struct Slot {
    /// The index of the list's column, or `None` for the history.
    column: Option<usize>,
    width: usize,
}

pub(super) fn draw(frame: &mut Frame<'_>, area: Rect, app: &mut App) {
    let inner = panel().inner(area);
    app.page.list_mut().fit(usize::from(inner.height).saturating_sub(1));
    let list = app.page.list();
    // A history covers the whole item. On an item's page, most rows show only their share in it.
    let has_history = app.page.subject == Item::Cluster || list.kind == Kind::Partitions;
    let slots = slots(list, inner.width.into(), has_history);
    let mut lines = vec![headings(list, &slots)];
    for (index, row) in list.visible().enumerate() {
        lines.push(line(app, row, &slots, list.offset + index == list.cursor));
    }
    if list.rows.is_empty() {
        lines.push(Line::styled(empty_message(app), DIM));
    }
    let is_current =
        [Source::Clients, list.kind.source()].map(|source| app.facts.is_current(source, app.now));
    let text_style = if is_current == [true, true] { Style::new() } else { DIM };
    frame.render_widget(frame_of(app, area.width), area);
    frame.render_widget(Paragraph::new(lines).style(text_style), inner);
}

pub(super) fn value_style(value: &Value) -> Style {
    match value {
        Value::State(tone, _) => style(*tone),
        _ if *value == Value::Unknown || value.number() == Some(0) => DIM,
        _ => Style::new(),
    }
}

/// Chooses the columns that fit. The name may take a quarter of the width at first, and shares the
/// remainder with the history.
fn slots(list: &List, available_width: usize, has_history: bool) -> Vec<Slot> {
    let columns = list.kind.columns();
    let name = natural_width(list, 0);
    let mut slots =
        vec![Slot { column: Some(0), width: name.min((available_width / 4).max(TEXT_WIDTH_MIN)) }];
    let mut left = available_width - slots[0].width;
    let mut others = Vec::from_iter((1..columns.len()).map(Some));
    if has_history {
        others.insert(HISTORY_AT - 1, None);
    }
    for column in others {
        let wanted = column.map_or(HISTORY_WIDTH_MIN.max(available_width / 8), |index| {
            natural_width(list, index).min(TEXT_WIDTH_MAX)
        });
        let is_text = column.is_some_and(|index| columns[index].format == Format::Text);
        let width = wanted.min(left.saturating_sub(GAP.len()));
        if width < wanted && !(is_text && width >= TEXT_WIDTH_MIN) {
            break;
        }
        left -= GAP.len() + width;
        slots.push(Slot { column, width });
    }
    let extra = left.min(name - slots[0].width);
    slots[0].width += extra;
    let widened = slots.iter().position(|slot| slot.column.is_none()).unwrap_or(slots.len() - 1);
    if slots[widened].column.is_none_or(|index| columns[index].format == Format::Text) {
        slots[widened].width += left - extra;
    }
    slots
}

/// Returns the width that a column needs for the rows on the screen, and for its heading with an
/// arrow.
fn natural_width(list: &List, index: usize) -> usize {
    let Column { title, format } = list.kind.columns()[index];
    let least = if let Format::Number(width) = format { width } else { 0 };
    let widths = list.visible().map(|row| width(&row.values[index].to_string()));
    widths.fold(least.max(title.len() + 1), usize::max)
}

fn headings(list: &List, slots: &[Slot]) -> Line<'static> {
    let mut line = Line::default();
    for slot in slots {
        let Some(index) = slot.column else {
            line.push_span(Span::styled(format!("{:>1$}{GAP}", "HISTORY", slot.width), BOLD));
            continue;
        };
        let column = list.kind.columns()[index];
        let (title, style) = if index == list.sort {
            (format!("{}{}", column.title, arrow(list)), ACCENT)
        } else {
            (column.title.to_owned(), BOLD)
        };
        line.push_span(Span::styled(aligned(&title, column, slot.width) + GAP, style));
    }
    line
}

fn line(app: &App, row: &Row, slots: &[Slot], is_selected: bool) -> Line<'static> {
    let columns = app.page.list().kind.columns();
    let mut line = Line::default();
    for slot in slots {
        match slot.column {
            None => line.extend(sparkline(app, &row.item, slot.width).spans),
            Some(index) => {
                let value = &row.values[index];
                let text = aligned(&value.to_string(), columns[index], slot.width);
                let style =
                    if is_selected && index == 0 { ACCENT.reversed() } else { value_style(value) };
                line.push_span(Span::styled(text, style));
            }
        }
        line.push_span(GAP);
    }
    if is_selected { line.style(BOLD) } else { line }
}

fn aligned(text: &str, column: Column, cells: usize) -> String {
    let text = elide(text, cells);
    let padding = " ".repeat(cells.saturating_sub(width(&text)));
    if matches!(column.format, Format::Number(_)) { padding + &text } else { text + &padding }
}

fn arrow(list: &List) -> char {
    if list.is_descending { '▼' } else { '▲' }
}

fn empty_message(app: &App) -> String {
    let list = app.page.list();
    let noun = list.kind.title().to_lowercase();
    match list.total {
        0 if !app.facts.has_answered(list.kind.source()) => format!("Waiting for the {noun}…"),
        0 => format!("No {noun}."),
        _ => format!("No {noun} match the filter. Esc clears it."),
    }
}

/// Returns the frame, with the tabs, the order, the filter and the position of the cursor.
fn frame_of(app: &App, width: u16) -> Block<'static> {
    let list = app.page.list();
    let mut tabs = Line::default();
    for (index, other) in app.page.lists.iter().enumerate() {
        let number = Span::styled(format!(" {} ", index + 1), DIM);
        let title = format!("{} ", other.kind.title());
        if index == app.page.tab {
            tabs.push_span(Span::styled(format!("{number}{title}"), BOLD.reversed()));
        } else if width < 52 {
            tabs.push_span(number);
        } else {
            tabs.extend([number, Span::raw(title)]);
        }
    }
    let count = |rows: usize| Value::Count(rows as i64);
    let filter = match list.filter.as_str() {
        "" => Line::default(),
        filter => Line::styled(
            format!(" /{} ", elide(&Value::text(filter).to_string(), usize::from(width) / 4)),
            ACCENT,
        ),
    };
    let position = format!(
        " by {} {} · {} of {} ",
        list.kind.columns()[list.sort].title.to_lowercase(),
        arrow(list),
        count(list.rows.len().min(list.cursor + 1)),
        count(list.rows.len()),
    );
    panel()
        .title(tabs)
        .title_bottom(filter)
        .title_bottom(Line::styled(position, DIM).right_aligned())
}
