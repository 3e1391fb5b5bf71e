//! Columns: the fields of a listing, and how much each matters on a narrow terminal.

use super::fit::Rank;
use super::plain;
use super::terminal_cell::label;

/// A column, with the name of its field. The key is in lower case, with `_` between words.
///
/// If a terminal is too narrow, it hides the minor columns first, then the ordinary ones from the
/// right. It keeps the first column, the essential ones, and those that show a problem.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    pub(super) key: &'static str,
    pub(super) kind: Kind,
    pub(super) rank: Rank,
    pub(super) is_wide: bool,
    title: Option<&'static str>,
}

/// The content of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Number,
    Prose,
}

impl Column {
    /// Creates a column of names or words. A terminal may shorten long names.
    pub const fn text(key: &'static str) -> Self {
        Self { key, kind: Kind::Text, rank: Rank::Ordinary, is_wide: false, title: None }
    }

    /// Creates a number column, which is right-aligned and never shortened.
    pub const fn number(key: &'static str) -> Self {
        Self { kind: Kind::Number, ..Self::text(key) }
    }

    /// Creates a column of sentences or lists, which a terminal wraps.
    pub const fn prose(key: &'static str) -> Self {
        Self { kind: Kind::Prose, ..Self::text(key) }
    }

    /// Hides the column in tables, except with `--output wide`.
    pub const fn wide(self) -> Self {
        Self { is_wide: true, ..self }
    }

    /// Keeps the column on every terminal.
    pub const fn essential(self) -> Self {
        Self { rank: Rank::Essential, ..self }
    }

    /// Shows the column on a terminal only if there is spare width.
    pub const fn minor(self) -> Self {
        Self { rank: Rank::Minor, ..self }
    }

    /// Gives the column a name for terminals, in lower case, instead of the words of its key.
    pub const fn titled(self, title: &'static str) -> Self {
        Self { title: Some(title), ..self }
    }

    /// Returns the heading in a pipe, which scripts may rely on.
    pub(super) fn piped_heading(&self) -> String {
        plain(self.key).to_ascii_uppercase().replace('_', "-")
    }

    /// Returns the name on a terminal, in lower case.
    pub(super) fn label(&self) -> String {
        self.title.map_or_else(|| label(self.key), str::to_owned)
    }

    /// Returns the heading on a terminal.
    pub(super) fn heading(&self) -> String {
        self.label().to_ascii_uppercase().replace("/S", "/s")
    }
}
