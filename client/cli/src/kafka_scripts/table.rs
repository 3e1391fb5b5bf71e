//! The tables of Kafka's newer tools. Columns are as wide as their widest cell, and each is followed by a tab.

use super::Output;

/// Prints a table.
pub(super) fn print<const N: usize>(
    headings: [&str; N],
    rows: &[[String; N]],
    output: &mut Output,
) {
    let widest = |column: usize| {
        let cells = rows.iter().map(|row| row[column].len());
        cells.chain([headings[column].len()]).max().unwrap_or(0)
    };
    let widths: [usize; N] = std::array::from_fn(widest);
    let line = |row: &[String; N]| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}\t"));
        cells.collect::<String>()
    };
    output.line(line(&headings.map(str::to_owned)));
    rows.iter().for_each(|row| output.line(line(row)));
}
