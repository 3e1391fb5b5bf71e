//! Records that a poll has returned but that were not printed.
//!
//! A commit covers all records that polls have returned. A command that stops before it has printed
//! all of them must therefore seek back, so that the rest are delivered to the group again.

use std::collections::BTreeSet;

use client::consumer::{Consumer, Record};

/// Moves the position back to the first of these records in each partition.
pub(super) fn seek_back<'a>(
    consumer: &mut Consumer,
    unprinted: impl IntoIterator<Item = &'a Record>,
) {
    let mut partitions = BTreeSet::new();
    for record in unprinted {
        if partitions.insert(&record.partition) {
            consumer.read_again(record);
        }
    }
}
