//! The table printer: pads cells to the widths of their columns, on a terminal and in a pipe.

use std::io::{self, Write};

use super::fit::GAP;
use super::width::text_width;

/// A table whose columns are as wide as their widest cells.
#[derive(Debug)]
pub struct Columns {
    /// The rows, beginning with the headings if they are shown.
    rows: Vec<Vec<String>>,
    widths: Vec<usize>,
    right_aligned: Vec<usize>,
}

impl Columns {
    /// Creates a table with these columns. The headings may be hidden.
    pub fn new<'a>(headings: impl IntoIterator<Item = &'a str>, are_shown: bool) -> Self {
        let headings: Vec<String> = headings.into_iter().map(str::to_owned).collect();
        let widths = vec![1; headings.len()];
        let mut table = Self { rows: Vec::new(), widths, right_aligned: Vec::new() };
        if are_shown {
            table.row(headings);
        }
        table
    }

    /// Right-aligns these columns, counted from 0.
    pub fn right(self, columns: &[usize]) -> Self {
        Self { right_aligned: columns.to_vec(), ..self }
    }

    /// Adds a row, with a cell for each column.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        let cells: Vec<String> = cells.into_iter().collect();
        for (width, cell) in self.widths.iter_mut().zip(&cells) {
            *width = text_width(cell).max(*width);
        }
        self.rows.push(cells);
    }

    /// Prints the table.
    pub fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        for row in &self.rows {
            let mut line = Line::default();
            for (column, (cell, width)) in row.iter().zip(&self.widths).enumerate() {
                line.push(cell, *width, self.right_aligned.contains(&column));
            }
            line.print(out)?;
        }
        Ok(())
    }
}

/// One line of a table.
#[derive(Debug, Default)]
pub(super) struct Line(String);

impl Line {
    /// Adds a cell, which may be painted.
    pub(super) fn push(&mut self, cell: &str, width: usize, is_right_aligned: bool) {
        let padding = width.saturating_sub(text_width(cell));
        let before = if is_right_aligned { padding } else { 0 };
        self.0 += &" ".repeat(before);
        self.0 += cell;
        self.0 += &" ".repeat(padding - before + GAP);
    }

    /// Prints the line without trailing spaces.
    pub(super) fn print(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.0.trim_end())
    }
}
