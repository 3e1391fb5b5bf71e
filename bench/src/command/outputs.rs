//! The outputs of a run: the files to write, and how often to report.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cli::terminal::shows_progress;
use cli::{DurationArg, Failure};
use serde_json::Value;

use super::args::ADVANCED;
use crate::engine::Observer;
use crate::report::{Page, html};
use crate::result::StoredResult;
use crate::screen::{Files, Lines, Observers, Panel};

/// The outputs of a run.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Output")]
pub(super) struct Outputs {
    /// Write the result as JSON, with the field names of OpenMessaging's benchmark
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write the result as an HTML page with charts
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write a CSV file with a row for each interval
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
    /// Write the histograms of each interval, in the log format of HdrHistogram
    #[arg(long, value_name = "FILE", help_heading = ADVANCED)]
    hdr: Option<PathBuf>,
    /// Time between two reports [default: 5s, or 1s with --html]
    #[arg(long, value_name = "TIME", help_heading = ADVANCED)]
    reporting_interval: Option<DurationArg>,
}

impl Outputs {
    /// Returns the time between two reports.
    pub(super) fn interval(&self) -> Duration {
        // A chart needs more points than a log needs lines.
        let usual = Duration::from_secs(if self.html.is_some() { 1 } else { 5 });
        self.reporting_interval.map_or(usual, |given| given.0).max(Duration::from_millis(100))
    }

    /// Returns everything that shows or records the progress.
    pub(super) fn observer(&self) -> Result<Observers, Failure> {
        let files = Files::create(self.hdr.as_deref(), self.csv.as_deref())?;
        // The panel is drawn on standard error, and progress lines would garble it, so only one of
        // the two is shown.
        let is_terminal = shows_progress() && std::io::stdout().is_terminal();
        let shown: Box<dyn Observer> =
            if is_terminal { Box::new(Panel::new()) } else { Box::new(Lines) };
        Ok(Observers(vec![Box::new(files), shown]))
    }

    /// Writes the files that need the whole result.
    pub(super) fn write(&self, result: &Value) -> Result<(), Failure> {
        write_result(result, self.json.as_deref(), self.html.as_deref())
    }
}

/// Writes a result as JSON and as a page, to the files that are given.
pub(super) fn write_result(
    result: &Value,
    json: Option<&Path>,
    page: Option<&Path>,
) -> Result<(), Failure> {
    if let Some(path) = json {
        write(path, &format!("{result:#}\n"))?;
    }
    if let Some(path) = page {
        write(path, &html(&Page::of(&StoredResult::new(result.clone()))))?;
    }
    Ok(())
}

/// Writes a file.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let operation = format!("write {}", path.display());
    std::fs::write(path, text).map_err(|error| Failure::other(&operation, &error))
}
