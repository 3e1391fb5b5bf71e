//! The report: the partitions that were read, and what is wrong with them.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cli::output::{Column, Listing, OutputArgs, OutputFormat, fitted, json, paint_state, yaml};
use protocol::ids::Offset;
use serde_json::{Value, json};

/// The columns for partitions, with the same names as in JSON.
const COLUMNS: &[Column] = &[
    Column::text("directory"),
    Column::number("segments"),
    Column::number("batches"),
    Column::number("records"),
    Column::number("bytes"),
    Column::number("gaps"),
    Column::number("first_offset"),
    Column::number("last_offset"),
    Column::number("problems"),
];

/// A problem in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) file: PathBuf,
    /// The position in the file.
    pub(super) position: Option<u64>,
    /// The offset that is affected.
    pub(super) offset: Option<Offset>,
    pub(super) what: String,
}

/// The results for one partition, covering the data that could be read.
#[derive(Debug, Default)]
pub(super) struct PartitionReport {
    pub(super) dir: PathBuf,
    pub(super) segments: u64,
    pub(super) batches: u64,
    pub(super) records: u64,
    pub(super) bytes: u64,
    /// The number of gaps between the offsets of batches.
    pub(super) gaps: u64,
    pub(super) first: Option<Offset>,
    pub(super) last: Option<Offset>,
    pub(super) problems: Vec<Problem>,
}

/// The whole report.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) partitions: Vec<PartitionReport>,
    /// The problems outside of partitions.
    pub(super) problems: Vec<Problem>,
}

impl Problem {
    /// Creates a problem that concerns a whole file.
    pub(super) fn of(file: &Path, what: impl Into<String>) -> Self {
        Self { file: file.to_owned(), position: None, offset: None, what: what.into() }
    }

    /// Sets the position in the file.
    pub(super) fn at(mut self, position: u64) -> Self {
        self.position = Some(position);
        self
    }

    /// Sets the affected offset.
    pub(super) fn offset(mut self, offset: Offset) -> Self {
        self.offset = Some(offset);
        self
    }

    fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let name = self.file.file_name().unwrap_or(self.file.as_os_str()).to_string_lossy();
        let position = self.position.map(|at| format!(", byte {at}")).unwrap_or_default();
        let offset = self.offset.map(|at| format!(", offset {at}")).unwrap_or_default();
        writeln!(out, "{}", fitted(&format!("  {name}{position}{offset}: {}", self.what), 4))
    }

    fn json(&self) -> Value {
        json!({
            "file": self.file.display().to_string(),
            "position": self.position,
            "offset": self.offset.map(Offset::get),
            "what": self.what,
        })
    }
}

impl PartitionReport {
    fn print(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        let state = match self.problems.len() {
            0 => paint_state("status", "ok"),
            count => paint_state("problems", &counted(count as u64, "problem")),
        };
        let gaps = match self.gaps {
            0 => String::new(),
            count => format!(", {}", counted(count, "gap")),
        };
        let offsets = match (self.first, self.last) {
            (Some(first), Some(last)) => format!("offsets {first}..{last}"),
            _ => "empty".into(),
        };
        let line = format!(
            "{}: {offsets}, {}, {}, {}, {} bytes{gaps}: {state}",
            self.dir.display(),
            counted(self.segments, "segment"),
            counted_as(self.batches, "batch", "batches"),
            counted(self.records, "record"),
            self.bytes,
        );
        writeln!(out, "{}", fitted(&line, 4))?;
        self.problems.iter().try_for_each(|problem| problem.print(out))
    }

    fn json(&self) -> Value {
        json!({
            "directory": self.dir.display().to_string(),
            "segments": self.segments,
            "batches": self.batches,
            "records": self.records,
            "bytes": self.bytes,
            "gaps": self.gaps,
            "first_offset": self.first.map(Offset::get),
            "last_offset": self.last.map(Offset::get),
            "problems": self.problems.iter().map(Problem::json).collect::<Vec<_>>(),
        })
    }
}

impl Report {
    /// Returns the number of problems.
    pub(super) fn problems(&self) -> usize {
        let inside = self.partitions.iter().map(|partition| partition.problems.len());
        self.problems.len() + inside.sum::<usize>()
    }

    /// Prints the report. Problems are sentences, so the text format uses lines instead of columns.
    pub(super) fn print(&self, out: &mut (dyn Write + Send), output: OutputArgs) -> io::Result<()> {
        match output.format {
            OutputFormat::Table | OutputFormat::Wide => self.print_text(out),
            OutputFormat::Json => json(out, &self.document()),
            OutputFormat::Yaml => yaml(out, &self.document()),
            OutputFormat::Csv | OutputFormat::Name => output.print(out, &self.listing()),
        }
    }

    /// Prints a line for each partition, and one for each problem.
    fn print_text(&self, out: &mut (dyn Write + Send)) -> io::Result<()> {
        self.partitions.iter().try_for_each(|partition| partition.print(out))?;
        self.problems.iter().try_for_each(|problem| {
            let dir = problem.file.parent().unwrap_or(Path::new(""));
            writeln!(out, "{}:", dir.display())?;
            problem.print(out)
        })
    }

    /// Returns the whole report in machine-readable form.
    fn document(&self) -> Value {
        json!({
            "ok": self.problems() == 0,
            "partitions": self.partitions.iter().map(PartitionReport::json).collect::<Vec<_>>(),
            "problems": self.problems.iter().map(Problem::json).collect::<Vec<_>>(),
        })
    }

    /// Returns a row for each partition, with the number of its problems.
    fn listing(&self) -> Listing {
        let mut listing = Listing::new(COLUMNS);
        for partition in &self.partitions {
            listing.row([
                partition.dir.display().to_string().into(),
                partition.segments.into(),
                partition.batches.into(),
                partition.records.into(),
                partition.bytes.into(),
                partition.gaps.into(),
                partition.first.into(),
                partition.last.into(),
                partition.problems.len().into(),
            ]);
        }
        listing
    }
}

fn counted(count: u64, thing: &str) -> String {
    counted_as(count, thing, &format!("{thing}s"))
}

fn counted_as(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}
