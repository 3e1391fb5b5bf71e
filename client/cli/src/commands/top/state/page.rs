//! A page: one item with its related lists. The first page is that of the cluster.

use super::facts::Facts;
use super::rows::rows;
use super::{Item, List, Row};

/// A page.
#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) subject: Item,
    /// The subject's own row, unless it is the cluster or no longer exists.
    pub(crate) summary: Option<Row>,
    pub(crate) lists: Vec<List>,
    /// The index of the list on the screen.
    pub(crate) tab: usize,
}

impl Page {
    pub(super) fn new(subject: Item) -> Self {
        let lists = subject.related().iter().copied().map(List::new).collect();
        Self { subject, summary: None, lists, tab: 0 }
    }

    pub(crate) fn list(&self) -> &List {
        &self.lists[self.tab]
    }

    pub(crate) fn list_mut(&mut self) -> &mut List {
        &mut self.lists[self.tab]
    }

    /// Shows the list with this index, if there is one.
    pub(super) fn show(&mut self, tab: usize) {
        if tab < self.lists.len() {
            self.list_mut().rows = Vec::new();
            self.tab = tab;
        }
    }

    /// Computes the summary, and the rows of the list on the screen.
    pub(super) fn fill(&mut self, facts: &Facts, shows_internal: bool) {
        self.summary = self.subject.kind().and_then(|kind| rows(facts, kind, &self.subject).pop());
        let mut rows = rows(facts, self.list().kind, &self.subject);
        if self.subject == Item::Cluster && !shows_internal {
            rows.retain(|row| !row.is_internal);
        }
        self.list_mut().fill(rows);
    }
}
