//! Formats a report as a single HTML file.

use std::fmt::Write;

use cli::output::Tone;

use super::chart::Chart;
use super::page::Page;
use super::svg::{STYLE, escaped, svg};
use crate::assessment::{Assessment, Step};
use crate::wording::{self, records_per_second};

/// The style sheet of the web console, so that both look alike.
const CONSOLE_STYLE: &str = include_str!("../../../broker/console/src/pages/style.css");
/// The rules that only a report needs.
const PAGE_STYLE: &str = include_str!("style.css");

/// Returns the content of the file.
pub fn html(page: &Page) -> String {
    let titles = Vec::from_iter(page.sides().map(|side| escaped(&side.title)));
    let title = titles.join(" against ");
    let tone = class(page.headline.tone);
    let headline = escaped(&page.headline.text);
    let sides: String = page.sides().map(|cluster| side(cluster, page.against.is_some())).collect();
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">\
         <title>{title}</title><style>{CONSOLE_STYLE}{PAGE_STYLE}{STYLE}</style></head>\n\
         <body><main><div class=\"title\"><h1>{title}</h1><p class=\"quiet\">sapwood bench</p></div>\n\
         <section class=\"finding {tone}\"><h2>{headline}</h2></section>\n\
         <div class=\"sides\">{sides}</div></main></body></html>\n"
    )
}

/// Returns the console's class for a tone.
fn class(tone: Tone) -> &'static str {
    match tone {
        Tone::Bad => "critical",
        Tone::Warning => "degraded",
        Tone::Good | Tone::Dim | Tone::Bold | Tone::Command => "good",
    }
}

/// Returns all parts about one cluster. They share their rows with those of a second cluster.
fn side(page: &Page, is_named: bool) -> String {
    let name = if is_named { format!("<h2>{}</h2>", escaped(&page.title)) } else { String::new() };
    let figures = page.figures.iter().map(|(name, value, unit)| (name, format!("{value} {unit}")));
    let assessment = page.assessment.as_ref();
    // The notes of an assessment are warnings, and those of a single run are explanations.
    let style = if assessment.is_some() { "banner degraded" } else { "quiet" };
    let notes = page.notes.iter().map(|note| format!("<p class=\"{style}\">{}</p>", escaped(note)));
    let parts = [
        name + &list("tiles", page.key_figures.iter().cloned()),
        String::from_iter(notes) + &assessment.map(findings).unwrap_or_default(),
        assessment.map(|assessment| steps(&assessment.steps)).unwrap_or_default(),
        charts(page),
        collapsible("All figures", &list("facts", figures))
            + &collapsible("Environment", &list("facts", page.environment.iter().cloned())),
    ];
    let parts = String::from_iter(parts.map(|part| format!("<div>{part}</div>\n")));
    format!("<section>{parts}</section>")
}

/// Returns names with their values.
fn list(class: &str, entries: impl IntoIterator<Item = (impl AsRef<str>, String)>) -> String {
    let mut out = format!("<dl class=\"{class}\">");
    for (name, value) in entries {
        let name = escaped(name.as_ref());
        let value = escaped(&value);
        let _ = writeln!(out, "<div><dt>{name}</dt><dd>{value}</dd></div>");
    }
    out + "</dl>"
}

fn collapsible(summary: &str, content: &str) -> String {
    format!("<details><summary>{summary}</summary>{content}</details>")
}

fn findings(assessment: &Assessment) -> String {
    let findings = [
        ("Records", assessment.record_counts.to_string()),
        ("Limit", assessment.limit.summary()),
        ("Next step", assessment.limit.advice.clone()),
        ("Sustained means", assessment.criterion()),
        ("Setup", assessment.setup.to_string()),
    ];
    list("facts", findings)
}

