//! A schema in a file, with its format and its references.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use clap::Args;
use schemas::{Format, Source};
use serde_json::{Value, json};

use super::endpoint::Endpoint;
use super::stored::{Reference, StoredSchema};
use super::subject::{SubjectArg, VersionArg, referenced};
use crate::failure::Failure;
use crate::parse::key_value;

/// The values of `type` that only Avro has.
const AVRO_TYPES: &[&str] =
    &["record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"];

/// The arguments that describe the file.
#[derive(Debug, Args)]
pub(super) struct FileArgs {
    /// Format of the schema: avro, json or protobuf [default: guessed from the file]
    #[arg(long = "type", value_name = "TYPE", value_parser = format, requires = "file")]
    schema_type: Option<Format>,
    /// A schema that this one refers to, by its type name, URL or file name; may be given more than
    /// once
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference, requires = "file")]
    references: Vec<(String, SubjectArg)>,
    /// Normalize the schema, so that the order of its properties does not matter
    #[arg(long, requires = "file")]
    pub(super) normalize: bool,
}

impl FileArgs {
    /// Reads the file, and returns the body of a request about it.
    pub(super) async fn body(
        &self,
        endpoint: &Endpoint,
        subject: &str,
        path: &Path,
    ) -> Result<Value, Failure> {
        let read_failure = |error| Failure::other(&format!("read {}", path.display()), &error);
        let text = read(path).map_err(read_failure)?;
        let format = self.schema_type.unwrap_or_else(|| guess(path, &text));
        let mut references = Vec::new();
        for (name, to) in &self.references {
            let version = match to.number() {
                Some(number) => number,
                None => latest(endpoint, &referenced(subject, &to.name)).await?,
            };
            references.push(Reference { name: name.clone(), subject: to.name.clone(), version });
        }
        let mut body = json!({ "schemaType": format.name(), "schema": text });
        if !references.is_empty() {
            body["references"] = json!(references);
        }
        Ok(body)
    }
}

async fn latest(endpoint: &Endpoint, subject: &str) -> Result<i32, Failure> {
    match StoredSchema::read(endpoint, subject, VersionArg::Latest).await {
        Ok(stored) => Ok(stored.version),
        Err(error) => Err(endpoint.explain(subject, error).await),
    }
}

/// Reads a file, or standard input for `-`.
fn read(path: &Path) -> io::Result<String> {
    let input: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let text = io::read_to_string(input.take(Source::BYTES_MAX as u64 + 1))?;
    if text.len() > Source::BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {} bytes", Source::BYTES_MAX)));
    }
    Ok(text)
}

/// Guesses the format of a schema. Avro files are often named `.json`, so that name only decides
/// ambiguous cases.
fn guess(path: &Path, text: &str) -> Format {
    let extension = path.extension().and_then(|extension| extension.to_str());
    match (extension, serde_json::from_str::<Value>(text)) {
        (Some("avsc"), _) | (_, Ok(Value::String(_) | Value::Array(_))) => Format::Avro,
        (Some("proto"), _) => Format::Protobuf,
        (_, Ok(schema)) if schema.get("$schema").is_some() => Format::Json,
        (_, Ok(schema)) => match schema["type"].as_str() {
            Some(name) if AVRO_TYPES.contains(&name) => Format::Avro,
            Some("string" | "boolean" | "null" | "array") if extension != Some("json") => {
                Format::Avro
            }
            _ => Format::Json,
        },
        // The registry then reports the mistake in the JSON.
        (_, Err(_)) if text.trim_start().starts_with(['{', '[', '"']) => Format::Avro,
        (_, Err(_)) => Format::Protobuf,
    }
}

fn format(text: &str) -> Result<Format, String> {
    Format::named(text).ok_or_else(|| "expected avro, json or protobuf".into())
}

fn reference(text: &str) -> Result<(String, SubjectArg), String> {
    let (name, subject) = key_value(text)?;
    Ok((name, subject.parse()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_follows_from_the_name_and_the_text() {
        for (name, text, format) in [
            ("a.avsc", "{}", Format::Avro),
            ("a.json", r#"{"type":"record"}"#, Format::Avro),
            ("-", r#"["null","int"]"#, Format::Avro),
            ("-", r#"{"type":"string"}"#, Format::Avro),
            ("a.json", r#"{"type":"string"}"#, Format::Json),
            ("-", r#"{"$schema":"x","type":"string"}"#, Format::Json),
            ("-", r#"{"type":"object"}"#, Format::Json),
            ("-", r#"{"oneOf":[]}"#, Format::Json),
            ("-", "message A {}", Format::Protobuf),
        ] {
            assert_eq!(guess(Path::new(name), text), format, "{name} {text}");
        }
    }
}
