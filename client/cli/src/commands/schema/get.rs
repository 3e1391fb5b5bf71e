//! `sapwood schema get`: prints a schema.

use std::io::Write;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::endpoint::{Endpoint, RegistryArgs};
use super::stored::StoredSchema;
use super::subject::SubjectArg;
use crate::complete;
use crate::failure::Failure;
use crate::output;

/// The arguments of `sapwood schema get`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema get orders-value > order.avsc  Save the latest version
  sapwood schema get orders-value:2 -o json     Version 2, with its id and references
  sapwood schema get --id 7                     The schema that a record names")]
pub struct Get {
    /// The subject, and a version other than the latest
    #[arg(value_name = "SUBJECT[:VERSION]", required_unless_present = "id", add = complete::subjects())]
    subject: Option<SubjectArg>,
    /// Print the schema with this id instead
    #[arg(long, value_name = "ID", conflicts_with = "subject")]
    id: Option<i32>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
    #[command(flatten)]
    registry: RegistryArgs,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Output {
    /// Only the text of the schema
    #[default]
    Text,
    /// JSON document with stable field names
    Json,
    /// YAML document with stable field names
    Yaml,
}

impl Get {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let stored = self.read(&self.registry.endpoint()?).await?;
        match self.output {
            Output::Text => out.write_all(stored.readable().as_bytes())?,
            Output::Json => output::json(out, &self.document(&stored))?,
            Output::Yaml => output::yaml(out, &self.document(&stored))?,
        }
        Ok(())
    }

    async fn read(&self, endpoint: &Endpoint) -> Result<StoredSchema, Failure> {
        let Some(subject) = &self.subject else {
            let id = self.id.expect("the parser requires a subject or an id");
            return Ok(StoredSchema { id, ..endpoint.get(&format!("/schemas/ids/{id}")).await? });
        };
        match StoredSchema::read(endpoint, &subject.name, subject.version.unwrap_or_default()).await
        {
            Ok(stored) => Ok(stored),
            Err(error) => Err(endpoint.explain(&subject.name, error).await),
        }
    }

    fn document(&self, stored: &StoredSchema) -> Value {
        json!({
            "subject": self.subject.as_ref().map(|subject| &subject.name),
            "version": self.subject.is_some().then_some(stored.version),
            "id": stored.id,
            "format": stored.format(),
            "references": stored.references(),
            "metadata": stored.metadata,
            "rule_set": stored.rule_set,
            "schema": stored.schema,
        })
    }
}