/// Returns the rates that the search tried, in ascending order.
fn steps(steps: &[Step]) -> String {
    let mut steps = Vec::from_iter(steps);
    steps.sort_by(|one, other| one.rate.total_cmp(&other.rate));
    let highest = steps.last().map_or(1.0, |step| step.rate);
    let mut out = "<h2>Rates tried</h2><div class=\"scroll\"><table class=\"steps\"><thead><tr>\
                   <th class=\"number\">Rate</th><th>Reached</th><th class=\"number\">p99</th>\
                   <th>Result</th></tr></thead><tbody>\n"
        .to_owned();
    for step in steps {
        let rate = records_per_second(step.rate);
        let p99 = wording::time(step.p99_ms);
        let tone = class(if step.is_sustained { Tone::Good } else { Tone::Warning });
        let _ = writeln!(
            out,
            "<tr><td class=\"number\">{rate}</td><td><meter max=\"{highest:.0}\" value=\"{:.0}\">\
             </meter></td><td class=\"number\">{p99}</td>\
             <td><span class=\"badge {tone}\">{}</span></td></tr>",
            step.reached,
            escaped(&step.result)
        );
    }
    out + "</tbody></table></div>"
}

fn charts(page: &Page) -> String {
    let mut out = match page.assessment.as_ref().map(|assessment| &assessment.at_half) {
        Some(Some(half)) => {
            format!("<h2>At half of the rate: {}</h2>", records_per_second(half.rate))
        }
        Some(None) => "<h2>The last rate tried</h2>".to_owned(),
        None => String::new(),
    };
    out += "<div class=\"charts\">";
    for chart in &page.charts {
        let title = escaped(&chart.title);
        let unit = escaped(chart.unit);
        let _ = writeln!(
            out,
            "<figure class=\"chart\"><figcaption><strong>{title} <small>{unit}</small></strong>\
             </figcaption>{}{}</figure>",
            svg(chart, false),
            collapsible("Data table", &table(chart))
        );
    }
    out + "</div>"
}

fn table(chart: &Chart) -> String {
    let mut out = format!("<div class=\"scroll\"><table><tr><th>{}</th>", escaped(chart.x_axis));
    for line in &chart.lines {
        let _ = write!(out, "<th>{}</th>", escaped(&line.name));
    }
    out += "</tr>\n";
    for index in 0..chart.positions.len() {
        let _ = write!(out, "<tr><td>{}</td>", escaped(&chart.name_of(index)));
        for line in &chart.lines {
            let number = line.points.get(index).copied().unwrap_or(0.0);
            let _ = write!(out, "<td>{number:.3}</td>");
        }
        out += "</tr>\n";
    }
    out + "</table></div>"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::result::StoredResult;

    fn page() -> Page {
        Page::of(&StoredResult::new(json!({
            "workload": "<script>", "loop": "open", "publishRate": [1.0, 2.0], "time": [1.0, 2.0],
            "responseLatency50pct": [1.0, 1.5], "responseLatencyMax": [3.0, 2.0],
            "aggregatedResponseLatencyQuantiles": {"50.0": 1.0, "99.0": 2.0, "100.0": 3.0},
            "env": {"cpu": "a & b", "command": ["sapwood", "bench"]},
        })))
    }

    #[test]
    fn the_page_has_no_scripts_and_no_external_resources() {
        let text = html(&page());
        for foreign in
            ["http:", "https:", "src=", "href=", "url(", "@import", "<script", "onload", "<link"]
        {
            assert!(!text.contains(foreign), "{foreign}");
        }
    }

    #[test]
    fn every_chart_has_a_drawing_and_a_table() {
        let page = page();
        let text = html(&page);
        assert_eq!(page.charts.len(), 3);
        assert_eq!(text.matches("<svg").count(), 3);
        assert_eq!(text.matches("Data table").count(), 3);
        assert!(text.contains("prefers-color-scheme: dark") && text.contains("@media print"));
        assert!(text.contains("a &amp; b") && text.contains("&lt;script&gt;"));
    }
}
