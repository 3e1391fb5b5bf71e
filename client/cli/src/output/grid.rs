//! Grids: the readings of a listing, laid out in columns of given widths.

use std::collections::BTreeSet;
use std::io::{self, Write};

use super::abbreviations::abbreviations;
use super::column::{Column, Kind};
use super::fit::{Need, Rank};
use super::listing::Listing;
use super::paint::{Tone, paint};
use super::reading::Reading;
use super::table::Line;
use super::width::{text_width, wrap};

/// Text up to this width is never squeezed. It covers states, IPv4 addresses and 64-bit numbers.
const RIGID_MAX: usize = 21;
/// The width to which longer names are shortened at most.
const NAME_MIN: usize = 16;

/// The columns of a listing, each with a reading for every row.
#[derive(Debug)]
pub(super) struct Grid {
    pub(super) columns: Vec<(Column, Vec<Reading>)>,
    pub(super) row_count: usize,
}

impl Grid {
    /// Reads a listing, with or without the columns of `--output wide`.
    pub(super) fn of(listing: &Listing, is_wide: bool) -> Self {
        let shown = listing.columns.iter().enumerate().filter(|(_, it)| is_wide || !it.is_wide);
        let columns = shown.map(|(at, column)| {
            let readings = listing.rows.iter().map(|row| Reading::of(column.key, &row[at]));
            let readings = Vec::from_iter(readings);
            let has_names = at == 0 && !readings.iter().all(Reading::is_blank);
            (if has_names { column.essential() } else { *column }, readings)
        });
        Self { columns: columns.collect(), row_count: listing.rows.len() }
    }

    /// Returns the room that each column needs. If `is_whole`, no value may be hidden or shortened.
    pub(super) fn needs(&self, is_whole: bool) -> Vec<Need> {
        self.columns.iter().map(|(column, readings)| need(column, readings, is_whole)).collect()
    }

    /// Shortens the names that are wider than their columns. Returns whether there were any.
    pub(super) fn shorten(&mut self, widths: &[usize]) -> bool {
        let mut has_shortened = false;
        for ((column, readings), width) in self.columns.iter_mut().zip(widths) {
            if column.kind != Kind::Text || *width == 0 {
                continue;
            }
            let names = BTreeSet::from_iter(readings.iter().map(|reading| reading.text.as_str()));
            let short = abbreviations(&names, *width);
            has_shortened |= !short.is_empty();
            let texts =
                Vec::from_iter(readings.iter().map(|reading| short.get(&*reading.text).cloned()));
            for (reading, text) in readings.iter_mut().zip(texts) {
                if let Some(text) = text {
                    reading.text = text;
                }
            }
        }
        has_shortened
    }

    /// Prints the headings of the columns that have a width.
    pub(super) fn print_headings(&self, out: &mut dyn Write, widths: &[usize]) -> io::Result<()> {
        let headings = self.columns.iter().map(|(it, _)| vec![paint(Tone::Bold, &it.heading())]);
        self.print_lines(out, widths, &Vec::from_iter(headings))
    }

    /// Prints the rows. A cell that is wider than its column continues on further lines.
    pub(super) fn print_rows(&self, out: &mut dyn Write, widths: &[usize]) -> io::Result<()> {
        for row in 0..self.row_count {
            let cells = self.columns.iter().zip(widths).map(|((_, readings), width)| {
                if *width == 0 { Vec::new() } else { lines(&readings[row], *width) }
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
pub(super) fn lines(reading: &Reading, width: usize) -> Vec<String> {
    if text_width(&reading.text) <= width {
        return vec![reading.paint(&reading.text)];
    }
    wrap(&reading.text, width, 0).lines().map(|line| reading.paint(line)).collect()
}

fn need(column: &Column, readings: &[Reading], is_whole: bool) -> Need {
    let heading = text_width(&column.heading());
    let full = readings.iter().map(|reading| text_width(&reading.text)).fold(heading, usize::max);
    let is_rigid = full <= RIGID_MAX || readings.iter().any(|reading| reading.is_number);
    let least = match column.kind {
        Kind::Prose if !is_rigid => RIGID_MAX.max(heading),
        Kind::Text if !is_rigid && !is_whole => NAME_MIN.max(heading),
        _ => full,
    };
    let rank = match column.rank {
        Rank::Essential => Rank::Essential,
        _ if !readings.is_empty() && readings.iter().all(Reading::is_blank) => Rank::Blank,
        _ if is_whole && !readings.is_empty() => Rank::Essential,
        _ if readings.iter().any(Reading::is_alarming) => Rank::Alarming,
        declared => declared,
    };
    Need { rank, least, full, wraps: column.kind == Kind::Prose }
}
