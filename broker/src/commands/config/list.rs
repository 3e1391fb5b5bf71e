//! `sapwood server config list`: lists the configuration keys.

use std::io::Write;

use cli::Failure;
use cli::output::{Cell, Column, Listing, OutputArgs};
use config::catalogue::{KeyInfo, keys};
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
        let wanted = |info: &KeyInfo| {
            self.pattern.as_ref().is_none_or(|regex| regex.is_match(info.definition.key))
        };
        let mut listing = Listing::new(COLUMNS);
        for info in keys().filter(wanted) {
            listing.row([
                info.definition.key.into(),
                owner(info.owner).into(),
                info.definition.kind.name().into(),
                Cell::setting(info.definition.key, info.definition.default),
                info.changed().into(),
                class(info.definition.class).into(),
                info.unit().into(),
                range(&info).into(),
                info.definition.doc.trim().into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}
