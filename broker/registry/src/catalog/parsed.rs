//! A record whose JSON has been parsed. Parsing needs no catalog, so a load parses some records
//! while it applies others.

use super::key::{Key, Slot};
use super::version::Version;
use crate::record::Entry;

/// A record of `_schemas`, ready to be applied.
#[derive(Debug)]
pub(crate) struct Parsed {
    pub(super) offset: i64,
    pub(super) entry: Entry,
    /// `None` if it is unreadable.
    pub(super) key: Option<Key>,
    /// The value of a `SCHEMA` record, if that is readable.
    pub(super) version: Option<Version>,
}

impl Parsed {
    pub(crate) fn new(offset: i64, entry: Entry) -> Self {
        let key = Key::read(&entry.key);
        let version = match (&key, &entry.value) {
            (Some(Key::Slot { slot: Slot::Version(subject_version), .. }), Some(value)) => {
                Version::read(subject_version.clone(), value, offset)
            }
            _ => None,
        };
        Self { offset, entry, key, version }
    }
}
