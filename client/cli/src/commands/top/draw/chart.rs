//! Charts of a history, with one column for each interval and the newest on the right.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;

use super::{BOLD, DIM, panel};
use crate::commands::top::state::{App, Item, Point, Value};

/// The bars, by their height in eighths of a cell.
const BARS: [&str; 9] = [" ", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];
/// The height of a sparkline in eighths, which keeps it apart from the row above.
const SPARKLINE_EIGHTHS: usize = 6;
const COLORS: [Color; 2] = [Color::Cyan, Color::Magenta];

/// The meaning of one of an item's two figures.
struct Measure {
    title: &'static str,
    value: fn(i64) -> Value,
    unit: &'static str,
}

fn measures(item: &Item) -> [Measure; 2] {
    let measure = |title, value: fn(i64) -> Value, unit| Measure { title, value, unit };
    match item {
        Item::Partition(_) => {
            [measure("Records", Value::Count, "/s"), measure("Size", Value::Bytes, "")]
        }
        Item::Group(_) => [measure("Lag", Value::Count, ""), measure("Behind", Value::Millis, "")],
        _ => [measure("In", Value::Bytes, "/s"), measure("Out", Value::Bytes, "/s")],
    }
}

/// Draws the two charts of the page's subject side by side.
pub(super) fn draw_both(frame: &mut Frame<'_>, area: Rect, app: &App) {
    let left = Rect { width: area.width / 2, ..area };
    let right = Rect { x: left.right(), width: area.width - left.width, ..area };
    for (index, area) in [left, right].into_iter().enumerate() {
        draw(frame, area, app, index);
    }
}

fn draw(frame: &mut Frame<'_>, area: Rect, app: &App, index: usize) {
    let Measure { title, value, unit } = measures(&app.page.subject)[index];
    let show = |figure: Option<i64>| {
        figure.map_or("-".into(), |figure| format!("{}{unit}", value(figure)))
    };
    let inner = panel().inner(area);
    let figures =
        last(app.history.of(&app.page.subject).map(|point| point[index]), inner.width.into());
    let current = format!("{} ", show(figures.last().copied().flatten()));
    let title = Line::from_iter([
        Span::styled(format!(" {title} "), BOLD.fg(COLORS[index])),
        Span::styled(current, BOLD),
    ]);
    let peak = Line::styled(format!(" peak {} ", show(peak(&figures))), DIM).right_aligned();
    let span = format!(" last {} ", Value::time(app.interval * u32::from(inner.width)));
    let fits_peak = title.width() + peak.width() + 2 <= usize::from(area.width);
    let block = panel().title(title).title_bottom(Line::styled(span, DIM));
    let block = if fits_peak { block.title(peak) } else { block };
    let lines = bars(&figures, usize::from(inner.height) * 8, COLORS[index]);
    frame.render_widget(Paragraph::new(lines).block(block), area);
}

/// Returns the history of an item in one line: the rate of a partition, the lag of a group, or else
/// the bytes in both directions.
pub(super) fn sparkline(app: &App, item: &Item, width: usize) -> Line<'static> {
    let figure = |[first, second]: Point| match item {
        Item::Partition(_) | Item::Group(_) => first,
        _ => Some(first?.saturating_add(second?)),
    };
    let figures = last(app.history.of(item).map(figure), width);
    bars(&figures, SPARKLINE_EIGHTHS, COLORS[0]).pop().unwrap_or_default()
}

/// Returns exactly `count` figures, the oldest first.
fn last(newest_first: impl Iterator<Item = Option<i64>>, count: usize) -> Vec<Option<i64>> {
    let mut figures = Vec::from_iter(newest_first.chain(std::iter::repeat(None)).take(count));
    figures.reverse();
    figures
}

fn peak(figures: &[Option<i64>]) -> Option<i64> {
    figures.iter().copied().max().flatten()
}

/// Returns the lines of a chart whose peak has this height. Unlike ratatui's sparkline, it
/// distinguishes a small figure, zero and a gap.
fn bars(figures: &[Option<i64>], eighths: usize, color: Color) -> Vec<Line<'static>> {
    let scale = eighths as f64 / peak(figures).unwrap_or(0).max(1) as f64;
    let cell = |figure: Option<i64>, row: usize| match figure {
        Some(figure @ 1..) => {
            let height = ((figure as f64 * scale).round() as usize).max(1);
            Span::styled(BARS[height.saturating_sub(row * 8).min(8)], Style::new().fg(color))
        }
        Some(_) if row == 0 => Span::styled("_", DIM),
        _ => Span::raw(" "),
    };
    let rows = (0..eighths.div_ceil(8)).rev();
    rows.map(|row| figures.iter().map(|figure| cell(*figure, row)).collect()).collect()
}
