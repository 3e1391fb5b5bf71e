//! A record of `_schemas`.

use std::sync::Arc;

use bytes::Bytes;

/// A record of `_schemas`. Its key and its value are JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Compaction compares these bytes.
    pub(crate) key: Bytes,
    /// A record without a value deletes its key.
    pub(crate) value: Option<Bytes>,
    /// The principal to which the record is charged: the header `sapwood.owner`.
    pub(crate) owner: Option<Arc<str>>,
}
