//! `sapwood server config list`: lists the configuration keys.

use std::io::Write;

use cli::Failure;
use cli::output::{Cell, Column, Listing, OutputArgs};
use config::catalogue::{Page, pages};
use regex::Regex;

use super::labels::{class, owner, range};

/// The arguments of `sapwood server config list`.
#[derive(Debug, clap::Args)]
pub struct List {
    /// Only keys that match this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    #[command(flatten)]
    output: OutputArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("key"),
    Column::text("of"),
    Column::text("type").minor(),
    Column::prose("default").essential(),
    Column::text("changed").minor(),
    Column::text("class"),
    Column::text("unit").wide(),
    Column::prose("range").wide(),
    Column::prose("meaning").wide(),
];

impl List {
    pub(super) fn print(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let wanted = |page: &Page| {
            self.pattern.as_ref().is_none_or(|regex| regex.is_match(page.definition.key))
        };
        let mut listing = Listing::new(COLUMNS);
        for page in pages().filter(wanted) {
            listing.row([
                page.definition.key.into(),
                owner(page.owner).into(),
                page.definition.kind.name().into(),
                Cell::setting(page.definition.key, page.definition.default),
                page.changed().into(),
                class(page.definition.class).into(),
                page.unit().into(),
                range(&page).into(),
                page.definition.doc.trim().into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}
