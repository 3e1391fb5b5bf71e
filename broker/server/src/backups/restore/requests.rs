//! A restore's requests to the store. They are repeated while it is unavailable.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::try_join_all;
use platform::{Retries, Store, StoreErrorKind};
use tokio::sync::Semaphore;

use super::RestoreError;

/// The number of GETs in flight.
pub(super) const REQUESTS_MAX: usize = 16;

/// A range of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) key: Arc<str>,
    pub(super) range: Range<u64>,
}

impl Location {
    pub(super) fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }
}

pub(super) async fn put(store: &dyn Store, key: &str, bytes: Bytes) -> Result<(), RestoreError> {
    Ok(Retries::MANY.run(|| store.put(key, vec![bytes.clone()])).await?)
}

/// Reads a whole range, which a listing has shown to exist.
pub(super) async fn get(store: &dyn Store, location: &Location) -> Result<Bytes, RestoreError> {
    match Retries::MANY.run(|| store.get(&location.key, location.range.clone())).await {
        Ok(bytes) if bytes.len() as u64 == location.bytes() => Ok(bytes),
        Err(error) if error.kind != StoreErrorKind::NotFound => Err(error.into()),
        _ => Err(RestoreError::Incomplete(format!(
            "{} was deleted or changed during the restore",
            location.key
        ))),
    }
}

/// Reads several ranges in parallel. Neighbors share a GET of up to `bytes_max`. The results are
/// in the order of `wanted`.
pub(super) async fn get_all(
    store: &dyn Store,
    wanted: &[&Location],
    bytes_max: u64,
) -> Result<Vec<Bytes>, RestoreError> {
    let permits = Semaphore::new(REQUESTS_MAX);
    let mut requests = Vec::new();
    for group in CoalescedGet::all(wanted, bytes_max) {
        requests.push(group.get(store, &permits));
    }
    let mut parts = try_join_all(requests).await?.concat();
    parts.sort_unstable_by_key(|(index, _)| *index);
    Ok(parts.into_iter().map(|(_, bytes)| bytes).collect())
}

/// One GET, and the wanted ranges within it, each with its index.
struct CoalescedGet {
    whole: Location,
    parts: Vec<(usize, Range<u64>)>,
}

impl CoalescedGet {
    /// Merges ranges that are close to each other in the same object.
    fn all(wanted: &[&Location], bytes_max: u64) -> Vec<Self> {
        let mut sorted = Vec::from_iter(wanted.iter().copied().enumerate());
        sorted.sort_by_key(|&(_, location)| (&location.key, location.range.start));
        let mut groups = Vec::<Self>::new();
        for (index, location) in sorted {
            let part = (index, location.range.clone());
            match groups.last_mut().filter(|last| last.should_include(location, bytes_max)) {
                Some(last) => {
                    last.whole.range.end = last.whole.range.end.max(location.range.end);
                    last.parts.push(part);
                }
                None => groups.push(Self { whole: location.clone(), parts: vec![part] }),
            }
        }
        groups
    }

    /// Returns whether it is cheaper to extend this GET than to send another.
    fn should_include(&self, next: &Location, bytes_max: u64) -> bool {
        let Location { key, range } = &self.whole;
        *key == next.key
            && next.range.start <= range.end + bytes_max / 8
            && next.range.end <= range.start + bytes_max
    }

    /// Returns copies of the parts, so that the bytes between them are freed.
    async fn get(
        self,
        store: &dyn Store,
        permits: &Semaphore,
    ) -> Result<Vec<(usize, Bytes)>, RestoreError> {
        let _permit = permits.acquire().await;
        let bytes = get(store, &self.whole).await?;
        let first = self.whole.range.start;
        let copy = |(index, range): (usize, Range<u64>)| {
            let within = (range.start - first) as usize..(range.end - first) as usize;
            (index, Bytes::copy_from_slice(&bytes[within]))
        };
        Ok(self.parts.into_iter().map(copy).collect())
    }
}
