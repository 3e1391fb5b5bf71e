//! The rules for arrays.

use super::bounds;
use super::check::Check;
use super::content::{self, Content};
use super::part::Part;
use crate::json::node::Child;

impl<'a> Check<'_, 'a> {
    /// Compares two arrays.
    pub(super) fn arrays(&mut self) {
        let reader = self.reader;
        let writer = self.writer;
        match (reader.child("items"), writer.child("items")) {
            (Some(reader), Some(writer)) => _ = self.descend("items", reader, writer),
            (Some(_), None) => self.keyword_added("items", "SCHEMA_ADDED"),
            (None, _) => {}
        }
        self.tuples();
        self.content_models(&content::OF_ARRAYS);
        self.bounds(bounds::OF_ARRAYS);
        if reader.node.get("uniqueItems") == true && writer.node.get("uniqueItems") != true {
            self.keyword_added("uniqueItems", "UNIQUE_ITEMS_ADDED");
        }
    }

    fn tuples(&mut self) {
        let item = |tuple: Part<'a>, index| {
            tuple.node.all("prefixItems").get(index).map(|child: &Child| tuple.at(child.node))
        };
        for index in 0.. {
            let path = format!("items/{index}");
            match (item(self.reader, index), item(self.writer, index)) {
                (Some(reader), Some(writer)) => _ = self.descend(&path, reader, writer),
                (Some(reader), None) => self.reader_item(&path, reader),
                (None, Some(writer)) => self.writer_item(&path, writer),
                (None, None) => break,
            }
        }
    }

    /// Checks an item that only the reader lists.
    fn reader_item(&mut self, path: &str, item: Part<'a>) {
        let kind = match content::OF_ARRAYS.content(self.writer) {
            Content::Open if !item.node.is_empty() => "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
            Content::Partial(others) if !self.descend(path, item, others) => {
                "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
            }
            _ => return,
        };
        let description = "only the {reader} schema lists this item, and the {writer} one allows \
             other values there. Keep the length of the tuple";
        self.report(path, kind, description);
    }

    /// Checks an item that only the writer lists.
    fn writer_item(&mut self, path: &str, item: Part<'a>) {
        let kind = match content::OF_ARRAYS.content(self.reader) {
            Content::Closed if !item.node.is_false() => "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
            Content::Partial(others) if !self.descend(path, others, item) => {
                "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
            }
            _ => return,
        };
        let description = "only the {writer} schema lists this item, and the {reader} one refuses \
             it. List it in both";
        self.report(path, kind, description);
    }
}
