//! Records as JSON, with kcat's field names. Bytes that are not UTF-8 are printed in Base64, and an extra field says so.

use std::io::{self, Write};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde_json::{Value, json};

use client::consumer::Record;

/// Prints a record on one line.
pub(super) fn print(record: &Record, out: &mut (dyn Write + Send)) -> io::Result<()> {
    serde_json::to_writer(&mut *out, &document(record, |text| text.into()))?;
    writeln!(out)
}

/// Prints a record on several lines. Keys and values that are valid JSON are expanded.
pub(super) fn print_pretty(record: &Record, out: &mut (dyn Write + Send)) -> io::Result<()> {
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
