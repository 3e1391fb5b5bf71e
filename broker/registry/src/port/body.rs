//! Reads the body of a request, within limits on its size and on the time.

use std::time::Duration;

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use futures::StreamExt;
use tokio::time::timeout;

use super::refusal::Refusal;

/// The maximum size of a body.
pub(super) const BYTES_MAX: usize = 1 << 20;

/// A body that is too large is still read up to this size, because a client that is sending would
/// miss the response.
const SKIPPED_BYTES_MAX: usize = 32 << 20;

/// The time within which a client must send a body.
pub(super) const WAIT: Duration = Duration::from_secs(30);

/// Reads a body. `reserve` is told its size before it grows, and may refuse.
pub(super) async fn read(body: Body, reserve: impl FnMut(usize) -> bool) -> Result<Bytes, Refusal> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }
    timeout(WAIT, collect(body, reserve)).await.unwrap_or(Err(Refusal::IncompleteBody))
}

async fn collect(body: Body, mut reserve: impl FnMut(usize) -> bool) -> Result<Bytes, Refusal> {
    let mut chunks = body.into_data_stream();
    let mut kept = Vec::new();
    let mut size = 0;
    while size <= SKIPPED_BYTES_MAX
        && let Some(chunk) = chunks.next().await
    {
        let chunk = chunk.map_err(|_| Refusal::IncompleteBody)?;
        size += chunk.len();
        if size <= BYTES_MAX {
            if !reserve(size) {
                return Err(Refusal::NoHeadroom);
            }
            kept.extend_from_slice(&chunk);
        }
    }
    if size > BYTES_MAX { Err(Refusal::TooLarge) } else { Ok(kept.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_body_is_limited_by_its_size_its_tenants_headroom_and_the_time() {
        let size = async |body, headroom| {
            read(body, |size| size <= headroom).await.map(|bytes| bytes.len())
        };
        let body_of = |bytes| Body::from(vec![0_u8; bytes]);
        assert_eq!(size(body_of(BYTES_MAX), usize::MAX).await, Ok(BYTES_MAX));
        assert_eq!(size(body_of(BYTES_MAX + 1), usize::MAX).await, Err(Refusal::TooLarge));
        assert_eq!(size(body_of(11), 10).await, Err(Refusal::NoHeadroom));
        let silent = Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>());
        assert_eq!(size(silent, 10).await, Err(Refusal::IncompleteBody));
    }
}
