//! Prints the auxiliary files: snapshots, transaction indexes, checkpoints, and the identities of
//! log dirs and partitions.

use std::io;
use std::path::Path;

use protocol::ids::Offset;
use serde_json::json;
use storage::checkpoint::{Checkpoint, offsets, partition_metadata};
use storage::dir::Identity;
use storage::log::epoch::EpochCache;
use storage::producer::snapshot::Row;
use storage::segment::txn_index::TxnIndex;

use super::printer::Printer;
use crate::commands::log::time::local;

pub(super) fn snapshot(path: &Path, printer: &mut Printer<'_>) -> io::Result<()> {
    let rows = match Row::read_all(&std::fs::read(path)?) {
        Ok(rows) => rows,
        Err(error) => return printer.damage(None, &error.to_string()),
    };
    for row in &rows {
        let text = || {
            format!(
                "producer {} epoch {}  seq {}  offset {}  {}",
                row.producer_id,
                row.epoch,
                row.last_sequence,
                row.last_offset,
                local(row.timestamp)
            )
        };
        let fields = || {
            json!({
                "producer_id": row.producer_id.get(),
                "producer_epoch": row.epoch.get(),
                "last_sequence": row.last_sequence.get(),
                "last_offset": row.last_offset.get(),
                "offset_delta": row.offset_delta,
                "timestamp": row.timestamp.get(),
                "coordinator_epoch": row.coordinator_epoch,
                "current_txn_first_offset": row.open_since.get(),
            })
        };
        printer.item("producer", text, fields)?;
    }
    Ok(())
}

pub(super) fn transactions(path: &Path, base: Offset, printer: &mut Printer<'_>) -> io::Result<()> {
    let index = match TxnIndex::parse(base, &std::fs::read(path)?) {
        Ok(index) => index,
        Err(error) => return printer.damage(None, &error.to_string()),
    };
    for aborted in index.entries() {
        let text = || {
            let first = aborted.first_offset;
            let marker = aborted.marker_offset;
            format!("producer {} aborted {first}..{marker}", aborted.producer_id)
        };
        let fields = || {
            json!({
                "producer_id": aborted.producer_id.get(),
                "first_offset": aborted.first_offset.get(),
                "last_offset": aborted.marker_offset.get(),
                "last_stable_offset": aborted.last_stable_offset.get(),
            })
        };
        printer.item("aborted", text, fields)?;
    }
    Ok(())
}

pub(super) fn epochs(path: &Path, printer: &mut Printer<'_>) -> io::Result<()> {
    let epochs = match EpochCache::parse(&std::fs::read(path)?) {
        Ok(epochs) => epochs,
        Err(error) => return printer.damage(None, &error.to_string()),
    };
    for start in epochs.starts() {
        let epoch = start.epoch;
        let offset = start.start_offset;
        let text = || format!("epoch {epoch} from offset {offset}");
        let fields = || json!({"epoch": epoch.get(), "start_offset": offset.get()});
        printer.item("epoch", text, fields)?;
    }
    Ok(())
}

pub(super) fn partition_metadata(path: &Path, printer: &mut Printer<'_>) -> io::Result<()> {
    match partition_metadata::parse(&std::fs::read(path)?) {
        Ok(id) => {
            let fields = || json!({"topic_id": id.to_string()});
            printer.item("partition", || format!("topic id {id}"), fields)
        }
        Err(error) => printer.damage(None, &error.to_string()),
    }
}

pub(super) fn identity(path: &Path, printer: &mut Printer<'_>) -> io::Result<()> {
    let identity = match Identity::parse(&std::fs::read(path)?) {
        Ok(identity) => identity,
        Err(error) => return printer.damage(None, &error.to_string()),
    };
    let cluster = identity.cluster_id.map(|id| id.to_string());
    let directory = identity.directory_id.map(|id| id.to_string());
    let text = || {
        let cluster = cluster.as_deref().unwrap_or("none");
        let node = identity.node_id;
        let directory = directory.as_deref().unwrap_or("none");
        format!("cluster {cluster}  node {node}  directory {directory}")
    };
    let fields = || {
        json!({
            "cluster_id": cluster,
            "node_id": identity.node_id.get(),
            "directory_id": directory,
        })
    };
    printer.item("identity", text, fields)
}

pub(super) fn checkpoint(
    path: &Path,
    kind: Checkpoint,
    printer: &mut Printer<'_>,
) -> io::Result<()> {
    let read = match offsets::parse(&std::fs::read(path)?) {
        Ok(read) => read,
        Err(error) => return printer.damage(None, &error.to_string()),
    };
    for (topic_partition, offset) in &read {
        let fields = || {
            json!({
                "checkpoint": kind.file_name(),
                "topic": topic_partition.topic.as_str(),
                "partition": topic_partition.partition.get(),
                "offset": offset.get(),
            })
        };
        printer.item("offset", || format!("{topic_partition} {offset}"), fields)?;
    }
    Ok(())
}
