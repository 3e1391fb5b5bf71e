//! Writes and reads records as JSON, with kcat's field names. Bytes that are not UTF-8 are printed in Base64, and an extra field says so.

use std::io::{self, Write};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use protocol::batch::Header;
use protocol::ids::TimestampMs;
use serde_json::{Value, json};

use crate::consumer::Record;
use crate::producer;

/// Prints a record on one line.
pub fn print(record: &Record, out: &mut (dyn Write + Send)) -> io::Result<()> {
    serde_json::to_writer(&mut *out, &document(record, |text| text.into()))?;
    writeln!(out)
}

/// Prints a record on several lines. Keys and values that are valid JSON are expanded.
pub fn print_pretty(record: &Record, out: &mut (dyn Write + Send)) -> io::Result<()> {
    let opened = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| text.into());
    serde_json::to_writer_pretty(&mut *out, &document(record, opened))?;
    writeln!(out)
}

fn document(record: &Record, shown: fn(&str) -> Value) -> Value {
    let mut document = json!({
        "topic": record.partition.topic.as_str(),
        "partition": record.partition.partition.get(),
        "offset": record.offset.get(),
        "timestamp": record.timestamp.get(),
    });
    add(&mut document, [record.key.as_ref(), record.value.as_ref()], shown);
    let headers = record.headers.iter().map(|header| {
        let mut object = json!({});
        add(&mut object, [Some(&header.key), header.value.as_ref()], |text| text.into());
        object
    });
    document["headers"] = headers.collect();
    document
}

/// Adds the fields `key` and `value` to an object.
fn add(object: &mut Value, fields: [Option<&Bytes>; 2], shown: fn(&str) -> Value) {
    for (name, bytes) in ["key", "value"].into_iter().zip(fields) {
        match bytes.map(|bytes| str::from_utf8(bytes).map_err(|_| bytes)).transpose() {
            Ok(text) => object[name] = text.map_or(Value::Null, shown),
            Err(bytes) => {
                object[name] = BASE64_STANDARD.encode(bytes).into();
                object[format!("{name}_encoding")] = "base64".into();
            }
        }
    }
}

/// Reads a line that [`print`] has written. `template` supplies the topic, the partition, further headers, and a missing key.
/// The error says what is wrong with the line.
pub fn parse(line: &[u8], template: &producer::Record) -> Result<producer::Record, String> {
    let document: Value = serde_json::from_slice(line).map_err(|error| error.to_string())?;
    if document.get("value").is_none() {
        return Err("it must be an object with the field \"value\"".into());
    }
    let header = |object: &Value| {
        Ok(Header {
            key: field(object, "key")?.ok_or("a header has no key")?,
            value: field(object, "value")?,
        })
    };
    let headers: Vec<Header> = match &document["headers"] {
        Value::Null => Vec::new(),
        Value::Array(headers) => headers.iter().map(header).collect::<Result<_, String>>()?,
        _ => return Err("\"headers\" must be an array".into()),
    };
    let timestamp = Some(&document["timestamp"])
        .filter(|it| !it.is_null())
        .map(|it| it.as_i64().ok_or("\"timestamp\" must be an integer"));
    Ok(producer::Record {
        timestamp: timestamp.transpose()?.map(TimestampMs),
        key: field(&document, "key")?.or_else(|| template.key.clone()),
        value: field(&document, "value")?,
        headers: [headers, template.headers.clone()].concat(),
        ..template.clone()
    })
}

fn field(object: &Value, name: &str) -> Result<Option<Bytes>, String> {
    match (&object[name], object[format!("{name}_encoding")].as_str()) {
        (Value::Null, _) => Ok(None),
        (Value::String(text), None) => Ok(Some(text.clone().into())),
        (Value::String(text), Some("base64")) => BASE64_STANDARD
            .decode(text)
            .map(|bytes| Some(bytes.into()))
            .map_err(|error| format!("\"{name}\": {error}")),
        (Value::String(_), Some(other)) => Err(format!("unknown encoding {other:?}")),
        _ => Err(format!("\"{name}\" must be a string or null")),
    }
}
