//! The output of commands: tables for users; JSON, YAML and CSV for programs; names for pipes.
//!
//! A command fills a [`Listing`] (rows with fixed columns) or [`Page`]s (facts about one item, with
//! listings), regardless of the output format. A fact is a key-value pair. The keys of columns and
//! facts are the field names in JSON, YAML and CSV, and must not change. In a pipe, headings are
//! the same words in capitals, and tables must not change either. On a terminal, `screen` fits them
//! to the width, and adds units and colours.

mod abbreviations;
mod cell;
mod column;
mod escaping;
mod fit;
mod grid;
mod listing;
mod page;
mod paint;
mod screen;
mod states;
mod table;
mod terminal_cell;
mod units;
mod width;

use std::io::{self, Write};

use clap::{Args, ValueEnum};
use serde::Serialize;
use serde_json::Value;

pub use cell::Cell;
pub use client::wording::{counted, shortened, size};
pub use column::Column;
pub(crate) use escaping::Escaping;
pub use listing::Listing;
pub use page::Page;
pub(crate) use paint::AZURE;
pub use paint::{Tone, paint};
use screen::Screen;
pub use screen::fitted;
pub use states::paint_state;
pub use table::Columns;
pub use width::{terminal_height, terminal_width, text_width, wrap};

/// An output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Columns with headings
    #[default]
    Table,
    /// Table with additional columns
    Wide,
    /// JSON document with stable field names
    Json,
    /// YAML document with stable field names
    Yaml,
    /// Comma-separated values with a header row
    Csv,
    /// Only names, one per line
    Name,
}

/// The output arguments of a command.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct OutputArgs {
    /// Output format
    #[arg(short = 'o', long = "output", visible_alias = "format", value_enum, default_value_t)]
    pub format: OutputFormat,
    /// Omit the header row
    #[arg(long)]
    pub no_headers: bool,
}

impl OutputArgs {
    /// Prints a listing.
    pub fn print(self, out: &mut (dyn Write + Send), listing: &Listing) -> io::Result<()> {
        if let Some(screen) = Screen::of(self) {
            return screen.print(out, listing);
        }
        match self.format {
            OutputFormat::Table => listing.print_table(out, false, !self.no_headers),
            OutputFormat::Wide => listing.print_table(out, true, !self.no_headers),
            OutputFormat::Csv => listing.print_csv(out, !self.no_headers),
            OutputFormat::Name => listing.print_names(out),
            OutputFormat::Json => json(out, &listing.as_json()),
            OutputFormat::Yaml => yaml(out, &listing.as_json()),
        }
    }

    /// Prints pages as a list, even if there is only one.
    pub fn print_pages(self, out: &mut (dyn Write + Send), pages: &[Page]) -> io::Result<()> {
        if let Some(screen) = Screen::of(self) {
            return screen.print_pages(out, pages);
        }
        let as_json = || Value::Array(pages.iter().map(Page::as_json).collect());
        match self.format {
            OutputFormat::Table => page::print_all(out, pages, false, !self.no_headers),
            OutputFormat::Wide => page::print_all(out, pages, true, !self.no_headers),
            OutputFormat::Csv => page::print_csv(out, pages, !self.no_headers),
            OutputFormat::Name => pages.iter().try_for_each(|page| page.print_name(out)),
            OutputFormat::Json => json(out, &as_json()),
            OutputFormat::Yaml => yaml(out, &as_json()),
        }
    }

    /// Prints the page of a singleton, such as the cluster. JSON and YAML show an object instead of
    /// a list.
    pub fn print_page(self, out: &mut (dyn Write + Send), page: &Page) -> io::Result<()> {
        match self.format {
            OutputFormat::Json => json(out, &page.as_json()),
            OutputFormat::Yaml => yaml(out, &page.as_json()),
            _ => self.print_pages(out, std::slice::from_ref(page)),
        }
    }

    /// Returns whether a person reads the output as a table on a terminal.
    pub fn is_on_screen(self) -> bool {
        Screen::of(self).is_some()
    }

    /// Returns whether only names are printed, so that no other data is needed.
    pub fn is_names(self) -> bool {
        self.format == OutputFormat::Name
    }
}

/// Prints a table for a command that has no `--output`, and therefore does not suggest `-o wide`.
pub(crate) fn table(out: &mut (dyn Write + Send), listing: &Listing) -> io::Result<()> {
    match Screen::of(OutputArgs::default()) {
        Some(mut screen) => screen.print_table(out, listing),
        None => listing.print_table(out, false, true),
    }
}

/// Prints a JSON document.
pub fn json(out: &mut (dyn Write + Send), value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, value)?;
    writeln!(out)
}

/// Prints a YAML document.
pub fn yaml(out: &mut (dyn Write + Send), value: &impl Serialize) -> io::Result<()> {
    out.write_all(crate::yaml::write(&serde_json::to_value(value)?).as_bytes())
}

/// Prints CSV in one write, because [`Escaping`] cannot check a character that is split between
/// writes.
fn write_csv(out: &mut (dyn Write + Send), csv: csv::Writer<Vec<u8>>) -> io::Result<()> {
    out.write_all(&csv.into_inner().map_err(csv::IntoInnerError::into_error)?)?;
    out.flush()
}

/// Returns a key without its `_ms` suffix, for use as a heading. Durations show their unit in the
/// cell instead.
fn plain(key: &'static str) -> &'static str {
    key.strip_suffix("_ms").unwrap_or(key)
}
