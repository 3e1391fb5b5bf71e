//! Indented text.

use crate::model::Source;

/// A text that indents each new line.
#[derive(Debug, Default)]
pub(super) struct Text {
    text: String,
    level: usize,
}

impl Text {
    /// Appends to the current line. A text stops growing when it is too large to be registered.
    pub(super) fn push(&mut self, part: &str) {
        if self.text.len() > Source::BYTES_MAX {
            return;
        }
        if self.text.ends_with('\n') {
            self.text.extend(std::iter::repeat_n("  ", self.level));
        }
        self.text.push_str(part);
    }

    /// Appends to the current line, and ends it.
    pub(super) fn line(&mut self, part: &str) {
        self.push(&format!("{part}\n"));
    }

    /// Ends the line with an opening bracket, and indents the next ones.
    pub(super) fn open(&mut self, head: &str) {
        self.line(head);
        self.level += 1;
    }

    /// Appends a closing bracket.
    pub(super) fn close(&mut self, bracket: &str) {
        self.level -= 1;
        self.push(bracket);
    }

    /// Ends a definition. An empty one takes a single line.
    pub(super) fn end_definition(&mut self) {
        if self.text.ends_with("{\n") && self.text.len() <= Source::BYTES_MAX {
            self.text.pop();
        }
        self.close("}\n");
    }

    /// Begins a section of a file or of a definition, if it has any items.
    pub(super) fn section(&mut self, items: usize) {
        if items == 0 || self.text.ends_with("{\n") {
            return;
        }
        // Confluent indents the empty line like the definition around it.
        let level = self.level;
        self.level = level.saturating_sub(1);
        self.line("");
        self.level = level;
    }

    /// Returns the text.
    pub(super) fn finish(self) -> String {
        self.text
    }
}
