//! Prints the batches of a segment and their records.

use std::io;
use std::path::Path;

use protocol::batch::{BatchHeader, Record, RecordBatch, TimestampType};
use serde_json::{Value, json};
use storage::segment::ScanItem;

use super::printer::Printer;
use crate::commands::log::decode::Decoder;
use crate::commands::log::files::segment_file;
use crate::commands::log::time::{local, timestamp_type};

/// The parts of a segment that are printed.
pub(super) struct Options {
    pub(super) records: bool,
    /// The decoder for keys and values, if they are printed.
    pub(super) data: Option<Decoder>,
    /// True if each record's metadata (everything except its key and value) is printed.
    pub(super) metadata: bool,
    pub(super) bytes_max: u64,
}

pub(super) fn dump(path: &Path, options: &Options, printer: &mut Printer<'_>) -> io::Result<()> {
    let mut file = segment_file(path, options.bytes_max)?;
    while let Some(segment_item) = file.next()? {
        match segment_item {
            ScanItem::Batch { position, batch } => print(position, &batch, options, printer)?,
            ScanItem::Zeros { length } => printer.item(
                "free",
                || format!("{length} bytes preallocated"),
                || json!({"position": file.end() - length, "length": length}),
            )?,
            // The last batch is incomplete because of the byte limit, not because of a torn write.
            ScanItem::Damage { .. } if options.bytes_max == file.end() => {}
            ScanItem::Damage { position, left, problem } => {
                let what = format!("{problem}; {left} bytes cannot be read");
                printer.damage(Some(position), &what)?;
            }
        }
    }
    Ok(())
}

fn print(
    position: u64,
    batch: &RecordBatch,
    options: &Options,
    printer: &mut Printer<'_>,
) -> io::Result<()> {
    let header = batch.header();
    let crc = batch.verify_crc();
    let intact = crc.is_ok();
    printer.item("batch", || text(position, header), || fields(position, header, intact))?;
    if let Err(error) = crc {
        printer.damage(Some(position), &error.to_string())?;
    }
    if !options.records {
        return Ok(());
    }
    let records = match batch.records() {
        Ok(records) => records,
        Err(error) => return printer.damage(Some(position), &error.to_string()),
    };
    for record in records {
        match record {
            Ok(record) => print_record(header, &record, options, printer)?,
            Err(error) => return printer.damage(Some(position), &error.to_string()),
        }
    }
    Ok(())
}

fn text(position: u64, header: &BatchHeader) -> String {
    let mut text = format!(
        "batch {}..{}  {} records  epoch {}  {}  {} bytes at {position}",
        header.base_offset,
        header.last_offset(),
        header.record_count,
        header.partition_leader_epoch,
        local(header.max_timestamp),
        header.size_in_bytes(),
    );
    let compression = header.compression();
    if compression.bits() != 0 {
        text.push_str(&format!("  {}", compression.name()));
    }
    if header.has_producer_id() {
        let id = header.producer_id;
        let epoch = header.producer_epoch;
        text.push_str(&format!("  producer {id} epoch {epoch} seq {}", header.base_sequence));
    }
    for (word, holds) in [
        ("transactional", header.is_transactional()),
        ("control", header.is_control()),
        ("append time", header.timestamp_type() == TimestampType::LogAppendTime),
    ] {
        if holds {
            text.push_str("  ");
            text.push_str(word);
        }
    }
    text
}

fn fields(position: u64, header: &BatchHeader, intact: bool) -> Value {
    json!({
        "position": position,
        "size": header.size_in_bytes(),
        "base_offset": header.base_offset.get(),
        "last_offset": header.last_offset().get(),
        "count": header.record_count,
        "leader_epoch": header.partition_leader_epoch.get(),
        "timestamp_type": timestamp_type(header),
        "base_timestamp": header.base_timestamp.get(),
        "max_timestamp": header.max_timestamp.get(),
        "compression": header.compression().name(),
        "producer_id": header.producer_id.get(),
        "producer_epoch": header.producer_epoch.get(),
        "base_sequence": header.base_sequence.get(),
        "is_transactional": header.is_transactional(),
        "is_control": header.is_control(),
        "crc": header.crc,
        "is_valid": intact,
    })
}

fn print_record(
    header: &BatchHeader,
    record: &Record,
    options: &Options,
    printer: &mut Printer<'_>,
) -> io::Result<()> {
    // The content of a marker is internal, and the line for its batch already describes it.
    let data = options.data.filter(|_| !header.is_control()).map(|decoder| decoder.json(record));
    if data.is_none() && !options.metadata {
        return Ok(());
    }
    let text = || record_text(record, options, data.as_ref());
    printer.item("record", text, || record_fields(record, options, data.as_ref()))
}

fn record_text(record: &Record, options: &Options, data: Option<&(Value, Value)>) -> String {
    let mut parts = Vec::new();
    if options.metadata {
        parts.push(format!("  {}", record.offset));
        parts.push(local(record.timestamp));
    }
    match data {
        Some((key, value)) => parts.push(format!("key {key}  value {value}")),
        None => {
            let length = |bytes: Option<&bytes::Bytes>| {
                bytes.map_or_else(|| "none".into(), |bytes| format!("{} bytes", bytes.len()))
            };
            parts.push(format!("key {}", length(record.key.as_ref())));
            parts.push(format!("value {}", length(record.value.as_ref())));
        }
    }
    if options.metadata && !record.headers.is_empty() {
        let keys: Vec<_> =
            record.headers.iter().map(|header| String::from_utf8_lossy(&header.key)).collect();
        parts.push(format!("headers {}", keys.join(",")));
    }
    parts.join("  ")
}

fn record_fields(record: &Record, options: &Options, data: Option<&(Value, Value)>) -> Value {
    let mut fields = json!({"offset": record.offset.get()});
    if options.metadata {
        let keys: Vec<_> =
            record.headers.iter().map(|header| String::from_utf8_lossy(&header.key)).collect();
        fields["timestamp"] = json!(record.timestamp.get());
        fields["key_size"] = json!(record.key.as_ref().map(bytes::Bytes::len));
        fields["value_size"] = json!(record.value.as_ref().map(bytes::Bytes::len));
        fields["header_keys"] = json!(keys);
    }
    if let Some((key, value)) = data {
        fields["key"] = key.clone();
        fields["value"] = value.clone();
    }
    fields
}
