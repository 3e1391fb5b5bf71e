//! The drawing of a frame. It changes nothing in the state except the scroll positions, which
//! depend on the size of the window.
//!
//! No background is set, and each colour suits light and dark themes. No meaning depends on colour.

mod chart;
mod footer;
mod header;
mod overlay;
mod summary;
mod table;
mod text;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::Line;
use ratatui::widgets::{Block, BorderType, Padding, Paragraph};

use super::state::{App, Item, Mode, Tone};
use crate::output::AZURE;

const WIDTH_MIN: u16 = 40;
const HEIGHT_MIN: u16 = 8;
/// The height that the list keeps, with its frame and headings. The charts and the texts above it
/// shrink first.
const LIST_HEIGHT_MIN: u16 = 5;
/// The height that the charts and the list need together.
const HEIGHT_FOR_CHARTS: u16 = 13;

const DIM: Style = Style::new().add_modifier(Modifier::DIM);
const BOLD: Style = Style::new().add_modifier(Modifier::BOLD);
const ACCENT: Style = Style::new().fg(Color::Indexed(AZURE)).add_modifier(Modifier::BOLD);

/// Draws the whole screen.
pub(super) fn draw(frame: &mut Frame<'_>, app: &mut App) {
    let mut area = frame.area();
    if area.width < WIDTH_MIN || area.height < HEIGHT_MIN {
        let message =
            format!("The window is too small: {WIDTH_MIN}x{HEIGHT_MIN} is needed. q quits.");
        let lines = text::wrap(text::words(&message, Style::new()), area.width.into());
        return frame.render_widget(Paragraph::new(lines), area);
    }
    area.height -= 1;
    footer::draw(frame, Rect { y: area.bottom(), height: 1, ..area }, app);
    header::draw_title(frame, take(&mut area, 1), app);
    let width = usize::from(area.width) - 2;
    put(frame, &mut area, header::caveat(app, width));
    if let Mode::Reading(overlay, scroll) = app.mode {
        app.mode = Mode::Reading(overlay, overlay::draw(frame, area, app, overlay, scroll));
        return;
    }
    put(frame, &mut area, header::health_report(app, width));
    if app.page.subject != Item::Cluster {
        put(frame, &mut area, summary::lines(app, width));
    }
    if area.height >= HEIGHT_FOR_CHARTS {
        let height = (frame.area().height / 4).clamp(4, 12).min(area.height / 3);
        chart::draw_both(frame, take(&mut area, height), app);
    }
    table::draw(frame, area, app);
}

/// Draws lines at the top of the area, as far as the list keeps its minimum height.
fn put(frame: &mut Frame<'_>, area: &mut Rect, lines: Vec<Line<'static>>) {
    let spare = area.height.saturating_sub(LIST_HEIGHT_MIN);
    let height = u16::try_from(lines.len()).map_or(spare, |height| height.min(spare));
    let margins = Block::new().padding(Padding::horizontal(1));
    frame.render_widget(Paragraph::new(lines).block(margins), take(area, height));
}

/// Splits off the first lines of the area.
fn take(area: &mut Rect, height: u16) -> Rect {
    let taken = Rect { height, ..*area };
    *area = Rect { y: area.y + height, height: area.height - height, ..*area };
    taken
}

fn panel() -> Block<'static> {
    Block::bordered()
        .border_type(BorderType::Rounded)
        .border_style(DIM)
        .title_style(Style::new().remove_modifier(Modifier::DIM))
        .padding(Padding::horizontal(1))
}

fn style(tone: Tone) -> Style {
    match tone {
        Tone::Dim => DIM,
        Tone::Good => Style::new().fg(Color::Green),
        Tone::Warning => BOLD.fg(Color::Yellow),
        Tone::Bad => BOLD.fg(Color::Red),
    }
}
