//! The raw entries of an index file.

use std::io;
use std::path::Path;

use protocol::ids::Offset;
use storage::segment::sparse::Entry;

/// The contents of an index file.
#[derive(Debug)]
pub(super) struct Entries<E> {
    /// The entries, up to the zeros at the end of an index that was not closed.
    pub(super) entries: Vec<E>,
    /// The zero-based number of the first invalid entry, if there is one. The entries after it are
    /// not read.
    pub(super) first_invalid: Option<usize>,
    /// The number of bytes after the last complete entry.
    pub(super) rest: usize,
}

impl<E: Entry> Entries<E> {
    /// Reads the index of the segment with this base offset.
    pub(super) fn read(path: &Path, base: Offset) -> io::Result<Self> {
        let bytes = std::fs::read(path)?;
        let mut all = Self { entries: Vec::new(), first_invalid: None, rest: bytes.len() % E::LEN };
        for (number, entry) in bytes.chunks_exact(E::LEN).enumerate() {
            // Kafka preallocates indexes: after the first entry, zeros are free space.
            if number > 0 && entry.iter().all(|byte| *byte == 0) {
                break;
            }
            match E::read(base, entry) {
                Some(entry) => all.entries.push(entry),
                None => {
                    all.first_invalid = Some(number);
                    break;
                }
            }
        }
        Ok(all)
    }
}
