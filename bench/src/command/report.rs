//! `sapwood bench report`: turns a result into a page.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use cli::Failure;

use super::outputs::write;
use crate::report::{Page, html, markdown, svg};
use crate::result::StoredResult;

/// The arguments of `sapwood bench report`.
#[derive(Debug, Args)]
pub(super) struct Report {
    /// The result, written by `--json` or by OpenMessaging's benchmark
    #[arg(value_name = "RESULT")]
    result: PathBuf,
    /// File to write: .html, .md, or .svg (one file per chart)
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
}

impl Report {
    pub(super) fn run(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let result = StoredResult::read(&self.result).map_err(|what| {
            Failure::usage(what).advise("`sapwood bench produce --json FILE` writes one")
        })?;
        let page = Page::of(&result);
        match self.output.extension().and_then(|extension| extension.to_str()) {
            Some("html" | "htm") => save(out, &self.output, &html(&page)),
            Some("md") => save(out, &self.output, &markdown(&page)),
            Some("svg") => self.write_charts(out, &page),
            _ => Err(Failure::usage(format!(
                "{}: unknown report format; use .html, .md or .svg",
                self.output.display()
            ))),
        }
    }

    /// Writes each chart to its own file: `run.svg` becomes `run-1.svg`, `run-2.svg` and so on.
    fn write_charts(&self, out: &mut (dyn Write + Send), page: &Page) -> Result<(), Failure> {
        let stem = self.output.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        for (number, chart) in (1..).zip(page.sides().flat_map(|side| &side.charts)) {
            let path = self.output.with_file_name(format!("{stem}-{number}.svg"));
            save(out, &path, &svg(chart, true))?;
        }
        Ok(())
    }
}

fn save(out: &mut (dyn Write + Send), path: &Path, text: &str) -> Result<(), Failure> {
    write(path, text)?;
    Ok(writeln!(out, "wrote {}", path.display())?)
}
