//! A list: rows with their order, their filter and the selection.

use super::{Format, Item, Kind, Row, Value};

/// A list on a page.
#[derive(Debug)]
pub(crate) struct List {
    pub(crate) kind: Kind,
    /// The rows that match the filter, in order.
    pub(crate) rows: Vec<Row>,
    /// The number of rows without the filter.
    pub(crate) total: usize,
    /// Words that a row must contain, or must not contain if they begin with `!`.
    pub(crate) filter: String,
    /// The column by which the rows are sorted.
    pub(crate) sort: usize,
    pub(crate) is_descending: bool,
    /// The index of the selected row.
    pub(crate) cursor: usize,
    /// The item that the cursor follows. Until the user moves it, the cursor stays at the top.
    followed: Option<Item>,
    /// The index of the first row on the screen.
    pub(crate) offset: usize,
    /// The number of rows that fit on the screen.
    pub(super) height: usize,
}

impl List {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            kind,
            rows: Vec::new(),
            total: 0,
            filter: String::new(),
            sort: kind.order()[0],
            is_descending: true,
            cursor: 0,
            followed: None,
            offset: 0,
            height: 0,
        }
    }

    /// Replaces the rows. If the selected item is gone, the cursor stays where it was.
    pub(super) fn fill(&mut self, mut rows: Vec<Row>) {
        self.total = rows.len();
        let filter = self.filter.to_lowercase();
        rows.retain(|row| filter.split_whitespace().all(|word| matches(row, word)));
        let [_, tie] = self.kind.order();
        rows.sort_by(|one, other| match self.sort {
            // The order of items puts `logs-2` before `logs-10`.
            0 if self.is_descending => other.item.cmp(&one.item),
            0 => one.item.cmp(&other.item),
            sort => (one.values[sort].compare(&other.values[sort], self.is_descending))
                .then_with(|| one.values[tie].compare(&other.values[tie], true)),
        });
        let found = rows.iter().position(|row| Some(&row.item) == self.followed.as_ref());
        self.cursor = found.unwrap_or(self.cursor).min(rows.len().saturating_sub(1));
        self.rows = rows;
    }

    /// Scrolls so that the selected row is among the `height` rows on the screen.
    pub(crate) fn fit(&mut self, height: usize) {
        self.height = height;
        let lowest = (self.cursor + 1).saturating_sub(height);
        let highest = self.cursor.min(self.rows.len().saturating_sub(height));
        self.offset = self.offset.max(lowest).min(highest);
    }

    /// Returns the rows on the screen.
    pub(crate) fn visible(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().skip(self.offset).take(self.height)
    }

    /// Moves the cursor by this many rows, and returns the item that it now follows.
    pub(super) fn select(&mut self, rows: isize) -> Option<&Item> {
        self.cursor =
            self.cursor.saturating_add_signed(rows).min(self.rows.len().saturating_sub(1));
        self.followed = self.rows.get(self.cursor).map(|row| row.item.clone());
        self.followed.as_ref()
    }

    /// Sorts by the column this many places to the right, from the next call of [`List::fill`].
    pub(super) fn sort_by_neighbor(&mut self, steps: isize) {
        let columns = self.kind.columns();
        self.sort = (self.sort + columns.len()).saturating_add_signed(steps) % columns.len();
        self.is_descending = columns[self.sort].format != Format::Text;
    }
}

fn matches(row: &Row, word: &str) -> bool {
    let has = |word: &str| {
        row.values.iter().filter_map(Value::words).any(|text| text.to_lowercase().contains(word))
    };
    match word.strip_prefix('!') {
        Some(word) => word.is_empty() || !has(word),
        None => has(word),
    }
}
