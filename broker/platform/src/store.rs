//! An object store: a bucket of a cloud, a folder, or that of a simulation.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;

/// Objects that are written once. A key is a path with slashes, relative to the store's URL.
///
/// Each call makes one attempt, which ends within a few minutes. After an error, a change may still take effect.
pub trait Store: fmt::Debug + Send + Sync {
    /// Writes an object durably, all at once. Its content is the concatenation of `parts`.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Reads a range of an object. The result is shorter if the object ends within the range.
    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>>;

    /// Lists all objects below a prefix that ends with a slash, in any order. This includes each completed [`Self::put`].
    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Vec<Object>, StoreError>>;

    /// Deletes an object. A missing one is no error.
    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>>;
}

/// An entry of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// Its whole key.
    pub key: String,
    /// Its length.
    pub bytes: u64,
}

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct StoreError {
    /// The kind of the failure.
    pub kind: StoreErrorKind,
    /// Names the operation, the URL and the remedy, but never a credential.
    pub message: String,
}

/// The kinds of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreErrorKind {
    /// The object does not exist.
    NotFound,
    /// The URL, a credential or a permission is wrong.
    Refused,
    /// The store is slow, overloaded or unreachable.
    Unavailable,
}
