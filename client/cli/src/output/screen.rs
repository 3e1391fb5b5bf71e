//! The screen: listings and pages as a terminal shows them.
//!
//! A table hides its least important columns and shortens long names until it fits, and a last line
//! says so. If that is not allowed or not enough, each row becomes a block of labelled lines.

use std::io::{self, Write};

use super::fit::{self, GAP, Rank};
use super::grid::{Grid, lines};
use super::listing::Listing;
use super::page::Page;
use super::paint::{Tone, paint};
use super::terminal_cell::{TerminalCell, label};
use super::width::{terminal_width, wrap};
use super::{OutputArgs, OutputFormat};
use crate::terminal::{is_chosen, is_output_colored, is_quiet};

/// The least width of the values beside labels, however narrow the terminal is.
const VALUE_MIN: usize = 20;

/// A terminal, and what the tables on it have left out so far.
#[derive(Debug)]
pub(super) struct Screen {
    width: usize,
    is_wide: bool,
    has_headings: bool,
    /// The labels of the hidden columns.
    hidden: Vec<String>,
    has_shortened: bool,
}

impl Screen {
    /// Returns the screen, unless the output is for a program.
    pub(super) fn of(output: OutputArgs) -> Option<Self> {
        let is_wide = match output.format {
            OutputFormat::Table => false,
            OutputFormat::Wide => true,
            _ => return None,
        };
        let has_headings = !output.no_headers;
        Some(Self {
            width: width()?,
            is_wide,
            has_headings,
            hidden: Vec::new(),
            has_shortened: false,
        })
    }

    /// Prints a listing.
    pub(super) fn print(mut self, out: &mut dyn Write, listing: &Listing) -> io::Result<()> {
        self.print_table(out, listing)?;
        if listing.is_empty() && self.has_headings {
            writeln!(out, "{}", paint(Tone::Dim, "(none)"))?;
        }
        self.print_omissions(out)
    }

    /// Prints pages, with blank lines between them and between their parts.
    pub(super) fn print_pages(mut self, out: &mut dyn Write, pages: &[Page]) -> io::Result<()> {
        for (at, page) in pages.iter().enumerate() {
            if at > 0 {
                writeln!(out)?;
            }
            let facts = page.facts(self.is_wide);
            self.print_block(
                out,
                facts.map(|(key, cell)| (label(key), TerminalCell::of(key, cell))),
            )?;
            for listing in page.listings() {
                writeln!(out)?;
                self.print_table(out, listing)?;
            }
        }
        self.print_omissions(out)
    }

    /// Prints the table alone, without a line about its omissions.
    pub(super) fn print_table(&mut self, out: &mut dyn Write, listing: &Listing) -> io::Result<()> {
        let mut grid = Grid::of(listing, self.is_wide);
        let requirements = grid.requirements(self.is_wide || listing.is_unabridged);
        let Some(widths) = fit::widths(&requirements, self.width) else {
            return self.print_blocks(out, &grid);
        };
        for (((column, _), requirement), width) in
            grid.columns.iter().zip(&requirements).zip(&widths)
        {
            let is_omitted = *width == 0 && requirement.rank != Rank::Blank && !listing.is_empty();
            if is_omitted && !self.hidden.contains(&column.label()) {
                self.hidden.push(column.label());
            }
        }
        self.has_shortened |= grid.shorten(&widths);
        if self.has_headings {
            grid.print_headings(out, &widths)?;
        }
        grid.print_rows(out, &widths)
    }

    /// Prints each row as a block, without its blank cells.
    fn print_blocks(&self, out: &mut dyn Write, grid: &Grid) -> io::Result<()> {
        for row in 0..grid.row_count {
            if row > 0 {
                writeln!(out)?;
            }
            let cells =
                grid.columns.iter().filter(|(_, column_cells)| !column_cells[row].is_blank());
            self.print_block(
                out,
                cells.map(|(column, column_cells)| (column.label(), column_cells[row].clone())),
            )?;
        }
        Ok(())
    }

    /// Prints values beside their labels. The first is the name of the item.
    fn print_block(
        &self,
        out: &mut dyn Write,
        facts: impl Iterator<Item = (String, TerminalCell)>,
    ) -> io::Result<()> {
        let mut facts = Vec::from_iter(facts);
        if let Some((_, name)) = facts.first_mut() {
            name.tone.get_or_insert(Tone::Bold);
        }
        let indent = facts.iter().map(|(label, _)| label.len() + GAP).max().unwrap_or(0);
        let available_width = self.width.saturating_sub(indent).max(VALUE_MIN);
        for (label, cell) in &facts {
            let value = lines(cell, available_width).join(&format!("\n{:indent$}", ""));
            writeln!(out, "{}{value}", paint(Tone::Dim, &format!("{label:indent$}")))?;
        }
        Ok(())
    }

    fn print_omissions(&self, out: &mut dyn Write) -> io::Result<()> {
        let omitted = match (self.hidden.join(", "), self.has_shortened) {
            (hidden, false) if hidden.is_empty() => return Ok(()),
            (hidden, true) if hidden.is_empty() => "the full names".to_owned(),
            (hidden, true) => format!("the full names, and: {hidden}"),
            (hidden, false) => format!("more: {hidden}"),
        };
        if is_quiet() {
            return Ok(());
        }
        let hint = wrap(&format!("-o wide shows {omitted}"), self.width, 2);
        hint.lines().try_for_each(|line| writeln!(out, "{}", paint(Tone::Dim, line)))
    }
}

/// Returns a line of a report, wrapped if it goes to a terminal. Further lines begin with `indent`
/// spaces.
pub fn fitted(line: &str, indent: usize) -> String {
    width().map_or_else(|| line.to_owned(), |width| wrap(line, width, indent))
}

/// Returns the width for output that a person reads. A pipe with `--color always` leads to a pager.
fn width() -> Option<usize> {
    let width = terminal_width().or_else(|| is_output_colored().then_some(usize::MAX));
    width.filter(|_| is_chosen())
}
