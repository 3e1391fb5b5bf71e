//! The printer: prints each item immediately, as text, JSON or YAML, because a segment may be too
//! large to buffer.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cli::output::yaml;
use serde_json::{Value, json};

/// The format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// Human-readable text, with the name of each file before its items.
    Text {
        /// True if the names are printed.
        headings: bool,
    },
    /// A line of JSON for each item.
    Json,
    /// A single YAML list of all items.
    Yaml,
}

/// Prints the items of one file after another.
pub(super) struct Printer<'a> {
    out: &'a mut (dyn Write + Send),
    style: Style,
    file: PathBuf,
    damaged_here: bool,
    damaged: usize,
}

impl<'a> Printer<'a> {
    pub(super) fn new(out: &'a mut (dyn Write + Send), style: Style) -> Self {
        Self { out, style, file: PathBuf::new(), damaged_here: false, damaged: 0 }
    }

    /// Returns the number of damaged files.
    pub(super) fn damaged(&self) -> usize {
        self.damaged
    }

    /// Begins the output for a file.
    pub(super) fn begin(&mut self, file: &Path) -> io::Result<()> {
        let first = self.file.as_os_str().is_empty();
        self.file = file.to_owned();
        self.damaged_here = false;
        if self.style != (Style::Text { headings: true }) {
            return Ok(());
        }
        let gap = if first { "" } else { "\n" };
        writeln!(self.out, "{gap}{}", file.display())
    }

    /// Prints an item: as indented `text`, or as a JSON or YAML object with the file name, the
    /// `kind` and the `fields`.
    pub(super) fn item(
        &mut self,
        kind: &str,
        text: impl FnOnce() -> String,
        fields: impl FnOnce() -> Value,
    ) -> io::Result<()> {
        if let Style::Text { .. } = self.style {
            return writeln!(self.out, "  {}", text());
        }
        let mut line = json!({"file": self.file.display().to_string(), "kind": kind});
        if let (Some(line), Value::Object(fields)) = (line.as_object_mut(), fields()) {
            line.extend(fields);
        }
        if self.style == Style::Yaml {
            return yaml(self.out, &[line]);
        }
        serde_json::to_writer(&mut *self.out, &line)?;
        writeln!(self.out)
    }

    /// Prints a problem in the file, with its position.
    pub(super) fn damage(&mut self, position: Option<u64>, what: &str) -> io::Result<()> {
        if !self.damaged_here {
            self.damaged_here = true;
            self.damaged += 1;
        }
        let at = position.map(|position| format!(" at byte {position}")).unwrap_or_default();
        let text = || format!("DAMAGED{at}: {what}");
        self.item("damage", text, || json!({"position": position, "what": what}))
    }
}
