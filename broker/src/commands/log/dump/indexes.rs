//! Prints the two sparse indexes as they are. `verify` checks whether they match their batches.

use std::io;
use std::path::Path;

use protocol::ids::Offset;
use serde_json::{Value, json};
use storage::segment::index::OffsetEntry;
use storage::segment::sparse::Entry;
use storage::segment::time_index::TimeEntry;

use super::printer::Printer;
use crate::commands::log::entries::Entries;
use crate::commands::log::time::local;

pub(super) fn offsets(path: &Path, base: Offset, printer: &mut Printer<'_>) -> io::Result<()> {
    dump(path, base, printer, |entry: &OffsetEntry| {
        let text = format!("offset {}  position {}", entry.last_offset, entry.position);
        (text, json!({"offset": entry.last_offset.get(), "position": entry.position}))
    })
}

pub(super) fn times(path: &Path, base: Offset, printer: &mut Printer<'_>) -> io::Result<()> {
    dump(path, base, printer, |entry: &TimeEntry| {
        let text = format!("{}  offset {}", local(entry.timestamp), entry.offset);
        (text, json!({"timestamp": entry.timestamp.get(), "offset": entry.offset.get()}))
    })
}

fn dump<E: Entry>(
    path: &Path,
    base: Offset,
    printer: &mut Printer<'_>,
    show: impl Fn(&E) -> (String, Value),
) -> io::Result<()> {
    let read = Entries::<E>::read(path, base)?;
    for entry in &read.entries {
        let (text, fields) = show(entry);
        printer.item("entry", || text, || fields)?;
    }
    if let Some(number) = read.first_invalid {
        let position = number * E::LEN;
        printer.damage(Some(position as u64), &format!("entry {number} is invalid"))?;
    }
    match read.rest {
        0 => Ok(()),
        rest => printer.damage(None, &format!("the last entry is truncated after {rest} bytes")),
    }
}
