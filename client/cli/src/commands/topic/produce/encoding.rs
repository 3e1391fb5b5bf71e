//! Encoding JSON keys and values with schemas from the registry.

use std::sync::LazyLock;

use bytes::Bytes;
use clap::Args;
use client::cluster::Cluster;
use client::producer::Record;
use client::untrusted::command_line;
use regex::bytes::{Captures, Regex};
use schemas::{Format, Registry, Schema, frame};

use crate::commands::schema::endpoint::explain;
use crate::commands::schema::subject::SubjectArg;
use crate::complete;
use crate::failure::Failure;
use crate::terminal::print_note;

/// The number of significant digits that a double always keeps.
const EXACT_DIGITS: usize = 15;
/// A number that fits neither an integer nor a decimal.
const ONLY_A_FLOAT: &[u8] = b"1e-40";
/// Matches the strings and the numbers of valid JSON.
static TOKENS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#""(?:[^"\\]|\\.)*"|-?[0-9][0-9.eE+-]*"#).expect("the pattern is valid")
});

/// The arguments that select schemas.
#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    /// Encode each value, given as JSON, with this schema [default subject: TOPIC-value]
    #[arg(long, value_name = "SUBJECT[:VERSION]", add = complete::subjects())]
    schema: Option<Option<SubjectArg>>,
    /// Encode each key, given as JSON, with this schema [default subject: TOPIC-key]
    #[arg(long, value_name = "SUBJECT[:VERSION]", add = complete::subjects())]
    key_schema: Option<Option<SubjectArg>>,
    /// Protobuf message of the values [default: the first one in the schema]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
}

/// The encoders of keys and values. Without one, the bytes stay as they are.
#[derive(Debug)]
pub(super) struct Encoders {
    key: Option<Encoder>,
    value: Option<Encoder>,
}

#[derive(Debug)]
struct Encoder {
    /// "key" or "value".
    part: &'static str,
    /// The subject and the version, as `SUBJECT:VERSION`.
    name: String,
    id: i32,
    schema: Schema,
    message: Option<String>,
}

impl SchemaArgs {
    /// Fetches the selected schemas.
    pub(super) async fn encoders(
        &self,
        cluster: &Cluster,
        topic: &str,
    ) -> Result<Encoders, Failure> {
        let fetch = async |part: &'static str, argument: Option<Option<SubjectArg>>, message| {
            let Some(subject) = argument else { return Ok(None) };
            let default = || SubjectArg { name: format!("{topic}-{part}"), version: None };
            let registry = Registry::of_cluster(cluster.clone());
            let subject = subject.unwrap_or_else(default);
            if subject.name.starts_with(":.")
                && !subject.name.ends_with(&format!(":{topic}-{part}"))
            {
                print_note(format!(
                    "warning: a record does not name its context, so readers may take another schema with the same id; \
                     they find the context only through a subject named {topic}-{part}"
                ));
            }
            Box::pin(Encoder::fetch(&registry, part, &subject, message)).await.map(Some)
        };
        Ok(Encoders {
            key: fetch("key", self.key_schema.clone(), None).await?,
            value: fetch("value", self.schema.clone(), self.message.clone()).await?,
        })
    }
}

impl Encoders {
    /// Encodes the record in a line of the input. A missing key or value stays missing.
    pub(super) fn encode(&self, mut record: Record, line: u64) -> Result<Record, Failure> {
        for (encoder, text) in [(&self.key, &mut record.key), (&self.value, &mut record.value)] {
            if let (Some(encoder), Some(text)) = (encoder, text) {
                *text = encoder.encode(text, line)?;
            }
        }
        Ok(record)
    }
}

impl Encoder {
    async fn fetch(
        registry: &Registry,
        part: &'static str,
        subject: &SubjectArg,
        message: Option<String>,
    ) -> Result<Self, Failure> {
        let version = match registry.version(&subject.name, subject.number()).await {
            Ok(version) => version,
            Err(error) => return Err(explain(registry, &subject.name, error).await),
        };
        let name = format!("{}:{}", subject.name, version.version);
        if message.is_some() && version.format != Format::Protobuf {
            return Err(Failure::usage("--message needs a Protobuf schema")
                .because(format!("{name} is {}", version.format)));
        }
        let schema = Schema::parse(&registry.source(&version).await?)
            .map_err(|error| Failure::other(&format!("parse the schema {name}"), &error))?;
        Ok(Self { part, name, id: version.id, schema, message })
    }

    fn encode(&self, text: &[u8], line: u64) -> Result<Bytes, Failure> {
        let Self { part, name, .. } = self;
        let value = serde_json::from_slice(text).map_err(|error| {
            Failure::failed(format!("the {part} in line {line} is not JSON"))
                .because(error.to_string().replace(" at line 1 column ", " at column "))
                .advise("write each record on one line, and strings in double quotes")
        })?;
        let payload = self.schema.encode(&value, self.message.as_deref()).map_err(|reason| {
            let command = command_line("sapwood schema get", name, "");
            Failure::failed(format!("the {part} in line {line} does not fit the schema {name}"))
                .because(reason)
                .advise(format!("`{command}` shows the schema"))
        })?;
        // Parsing has rounded any long numbers, so JSON stays as it was written.
        if self.schema.format() == Format::Json {
            return Ok(frame(self.id, text.trim_ascii()).into());
        }
        if !self.allows_rounding(text) {
            return Err(Failure::failed(format!("a number in line {line} would be rounded"))
                .because(format!("it has more than {EXACT_DIGITS} digits, and its field is exact"))
                .advise("write it as a string, in double quotes"));
        }
        Ok(frame(self.id, &payload).into())
    }

    /// Returns whether each number that parsing may have rounded belongs to a floating-point field.
    fn allows_rounding(&self, text: &[u8]) -> bool {
        let probe = TOKENS.replace_all(text, |token: &Captures<'_>| {
            if may_be_rounded(&token[0]) { ONLY_A_FLOAT.to_vec() } else { token[0].to_vec() }
        });
        let fits = |value| self.schema.encode(&value, self.message.as_deref()).is_ok();
        *probe == *text || serde_json::from_slice(&probe).is_ok_and(fits)
    }
}

fn may_be_rounded(token: &[u8]) -> bool {
    let token = String::from_utf8_lossy(token);
    let is_exact =
        token.starts_with('"') || token.parse::<i64>().is_ok() || token.parse::<u64>().is_ok();
    let mantissa = token.split(['e', 'E']).next().unwrap_or_default();
    !is_exact && mantissa.replace(['-', '.'], "").trim_matches('0').len() > EXACT_DIGITS
}
