//! Prints producer snapshots and transaction indexes.

use std::path::Path;

use cli::kafka_scripts::{JavaException, Output};
use protocol::ids::Offset;
use storage::producer::snapshot::{CorruptSnapshot, Row};
use storage::segment::txn_index::{AbortedTransaction, TxnIndex};

use super::paths::{base_offset, cannot_read};

pub(super) fn snapshot(path: &Path, output: &mut Output) -> Result<(), JavaException> {
    let bytes = std::fs::read(path).map_err(|error| cannot_read(path, &error))?;
    match Row::read_all(&bytes) {
        Ok(rows) => {
            for row in &rows {
                output.line(row_line(row));
            }
        }
        Err(error) => output.error(error_message(&error)),
    }
    Ok(())
}

/// Formats the error, using Kafka's message if Kafka has one for it.
fn error_message(error: &CorruptSnapshot) -> String {
    match error {
        CorruptSnapshot::Version(version) => format!(
            "Snapshot failed schema validation: Snapshot contained an unknown file version {version}"
        ),
        CorruptSnapshot::Crc { stored, computed } => format!(
            "Snapshot is corrupt (CRC is no longer valid). Stored crc: {stored}. Computed crc: {computed}"
        ),
        other => format!("Snapshot failed schema validation: {other}"),
    }
}

fn row_line(row: &Row) -> String {
    let open = match row.open_since.get() {
        -1 => "OptionalLong.empty".into(),
        offset => format!("OptionalLong[{offset}]"),
    };
    let mut line = format!(
        "producerId: {} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {open} lastTimestamp: {}",
        row.producer_id, row.epoch, row.coordinator_epoch, row.timestamp
    );
    if row.last_offset >= Offset::ZERO {
        let first = row.last_sequence.plus(-row.offset_delta);
        line.push_str(&format!(
            " firstSequence: {first} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {}",
            row.last_sequence, row.last_offset, row.offset_delta, row.timestamp
        ));
    }
    line
}

pub(super) fn transactions(path: &Path, output: &mut Output) -> Result<(), JavaException> {
    let base = Offset(base_offset(path)?);
    let bytes = std::fs::read(path).map_err(|error| cannot_read(path, &error))?;
    let whole = bytes.len() - bytes.len() % AbortedTransaction::LEN;
    let index = TxnIndex::parse(base, bytes.get(..whole).unwrap_or_default()).map_err(|error| {
        JavaException::new("java.lang.IllegalArgumentException", error.to_string())
    })?;
    for aborted in index.entries() {
        output.line(format!(
            "version: 0 producerId: {} firstOffset: {} lastOffset: {} lastStableOffset: {}",
            aborted.producer_id,
            aborted.first_offset,
            aborted.marker_offset,
            aborted.last_stable_offset
        ));
    }
    Ok(())
}
