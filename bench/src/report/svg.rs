//! Draws a chart as SVG. Colors come from CSS classes, so that the same drawing works in light
//! mode, in dark mode and in print.

use std::fmt::Write;

use super::chart::Chart;
use super::scale::{Scale, label};

const WIDTH: f64 = 560.0;
const HEIGHT: f64 = 220.0;
/// The margins for the axis labels and the legend: left, right, top, bottom.
const LEFT: f64 = 46.0;
const RIGHT: f64 = 22.0;
const TOP: f64 = 30.0;
const BOTTOM: f64 = 34.0;

/// The CSS of a drawing. Lines differ in dash pattern as well as in color. They have the console's
/// colors in a page, and fixed ones in a file of their own.
pub(super) const STYLE: &str = "\
.c-grid{stroke:var(--rule,#8884);stroke-width:1}.c-text{fill:var(--quiet,currentColor);font:11px system-ui,sans-serif}\
.c-line{fill:none;stroke:var(--c);stroke-width:1.75;stroke-linejoin:round}.c-dot{fill:var(--c)}\
.c-0{--c:var(--line-0,#b5651d)}.c-1{--c:var(--line-1,#3f86a8)}.c-2{--c:var(--well,#2e8b57)}.c-3{--c:var(--edge,#978d81)}.c-4{--c:var(--warn,#c2453a)}\
.c-line.c-1{stroke-dasharray:7 3}.c-line.c-2{stroke-dasharray:2 3}.c-line.c-3{stroke-dasharray:9 3 2 3}.c-line.c-4{stroke-dasharray:4 4;stroke-width:1}";

/// Escapes a string for markup.
pub(super) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Returns the drawing. `is_standalone` adds the namespace and the styles that a standalone file
/// needs.
pub fn svg(chart: &Chart, is_standalone: bool) -> String {
    let points = chart.lines.iter().flat_map(|line| line.points.iter().copied());
    let y_axis = Scale::from_zero(points);
    let x_axis = Scale::exact(chart.positions.iter().copied());
    let x = |number| LEFT + x_axis.position(number) * (WIDTH - LEFT - RIGHT);
    let y = |number| HEIGHT - BOTTOM - y_axis.position(number) * (HEIGHT - TOP - BOTTOM);
    let mut out = String::new();
    let (namespace, style) = if is_standalone {
        (" xmlns=\"http://www.w3.org/2000/svg\"", format!("<style>{STYLE}</style>"))
    } else {
        ("", String::new())
    };
    let title = escaped(&chart.title);
    let unit = chart.unit;
    let _ = write!(
        out,
        "<svg{namespace} viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{title}, {unit}\">{style}\
         <title>{title}, {unit}</title>"
    );
    for tick in y_axis.ticks() {
        let at = y(tick);
        let text = label(tick);
        let right = WIDTH - RIGHT;
        let _ = write!(
            out,
            "<line class=\"c-grid\" x1=\"{LEFT}\" x2=\"{right}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/>\
             <text class=\"c-text\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"end\">{text}</text>",
            LEFT - 6.0,
            at + 4.0
        );
    }
    for (at, text) in x_ticks(chart, x_axis) {
        let _ = write!(
            out,
            "<text class=\"c-text\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"middle\">{}</text>",
            x(at),
            HEIGHT - BOTTOM + 16.0,
            escaped(&text)
        );
    }
    let _ = write!(
        out,
        "<text class=\"c-text\" x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"end\">{}</text>",
        WIDTH - RIGHT,
        HEIGHT - 4.0,
        escaped(chart.x_axis)
    );
    draw_lines(&mut out, chart, &x, &y);
    out + "</svg>"
}

fn draw_lines(out: &mut String, chart: &Chart, x: &dyn Fn(f64) -> f64, y: &dyn Fn(f64) -> f64) {
    let mut legend = LEFT;
    for (number, line) in chart.lines.iter().enumerate() {
        let class = number % 5;
        let positions = chart.positions.iter().zip(&line.points);
        let points: Vec<String> =
            positions.map(|(at, value)| format!("{:.1},{:.1}", x(*at), y(*value))).collect();
        let _ = match points.as_slice() {
            [one] => {
                let (x, y) = one.split_once(',').unwrap_or_default();
                write!(out, "<circle class=\"c-dot c-{class}\" cx=\"{x}\" cy=\"{y}\" r=\"3\"/>")
            }
            many => {
                write!(out, "<polyline class=\"c-line c-{class}\" points=\"{}\"/>", many.join(" "))
            }
        };
        let name = escaped(&line.name);
        let _ = write!(
            out,
            "<line class=\"c-line c-{class}\" x1=\"{legend:.0}\" x2=\"{:.0}\" y1=\"12\" y2=\"12\"/>\
             <text class=\"c-text\" x=\"{:.0}\" y=\"16\">{name}</text>",
            legend + 22.0,
            legend + 27.0
        );
        legend += 46.0 + 6.4 * line.name.chars().count() as f64;
    }
}

/// Returns the positions and the labels of the ticks on the horizontal axis.
fn x_ticks(chart: &Chart, x_axis: Scale) -> Vec<(f64, String)> {
    match &chart.names {
        Some(names) => chart.positions.iter().copied().zip(names.iter().cloned()).collect(),
        None => x_axis.ticks().into_iter().map(|at| (at, label(at))).collect(),
    }
}
