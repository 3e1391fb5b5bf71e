//! Formats a report as Markdown, with tables instead of charts, for pasting into an issue or a
//! review.

use std::fmt::Write;

use super::page::Page;

/// Returns the whole text.
pub fn markdown(page: &Page) -> String {
    Vec::from_iter(page.sides().map(side)).join("\n")
}

fn side(page: &Page) -> String {
    let mut out = format!("# {}\n\n**{}**\n\n", page.title, page.headline.text);
    if let Some(assessment) = &page.assessment {
        let _ =
            writeln!(out, "Limit: {}. {}\n", assessment.limit.summary(), assessment.limit.advice);
    }
    for note in &page.notes {
        let _ = writeln!(out, "{note}\n");
    }
    out += "| figure | | |\n|---|---:|---|\n";
    for (name, number, unit) in &page.figures {
        let _ = writeln!(out, "| {name} | {number} | {unit} |");
    }
    for chart in &page.charts {
        let names: Vec<&str> = chart.lines.iter().map(|line| line.name.as_str()).collect();
        let _ = write!(
            out,
            "\n## {}, {}\n\n| {} | {} |\n",
            chart.title,
            chart.unit,
            chart.x_axis,
            names.join(" | ")
        );
        let _ = writeln!(out, "|---:|{}", "---:|".repeat(names.len()));
        for index in 0..chart.positions.len() {
            let numbers =
                chart.lines.iter().map(|line| line.points.get(index).copied().unwrap_or(0.0));
            let cells: Vec<String> = numbers.map(|number| format!("{number:.3}")).collect();
            let _ = writeln!(out, "| {} | {} |", chart.name_of(index), cells.join(" | "));
        }
    }
    out += "\n## Environment\n\n| | |\n|---|---|\n";
    for (name, value) in &page.environment {
        let _ = writeln!(out, "| {name} | {} |", value.replace('|', "\\|"));
    }
    out
}
