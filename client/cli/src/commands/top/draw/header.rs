//! The header: the title, the health report, and a caveat about the figures.

use client::health::Severity;
use client::untrusted::printable;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::text::{elide, marked, words, wrap_within};
use super::{ACCENT, BOLD, DIM, style};
use crate::commands::top::poll::Source;
use crate::commands::top::state::{App, Item, Tone, Value};
use crate::output::counted;

/// Draws the line with the cluster's address, its brokers and clients, and the time between
/// updates.
pub(super) fn draw_title(frame: &mut Frame<'_>, area: Rect, app: &App) {
    let pause = app.facts.pause(app.page.list().kind.source()).max(app.interval);
    let refresh = if app.is_paused {
        Span::styled(" PAUSED ", style(Tone::Warning).reversed())
    } else {
        Span::styled(format!(" every {} ", Value::time(pause)), DIM)
    };
    let first = app.bootstrap.split(',').next().unwrap_or_default();
    let address = elide(&printable(first), usize::from(area.width) / 4);
    let mut line = Line::from_iter([Span::styled(" sapwood top  ", ACCENT), Span::raw(address)]);
    for count in counts(app) {
        if line.width() + 3 + count.width() + refresh.width() <= usize::from(area.width) {
            line.extend([Span::styled(" · ", DIM), count]);
        }
    }
    frame.render_widget(line, area);
    frame.render_widget(refresh.into_right_aligned_line(), area);
}

fn counts(app: &App) -> Vec<Span<'static>> {
    if !app.facts.is_current(Source::Clients, app.now) {
        return Vec::new();
    }
    let clients = &app.facts.clients;
    let brokers = counted(clients.brokers, "broker");
    let connected =
        clients.all.values().filter(|client| client.is_notable() && client.connections > 0);
    let mut counts = vec![
        match clients.unavailable.len() {
            0 => Span::raw(brokers),
            unavailable => Span::styled(
                format!("{} of {brokers}", clients.brokers - unavailable),
                style(Tone::Bad),
            ),
        },
        Span::raw(counted(connected.count(), "client")),
    ];
    let throttled = clients.all.values().filter(|client| client.is_throttled).count();
    if throttled > 0 {
        counts.push(Span::styled(format!("{throttled} throttled"), style(Tone::Warning)));
    }
    counts
}

/// Returns the reason why the figures are old or incomplete, if they are.
pub(super) fn caveat(app: &App, width: usize) -> Vec<Line<'static>> {
    match app.facts.caveat(app.page.list().kind.source(), app.now) {
        None => Vec::new(),
        Some((Tone::Dim, text)) => wrap_within(words(&text, DIM), width + 2, 2),
        Some((tone, text)) => marked(&mark(tone), wrap_within(words(&text, style(tone)), width, 2)),
    }
}

/// Returns the headline, its advice, and the number of further findings. The page of an item leaves
/// out the advice.
pub(super) fn health_report(app: &App, width: usize) -> Vec<Line<'static>> {
    let Some(health_report) = &app.facts.health_report else {
        let is_connected = app.facts.has_answered(Source::Clients);
        return vec![Line::styled(
            if is_connected { "Checking the pipelines…" } else { "Connecting…" },
            DIM,
        )];
    };
    let problem =
        health_report.findings.first().filter(|finding| finding.severity > Severity::Notice);
    let is_current =
        [Source::Clients, Source::HealthReport].map(|source| app.facts.is_current(source, app.now));
    let (tone, headline) = match is_current {
        [true, true] => (
            problem.map_or(Tone::Good, |finding| tone(finding.severity)),
            health_report.headline().into(),
        ),
        _ => (Tone::Dim, format!("Last health report: {}", health_report.headline())),
    };
    let emphasis = if tone == Tone::Dim { DIM } else { style(tone).patch(BOLD) };
    let mut lines = marked(&mark(tone), wrap_within(words(&headline, emphasis), width, 2));
    if let Some(problem) = problem
        && app.page.subject == Item::Cluster
    {
        let advice = wrap_within(words(&problem.advice, Style::new()), width - 2, 2);
        lines.extend(marked(&Span::raw("  "), advice));
    }
    let more = health_report.findings.len() - usize::from(problem.is_some());
    if more > 0 {
        let count = counted(more, if problem.is_some() { "more finding" } else { "notice" });
        let hint = Span::styled(format!("  {count}: press v"), DIM);
        match lines.last_mut().filter(|last| last.width() + hint.width() <= width) {
            Some(last) => last.push_span(hint),
            None => lines.push(hint.into()),
        }
    }
    lines
}

pub(super) fn tone(severity: Severity) -> Tone {
    match severity {
        Severity::Notice => Tone::Dim,
        Severity::Warning => Tone::Warning,
        Severity::Error => Tone::Bad,
    }
}

/// Returns a symbol that shows the tone even without colours.
pub(super) fn mark(tone: Tone) -> Span<'static> {
    let symbol = match tone {
        Tone::Dim => "· ",
        Tone::Good => "✓ ",
        Tone::Warning => "! ",
        Tone::Bad => "✗ ",
    };
    Span::styled(symbol, style(tone))
}
