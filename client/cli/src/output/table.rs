//! Tables for users.

use std::io::{self, Write};

use comfy_table::{CellAlignment, Table};

/// Columns with headings. Numbers are right-aligned.
#[derive(Debug)]
pub struct Columns {
    table: Table,
}

impl Columns {
    /// Creates a table with these columns. The headings may be hidden.
    pub fn new<'a>(headings: impl IntoIterator<Item = &'a str>, are_shown: bool) -> Self {
        let mut table = Table::new();
        table.load_preset(comfy_table::presets::NOTHING);
        let headings: Vec<&str> = headings.into_iter().collect();
        match are_shown {
            true => table.set_header(headings),
            // An empty header row creates the columns now. Otherwise, they would not exist until the first row is added.
            false => table.set_header(vec![""; headings.len()]),
        };
        for column in table.column_iter_mut() {
            column.set_padding((0, 2));
        }
        Self { table }
    }

    /// Right-aligns these columns, counted from 0.
    pub fn right(mut self, columns: &[usize]) -> Self {
        for column in columns {
            if let Some(column) = self.table.column_mut(*column) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        self
    }

    /// Adds a row.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.table.add_row(cells);
    }

    /// Prints the table without trailing spaces, and without an empty header row.
    pub fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let lines = self.table.lines().enumerate();
        for (_, line) in lines.filter(|(at, line)| *at > 0 || !line.trim().is_empty()) {
            writeln!(out, "{}", line.trim_end())?;
        }
        Ok(())
    }
}
