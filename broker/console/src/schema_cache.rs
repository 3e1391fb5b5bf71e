//! The schemas that the records of one page or stream name. They are looked up as its user, and
//! never shared with another one.

use std::sync::Arc;
use std::time::Duration;

use client::consumer::Record;
use http_server::Allowance;
use schemas::{Decoder, Registry};
use server::scheduling::{Reservation, TenantLimiter};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::search::Parts;

/// The note for a page whose records have not been decoded for lack of time.
pub(crate) const TOO_SLOW: &str =
    "The schema registry has not answered in time, so some records were not decoded.";

/// Limits the lookups that run at once, and with them the parsing of schemas.
static LOOKUP_LIMITER: TenantLimiter = TenantLimiter::new(4, 2);

/// The schemas so far. The windows of a search and its rows share them.
#[derive(Clone, Debug)]
pub(crate) struct SchemaCache(Arc<Mutex<(Decoder, Option<Reservation>)>>);

impl SchemaCache {
    pub(crate) fn new(registry: Registry) -> Self {
        Self(Arc::new(Mutex::new((Decoder::new(registry), None))))
    }

    /// Looks up the schemas of these records, and returns a decoder for a worker. Returns `None` if
    /// that takes longer than `wait`, if the registry is unavailable, or if the user has no
    /// headroom for the schemas.
    pub(crate) async fn decoder_for(
        &self,
        records: &[Record],
        user: &Allowance,
        wait: Duration,
    ) -> Option<Decoder> {
        let prepare = async {
            let (decoder, reservation) = &mut *self.0.lock().await;
            if records.iter().any(|record| Parts::BOTH.may_be_framed(record)) {
                let _permit = LOOKUP_LIMITER.acquire(user.tenant()).await;
                let reservation = reservation.get_or_insert_with(|| user.reserve(0));
                if reservation.bytes() > 0 && user.is_exceeded() {
                    return None;
                }
                decoder.prepare(records).await;
                reservation.resize(decoder.memory_bytes());
                if decoder.failure().is_some() {
                    return None;
                }
            }
            Some(decoder.clone())
        };
        timeout(wait, Box::pin(prepare)).await.ok().flatten()
    }
}
