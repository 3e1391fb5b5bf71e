//! The tables of Kafka's tools. Like Java's `%-15s`, they keep their trailing spaces.

use super::Output;

/// The width of a column.
#[derive(Clone, Copy)]
pub(super) enum Width {
    Fixed(usize),
    /// The column grows beyond this width with its cells.
    AtLeast(usize),
}

/// Formats left-aligned cells in columns of these widths, separated by spaces.
pub(super) fn columns<T: AsRef<str>>(cells: &[T], widths: &[usize]) -> String {
    padded(cells, widths).join(" ")
}

/// Formats a table as lines. The layout has the heading and the width of each column.
pub(super) fn lines(layout: &[(&str, Width)], rows: &[Vec<String>]) -> Vec<String> {
    let headings: Vec<&str> = layout.iter().map(|(heading, _)| *heading).collect();
    let widths = widths(layout, rows);
    let mut lines = vec![columns(&headings, &widths)];
    lines.extend(rows.iter().map(|row| columns(row, &widths)));
    lines
}

/// Prints a table as the newer tools do: each column fits its heading, and ends with a tab.
pub(super) fn print<const N: usize>(
    headings: [&str; N],
    rows: &[[String; N]],
    output: &mut Output,
) {
    let widths = widths(&headings.map(|heading| (heading, Width::AtLeast(heading.len()))), rows);
    output.line(padded(&headings, &widths).join("\t") + "\t");
    for row in rows {
        output.line(padded(row, &widths).join("\t") + "\t");
    }
}

fn widths<R: AsRef<[String]>>(layout: &[(&str, Width)], rows: &[R]) -> Vec<usize> {
    let mut widths = Vec::new();
    for (column, (_, width)) in layout.iter().enumerate() {
        let lengths = rows.iter().map(|row| row.as_ref()[column].len());
        widths.push(match *width {
            Width::Fixed(width) => width,
            Width::AtLeast(width) => lengths.fold(width, usize::max),
        });
    }
    widths
}

fn padded<T: AsRef<str>>(cells: &[T], widths: &[usize]) -> Vec<String> {
    cells.iter().zip(widths).map(|(cell, &width)| format!("{:width$}", cell.as_ref())).collect()
}
