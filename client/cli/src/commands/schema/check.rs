//! `sapwood schema check`: checks a schema against a subject, or the registry itself.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Deserialize;

use super::endpoint::{Endpoint, RegistryArgs, none_if_not_found};
use super::file::FileArgs;
use super::reasons::{compatibility_page, incompatible};
use super::subject::{SubjectArg, subject_path};
use crate::complete;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, Page, counted};
use crate::terminal::print_note;

/// Sapwood's addition to the REST API.
const PATH: &str = "/sapwood/check";
/// The effect of `--accept-losses`.
const ACCEPTING: &str = "discard the unreadable records of _schemas, and skip 100,000 ids";

/// The arguments of `sapwood schema check`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema check orders-value order.avsc  Test a schema, without registering it
  sapwood schema check                          Look for damage in the registry

Exit codes: 0 no problems, 1 the schema is incompatible or invalid, 10 the registry has problems.")]
pub struct Check {
    /// The subject; with a version, compare only with that one
    #[arg(value_name = "SUBJECT[:VERSION]", requires = "file", add = complete::subjects())]
    subject: Option<SubjectArg>,
    /// File with the schema, or - for standard input
    file: Option<PathBuf>,
    #[command(flatten)]
    schema: FileArgs,
    /// Give up the registry's unreadable records, so that it accepts changes again
    #[arg(long, conflicts_with = "subject")]
    accept_losses: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    registry: RegistryArgs,
}

/// The state of a registry.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    problems: Vec<Problem>,
    subjects: u64,
    schemas: u64,
    bytes: i64,
    read_only: bool,
}

#[derive(Debug, Deserialize)]
struct Problem {
    kind: String,
    message: String,
}

const PROBLEMS: &[Column] = &[Column::text("kind"), Column::prose("message").essential()];

impl Check {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        match (&self.subject, &self.file) {
            (Some(subject), Some(file)) => self.check_schema(&endpoint, subject, file, out).await,
            _ => self.check_registry(&endpoint, out).await,
        }
    }

    async fn check_schema(
        &self,
        endpoint: &Endpoint,
        subject: &SubjectArg,
        file: &Path,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let body = self.schema.body(endpoint, &subject.name, file).await?;
        let version = subject.version.map(|version| format!("/{version}")).unwrap_or_default();
        let target = format!(
            "/compatibility{}/versions{version}?verbose=true&normalize={}",
            subject_path(&subject.name),
            self.schema.normalize
        );
        let response = endpoint.call("POST", &target, Some(&body)).await?;
        let is_compatible = response["is_compatible"] == true;
        self.output
            .print_page(out, &compatibility_page(&subject.name, is_compatible, &response))?;
        if is_compatible { Ok(()) } else { Err(incompatible(&subject.name)) }
    }

    async fn check_registry(
        &self,
        endpoint: &Endpoint,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let mut report = Report::read(endpoint).await?;
        if self.accept_losses && !report.read_only {
            print_note("the registry has no losses to accept");
        } else if self.accept_losses && self.confirm.dry_run {
            self.registry.require_administrator("accept the losses").await?;
            print_note(format!("would {ACCEPTING}"));
        } else if self.accept_losses {
            self.confirm.ask_about(&endpoint.name, &format!("{ACCEPTING}?"))?;
            endpoint.call("POST", PATH, None).await?;
            report = Report::read(endpoint).await?;
        }
        self.output.print_page(out, &report.page())?;
        report.outcome()
    }
}

impl Report {
    async fn read(endpoint: &Endpoint) -> Result<Self, Failure> {
        none_if_not_found(endpoint.get(PATH).await)?.ok_or_else(|| {
            Failure::failed(format!("the {} cannot check itself", endpoint.name))
                .because("only Sapwood's registry can")
                .advise("`sapwood schema check SUBJECT FILE` works with any registry")
        })
    }

    fn page(&self) -> Page {
        let mut problems = Listing::new(PROBLEMS);
        for problem in &self.problems {
            problems.row([problem.kind.as_str().into(), problem.message.as_str().into()]);
        }
        Page::new("subjects", self.subjects)
            .fact("schemas", self.schemas)
            .fact("size_bytes", Cell::bytes(Some(self.bytes)))
            .fact("read_only", self.read_only)
            .part("problems", problems)
    }

    fn outcome(&self) -> Result<(), Failure> {
        if self.problems.is_empty() {
            return Ok(());
        }
        let count = counted(self.problems.len(), "problem");
        let failure = Failure::unhealthy(format!("the registry has {count}"));
        Err(if self.read_only {
            failure.advise("--accept-losses lets it accept changes again")
        } else {
            failure
        })
    }
}
