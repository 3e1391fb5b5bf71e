//! A bucket of S3, Google Cloud Storage or Azure Blob Storage.

mod connector;
mod detached;
mod diagnosis;
mod service;

use std::fmt;
use std::future::poll_fn;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use config::BrokerConfig;
use futures::FutureExt;
use futures::future::BoxFuture;
use object_store::list::PaginatedListOptions;
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutPayload};
use platform::{Cursor, Object, Page, Store, StoreError, StoreErrorKind, Workers};
use reqwest::StatusCode;

pub(crate) use self::detached::Detached;
use self::service::Service;
use crate::OpenError;
use crate::failure::{Failure, Operation};
use crate::location::BucketUrl;

/// The time limit for a request that transfers little.
const TIMEOUT_MIN: Duration = Duration::from_secs(30);

/// The time limit for a request of any size.
const TIMEOUT_MAX: Duration = Duration::from_secs(300);

/// The slowest transfer that is given time to complete.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;

/// The size from which the checksum of an object would delay the other requests.
const LONG_CHECKSUM_BYTES: u64 = 256 << 10;

/// A position beyond the end of any object. Some servers cannot parse the largest numbers.
const POSITION_MAX: u64 = 1 << 40;

/// A store in a bucket. It must be [`Detached`].
pub(crate) struct Cloud {
    url: BucketUrl,
    service: Service,
}

impl Cloud {
    pub(crate) fn open(url: BucketUrl, config: &BrokerConfig) -> Result<Self, OpenError> {
        Ok(Self { service: Service::new(&url, config)?, url })
    }

    async fn write(&self, path: Path, payload: PutPayload) -> Result<(), Failure> {
        let options = self.service.put_options(&payload).await;
        let options = options.map_err(|error| self.diagnose(Operation::Put, &error))?;
        let bytes = payload.content_length() as u64;
        let written = with_timeout(bytes, self.service.objects().put_opts(&path, payload, options));
        written.await?.map(drop).map_err(|error| self.diagnose(Operation::Put, &error))
    }

    async fn read(&self, path: Path, range: Range<u64>) -> Result<Bytes, Failure> {
        let range = range.start..range.end.min(POSITION_MAX);
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let bytes = range.end - range.start;
        let read = with_timeout(bytes, self.service.objects().get_range(&path, range)).await?;
        read.or_else(|error| match diagnosis::status(&error) {
            // The object ends before the range.
            Some(StatusCode::RANGE_NOT_SATISFIABLE) => Ok(Bytes::new()),
            _ => Err(self.diagnose(Operation::Get, &error)),
        })
    }

    async fn page_below(&self, path: Path, from: &Cursor) -> Result<Page, Failure> {
        let mut options = PaginatedListOptions::default();
        match from {
            Cursor::Start => {}
            Cursor::After(key) => options.offset = Some(self.path_of(key)?.to_string()),
            Cursor::Token(token) => options.page_token = Some(token.clone()),
        }
        let prefix = format!("{path}/");
        let listed =
            with_timeout(0, self.service.pages().list_paginated(Some(&prefix), options)).await?;
        let listed = listed.map_err(|error| self.diagnose(Operation::List, &error))?;
        let mut objects = Vec::new();
        for entry in listed.result.objects {
            if let Some(parts) = entry.location.prefix_match(&self.url.prefix) {
                let key = parts.collect::<Path>().to_string();
                objects.push(Object { key, bytes: entry.size });
            }
        }
        // Some servers end a listing with an empty token.
        let token = listed.page_token.filter(|token| !token.is_empty());
        Ok(Page { objects, next: token.map(Cursor::Token) })
    }

    async fn remove(&self, path: Path) -> Result<(), Failure> {
        let deleted = with_timeout(0, self.service.objects().delete(&path)).await?;
        match deleted.map_err(|error| self.diagnose(Operation::Delete, &error)) {
            Err(failure) if failure.kind == StoreErrorKind::NotFound => Ok(()),
            outcome => outcome,
        }
    }

    /// Makes one attempt of an operation on the path of `key`.
    async fn attempt<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        operation: Operation,
        key: &str,
        request: impl FnOnce(Path) -> F,
    ) -> Result<T, StoreError> {
        let failed = |failure: Failure| failure.into_error(operation, &self.url.text, key);
        let path = self.path_of(key).map_err(failed)?;
        // The library caches the credentials. Fetching them first distinguishes their errors from
        // the bucket's.
        let found = with_timeout(0, self.service.find_credentials()).await.map_err(failed)?;
        found.map_err(|error| failed(diagnosis::of_credentials(self.url.provider, &error)))?;
        request(path).await.map_err(failed)
    }

    fn path_of(&self, key: &str) -> Result<Path, Failure> {
        let path = Path::parse(key).map_err(|_| Failure::refused("the key is invalid"))?;
        Ok(self.url.prefix.parts().chain(path.parts()).collect())
    }

    fn diagnose(&self, operation: Operation, error: &object_store::Error) -> Failure {
        diagnosis::of_request(self.url.provider, operation, error)
    }
}

impl Store for Cloud {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        let payload = PutPayload::from_iter(parts);
        let is_long = payload.content_length() as u64 >= LONG_CHECKSUM_BYTES;
        let mut put =
            self.attempt(Operation::Put, key, move |path| self.write(path, payload)).boxed();
        // The library computes its checksum while it is polled. Another task sends the bytes, so
        // there are only a few polls.
        Box::pin(poll_fn(move |context| {
            Workers::threads().block_in_place_if(is_long, || put.poll_unpin(context))
        }))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(self.attempt(Operation::Get, key, move |path| self.read(path, range)))
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        Box::pin(self.attempt(Operation::List, prefix, move |path| self.page_below(path, from)))
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(self.attempt(Operation::Delete, key, move |path| self.remove(path)))
    }
}

/// Shows only the URL, because the library's types would show credentials.
impl fmt::Debug for Cloud {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cloud").field("url", &self.url.text).finish_non_exhaustive()
    }
}

/// Waits for a request that transfers up to this many bytes, and cancels it if it takes too long.
async fn with_timeout<T>(bytes: u64, request: impl Future<Output = T>) -> Result<T, Failure> {
    let limit = (TIMEOUT_MIN + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN)).min(TIMEOUT_MAX);
    tokio::time::timeout(limit, request).await.map_err(|_| {
        Failure::unavailable(format!(
            "there is no response after {} s; {}",
            limit.as_secs(),
            diagnosis::CHECK_NETWORK
        ))
    })
}
