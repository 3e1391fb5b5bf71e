//! An object store: a bucket of a cloud, a directory, or that of a simulation.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::sleep;

/// Objects that are written once. A key is a path with slashes, relative to the store's URL.
///
/// Each call makes one attempt, which ends within a few minutes. After an error, a change may still
/// take effect.
pub trait Store: fmt::Debug + Send + Sync {
    /// Writes an object durably, all at once. Its content is the concatenation of `parts`.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Reads a range of an object. The result is shorter if the object ends within the range.
    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>>;

    /// Lists one page of the objects below a prefix that ends with a slash. All pages together
    /// include each [`Self::put`] that was complete before the first one. Most stores sort the
    /// keys; with one that does not, some callers need more time or memory.
    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>>;

    /// Deletes an object. Deleting a missing one succeeds.
    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>>;
}

/// The position at which a page of a listing begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cursor {
    /// The first object.
    Start,
    /// The first key after this one. A store that cannot seek begins at the start.
    After(String),
    /// The continuation token of the previous page.
    Token(String),
}

/// A part of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// Its objects. There may be none, even if another page follows.
    pub objects: Vec<Object>,
    /// The beginning of the next page; `None` after the last one.
    pub next: Option<Cursor>,
}

/// A listing in progress, which holds one page at a time.
#[derive(Debug)]
pub struct Pages<'a> {
    store: &'a dyn Store,
    prefix: &'a str,
    retries: Retries,
    next: Option<Cursor>,
}

impl<'a> Pages<'a> {
    /// Begins a listing. `retries` applies to each page.
    pub fn new(store: &'a dyn Store, prefix: &'a str, retries: Retries) -> Self {
        Self { store, prefix, retries, next: Some(Cursor::Start) }
    }

    /// Returns the next page, or `None` after the last one. After an error, the next call asks for
    /// the same page again.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Object>>, StoreError> {
        let Some(cursor) = &self.next else { return Ok(None) };
        let page = self.retries.run(|| self.store.list(self.prefix, cursor)).await?;
        self.next = page.next;
        Ok(Some(page.objects))
    }

    /// Returns all objects. Use it only for a prefix whose number of objects does not grow with the
    /// amount of data.
    pub async fn collect(mut self) -> Result<Vec<Object>, StoreError> {
        let mut objects = Vec::new();
        while let Some(page) = self.next_page().await? {
            objects.extend(page);
        }
        Ok(objects)
    }
}

/// The number of times that a request is repeated while the store is
/// [unavailable](StoreErrorKind::Unavailable).
#[derive(Clone, Copy, Debug)]
pub struct Retries(u32);

impl Retries {
    /// For a caller that repeats its whole work.
    pub const NONE: Self = Self(0);
    /// For work that a client waits for. The pauses add up to less than a second.
    pub const FEW: Self = Self(3);
    /// For long work. The pauses add up to half a minute.
    pub const MANY: Self = Self(11);

    const BACKOFF_MIN: Duration = Duration::from_millis(100);
    const BACKOFF_MAX: Duration = Duration::from_secs(5);

    /// Sends a request, with exponential backoff. Returns the result of the last attempt.
    pub async fn run<'a, T>(
        self,
        mut request: impl FnMut() -> BoxFuture<'a, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let mut backoff = Self::BACKOFF_MIN;
        for _ in 0..self.0 {
            match request().await {
                Err(error) if error.kind == StoreErrorKind::Unavailable => {}
                result => return result,
            }
            sleep(backoff).await;
            backoff = Self::BACKOFF_MAX.min(2 * backoff);
        }
        request().await
    }
}

/// An entry of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// Its whole key.
    pub key: String,
    /// Its size in bytes.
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
