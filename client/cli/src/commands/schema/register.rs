//! `sapwood schema register`: registers a schema as the next version of a subject.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use schemas::RegistryError;

use super::endpoint::RegistryArgs;
use super::file::FileArgs;
use super::reasons::{compatibility_page, incompatible};
use super::subject::subject_path;
use crate::complete;
use crate::failure::Failure;
use crate::output::{OutputArgs, Page};

/// The arguments of `sapwood schema register`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema register orders-value order.avsc
  sapwood schema register orders-value order.proto --reference money.proto=money:1

A schema that the subject already has keeps its version. `sapwood schema check` is the dry run.")]
pub struct Register {
    /// Name of the subject, such as TOPIC-value
    #[arg(add = complete::subjects())]
    subject: String,
    /// File with the schema, or - for standard input
    file: PathBuf,
    #[command(flatten)]
    schema: FileArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    registry: RegistryArgs,
}

impl Register {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        let body = self.schema.body(&endpoint, &self.subject, &self.file).await?;
        let path = subject_path(&self.subject);
        let normalize = self.schema.normalize;
        let target = format!("{path}/versions?normalize={normalize}");
        let mut registered = match endpoint.call("POST", &target, Some(&body)).await {
            Ok(registered) => registered,
            Err(RegistryError::Refused { status: 409, body, .. }) => {
                self.output.print_page(out, &compatibility_page(&self.subject, false, &body))?;
                return Err(incompatible(&self.subject));
            }
            Err(error) => return Err(error.into()),
        };
        if registered.get("version").is_none() {
            // The schema is registered even if its version stays unknown.
            let lookup = format!("{path}?normalize={normalize}");
            registered = endpoint.call("POST", &lookup, Some(&body)).await.unwrap_or(registered);
        }
        let page = Page::new("subject", self.subject.as_str())
            .fact("version", registered["version"].clone())
            .fact("id", registered["id"].clone())
            .fact("format", body["schemaType"].clone());
        Ok(self.output.print_page(out, &page)?)
    }
}
