//! `sapwood schema list`: lists subjects and their versions.

use std::io::Write;

use clap::Args;
use futures::{StreamExt, stream};
use regex::Regex;
use schemas::RegistryError;

use super::endpoint::{Endpoint, READS_AT_ONCE, RegistryArgs, none_if_not_found};
use super::stored::StoredSchema;
use super::subject::VersionArg;
use crate::failure::{Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs};

/// The arguments of `sapwood schema list`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema list                     The latest version of each subject
  sapwood schema list ^orders --versions  All versions of some subjects")]
pub struct List {
    /// Only subjects whose name matches this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    /// List every version, not only the latest
    #[arg(long)]
    versions: bool,
    /// Include soft-deleted subjects and versions
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    registry: RegistryArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("subject"),
    Column::number("version"),
    Column::number("id"),
    Column::text("format"),
    Column::text("deleted"),
    Column::prose("references").wide(),
];
const NAMES: &[Column] = &[Column::text("subject")];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        let mut subjects = endpoint.subjects(None, self.deleted).await?;
        subjects.retain(|subject| {
            self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(subject))
        });
        if self.output.is_names() {
            let mut listing = Listing::new(NAMES);
            for subject in subjects {
                listing.row([subject.into()]);
            }
            return Ok(self.output.print(out, &listing)?);
        }
        let reads = stream::iter(&subjects).map(|subject| self.rows(&endpoint, subject));
        let results: Vec<_> = reads.buffered(READS_AT_ONCE).collect().await;
        let mut listing = Listing::new(COLUMNS);
        let mut outcome = Outcome::default();
        for (subject, rows) in subjects.iter().zip(results) {
            let read_failure =
                |error| Failure::from(error).context(format!("cannot read \"{subject}\""));
            // A subject may have been deleted in the meantime.
            let rows = outcome.record(none_if_not_found(rows).map_err(read_failure)).flatten();
            for row in rows.into_iter().flatten() {
                listing.row(row);
            }
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }

    async fn rows(
        &self,
        endpoint: &Endpoint,
        subject: &str,
    ) -> Result<Vec<[Cell; 6]>, RegistryError> {
        let all = endpoint.versions(subject, self.deleted).await?;
        let live = if self.deleted {
            none_if_not_found(endpoint.versions(subject, false).await)?.unwrap_or_default()
        } else {
            all.clone()
        };
        let hidden = if self.versions { 0 } else { all.len().saturating_sub(1) };
        let mut rows = Vec::new();
        for number in all.into_iter().skip(hidden) {
            let stored = StoredSchema::read(endpoint, subject, VersionArg::Number(number)).await?;
            rows.push([
                subject.into(),
                number.into(),
                stored.id.into(),
                stored.format().into(),
                (!live.contains(&number)).into(),
                Vec::from_iter(stored.references().iter().map(ToString::to_string)).into(),
            ]);
        }
        Ok(rows)
    }
}
