//! Writes and reads records as JSON, with kcat's field names. Bytes that are not UTF-8 are printed
//! in Base64, and an extra field says so.

use std::io::{self, Write};
use std::iter::{from_fn, once};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use protocol::batch::Header;
use protocol::ids::TimestampMs;
use serde_json::{Value, json};

use crate::consumer::Record;
use crate::producer;
use crate::untrusted::printable_json;

/// The number of a field's bytes in one chunk. It is a multiple of three, so that Base64 pads only
/// the last chunk.
const CHUNK_BYTES: usize = 3 << 12;

/// Prints a record on one line, from which [`parse`] restores every byte. If `decoded` has JSON in
/// place of the key or the value, that goes into the extra field `key_decoded` or `value_decoded`.
pub fn print(
    record: &Record,
    decoded: Option<&Record>,
    out: &mut (dyn Write + Send),
) -> io::Result<()> {
    let mut line = document(record, |text| text.into()).to_string();
    if let Some(decoded) = decoded {
        let closing_brace = line.pop();
        let fields = [("key", &record.key, &decoded.key), ("value", &record.value, &decoded.value)];
        for (name, bytes, json) in fields {
            // The text is inserted as it is, because parsing would round long numbers.
            if json != bytes
                && let Some(json) = json
            {
                line += &format!(",\"{name}_decoded\":{}", String::from_utf8_lossy(json));
            }
        }
        line.extend(closing_brace);
    }
    writeln!(out, "{}", printable_json(line))
}

/// Prints a record on several lines. Keys and values that are valid JSON are expanded.
pub fn print_pretty(record: &Record, out: &mut (dyn Write + Send)) -> io::Result<()> {
    let expanded = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| text.into());
    writeln!(out, "{}", printable_json(format!("{:#}", document(record, expanded))))
}

/// Returns the line that [`print`] writes, in chunks of at most 72 KiB. The whole line can be six
/// times as large as the record.
pub fn chunks(record: Record) -> impl Iterator<Item = String> + Send {
    let mut start = position(&record).to_string();
    start.pop();
    let headers = record.headers.into_iter().enumerate().flat_map(|(index, header)| {
        let before = if index == 0 { "{" } else { ",{" };
        field_chunks(before, "key", Some(header.key))
            .chain(field_chunks(",", "value", header.value))
            .chain(once("}".to_owned()))
    });
    once(start)
        .chain(field_chunks(",", "key", record.key))
        .chain(field_chunks(",", "value", record.value))
        .chain(once(",\"headers\":[".to_owned()))
        .chain(headers)
        .chain(once("]}\n".to_owned()))
}

fn field_chunks(
    before: &'static str,
    name: &'static str,
    bytes: Option<Bytes>,
) -> impl Iterator<Item = String> + Send {
    let is_text = bytes.as_deref().is_none_or(|bytes| str::from_utf8(bytes).is_ok());
    let (open, close) = match bytes {
        None => ("null", String::new()),
        Some(_) if is_text => ("\"", "\"".to_owned()),
        Some(_) => ("\"", format!("\",\"{name}_encoding\":\"base64\"")),
    };
    let mut rest = bytes.unwrap_or_default();
    let content = from_fn(move || (!rest.is_empty()).then(|| take_chunk(&mut rest, is_text)));
    once(format!("{before}\"{name}\":{open}")).chain(content).chain(once(close))
}

/// Takes the next bytes of a field, and returns them as a part of a JSON string.
fn take_chunk(rest: &mut Bytes, is_text: bool) -> String {
    let most = rest.len().min(CHUNK_BYTES);
    if !is_text {
        return BASE64_STANDARD.encode(rest.split_to(most));
    }
    let whole = str::from_utf8(&rest[..most]).map_or_else(|error| error.valid_up_to(), str::len);
    let quoted = Value::from(String::from_utf8_lossy(&rest.split_to(whole))).to_string();
    let quoted = printable_json(quoted);
    quoted[1..quoted.len() - 1].to_owned()
}

fn position(record: &Record) -> Value {
    json!({
        "topic": record.partition.topic.as_str(),
        "partition": record.partition.partition.get(),
        "offset": record.offset.get(),
        "timestamp": record.timestamp.get(),
    })
}

fn document(record: &Record, shown: fn(&str) -> Value) -> Value {
    let mut document = position(record);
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

/// Reads a line that [`print`] has written. `template` supplies the topic, the partition, further
/// headers, and a missing key. The error says what is wrong with the line.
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
        .filter(|value| !value.is_null())
        .map(|value| value.as_i64().ok_or("\"timestamp\" must be an integer"));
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

#[cfg(test)]
mod tests {
    use protocol::batch::TimestampType;
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};

    use super::*;

    #[test]
    fn the_chunks_of_a_record_are_small_and_form_its_line() {
        let text = Bytes::from("\u{1}\"ä€".repeat(20_000));
        for value in [None, Some(Bytes::new()), Some(text), Some(vec![0xff; 100_000].into())] {
            let topic = TopicName::new("t").expect("a valid name");
            let record = Record {
                partition: TopicPartition { topic, partition: PartitionIndex(0) },
                offset: Offset(1),
                leader_epoch: LeaderEpoch::NONE,
                timestamp: TimestampMs(2),
                timestamp_type: TimestampType::CreateTime,
                key: value.clone(),
                headers: vec![Header { key: "h".into(), value: value.clone() }; 2],
                value,
            };
            let mut line = Vec::new();
            print(&record, None, &mut line).expect("a vector grows");
            let all = Vec::from_iter(chunks(record));
            assert!(all.iter().all(|chunk| chunk.len() <= 72 << 10));
            assert_eq!(all.concat().into_bytes(), line);
        }
    }
}
