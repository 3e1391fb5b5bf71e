//! Grids: the terminal cells of a listing, laid out in columns of given widths.

use std::collections::BTreeSet;
use std::io::{self, Write};

use super::abbreviations::abbreviations;
use super::column::{Column, Kind};
use super::fit::{Rank, WidthRequirement};
use super::listing::Listing;
use super::paint::{Tone, paint};
use super::table::Line;
use super::terminal_cell::TerminalCell;
use super::width::{text_width, wrap};

/// Text up to this width is never shortened or wrapped. It covers states, IPv4 addresses and 64-bit
/// numbers.
const FIXED_WIDTH_MAX: usize = 21;
/// The width to which longer names are shortened at most.
const NAME_MIN: usize = 16;

/// The columns of a listing, each with a cell for every row.
#[derive(Debug)]
pub(super) struct Grid {
    pub(super) columns: Vec<(Column, Vec<TerminalCell>)>,
    pub(super) row_count: usize,
}

impl Grid {
    /// Formats a listing, with or without the columns of `--output wide`.
    pub(super) fn of(listing: &Listing, is_wide: bool) -> Self {
        let shown =
            listing.columns.iter().enumerate().filter(|(_, column)| is_wide || !column.is_wide);
        let columns = shown.map(|(at, column)| {
            let column_cells =
                listing.rows.iter().map(|row| TerminalCell::of(column.key, &row[at]));
            let column_cells = Vec::from_iter(column_cells);
            let has_names = at == 0 && !column_cells.iter().all(TerminalCell::is_blank);
            (if has_names { column.essential() } else { *column }, column_cells)
        });
        Self { columns: columns.collect(), row_count: listing.rows.len() }
    }

    /// Returns the width that each column needs. If `is_unabridged`, no value may be hidden or
    /// shortened.
    pub(super) fn requirements(&self, is_unabridged: bool) -> Vec<WidthRequirement> {
        self.columns
            .iter()
            .map(|(column, column_cells)| requirement(column, column_cells, is_unabridged))
            .collect()
    }

    /// Shortens the names that are wider than their columns. Returns whether there were any.
    pub(super) fn shorten(&mut self, widths: &[usize]) -> bool {
        let mut has_shortened = false;
        for ((column, column_cells), width) in self.columns.iter_mut().zip(widths) {
            if column.kind != Kind::Text || *width == 0 {
                continue;
            }
            let names = BTreeSet::from_iter(column_cells.iter().map(|cell| cell.text.as_str()));
            let short = abbreviations(&names, *width);
            has_shortened |= !short.is_empty();
            let texts =
                Vec::from_iter(column_cells.iter().map(|cell| short.get(&*cell.text).cloned()));
            for (cell, text) in column_cells.iter_mut().zip(texts) {
                if let Some(text) = text {
                    cell.text = text;
                }
            }
        }
        has_shortened
    }

    /// Prints the headings of the columns that have a width.
    pub(super) fn print_headings(&self, out: &mut dyn Write, widths: &[usize]) -> io::Result<()> {
        let headings =
            self.columns.iter().map(|(column, _)| vec![paint(Tone::Bold, &column.heading())]);
        self.print_lines(out, widths, &Vec::from_iter(headings))
    }

    /// Prints the rows. A cell that is wider than its column continues on further lines.
    pub(super) fn print_rows(&self, out: &mut dyn Write, widths: &[usize]) -> io::Result<()> {
        for row in 0..self.row_count {
            let cells = self.columns.iter().zip(widths).map(|((_, column_cells), width)| {
                if *width == 0 { Vec::new() } else { lines(&column_cells[row], *width) }
            });
            self.print_lines(out, widths, &Vec::from_iter(cells))?;
        }
        Ok(())
    }

    fn print_lines(
        &self,
        out: &mut dyn Write,
        widths: &[usize],
        cells: &[Vec<String>],
    ) -> io::Result<()> {
        for number in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            let mut line = Line::default();
            for (((column, _), width), cell) in self.columns.iter().zip(widths).zip(cells) {
                if *width > 0 {
                    let text = cell.get(number).map_or("", String::as_str);
                    line.push(text, *width, column.kind == Kind::Number);
                }
            }
            line.print(out)?;
        }
        Ok(())
    }
}

/// Returns the painted lines of a cell.
pub(super) fn lines(cell: &TerminalCell, width: usize) -> Vec<String> {
    if text_width(&cell.text) <= width {
        return vec![cell.paint(&cell.text)];
    }
    wrap(&cell.text, width, 0).lines().map(|line| cell.paint(line)).collect()
}

fn requirement(
    column: &Column,
    column_cells: &[TerminalCell],
    is_unabridged: bool,
) -> WidthRequirement {
    let heading = text_width(&column.heading());
    let full = column_cells.iter().map(|cell| text_width(&cell.text)).fold(heading, usize::max);
    let is_fixed = full <= FIXED_WIDTH_MAX || column_cells.iter().any(|cell| cell.is_number);
    let least = match column.kind {
        Kind::Prose if !is_fixed => FIXED_WIDTH_MAX.max(heading),
        Kind::Text if !is_fixed && !is_unabridged => NAME_MIN.max(heading),
        _ => full,
    };
    let rank = match column.rank {
        Rank::Essential => Rank::Essential,
        _ if !column_cells.is_empty() && column_cells.iter().all(TerminalCell::is_blank) => {
            Rank::Blank
        }
        _ if is_unabridged && !column_cells.is_empty() => Rank::Essential,
        _ if column_cells.iter().any(TerminalCell::shows_problem) => Rank::Problem,
        declared => declared,
    };
    WidthRequirement { rank, least, full, wraps: column.kind == Kind::Prose }
}
