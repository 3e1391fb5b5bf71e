//! Fencing tokens for transaction markers.
//!
//! A request without a response can still arrive, even after its connection was closed: the kernel
//! keeps retransmitting it. By then a retry may have completed the transaction. Before
//! `transaction.version` 2, the producer's next transaction has the same producer epoch, so the
//! late marker would end it.
//!
//! So a retry of such a request has a higher token, and a leader that has seen that token refuses
//! all lower ones. The tokens are only in memory, because they matter only within a leader epoch.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Buf, BufMut, Bytes};
use engine::metadata::Image;
use parking_lot::Mutex;
use protocol::ErrorCode;
use protocol::ids::NodeId;

/// Orders the requests of one broker. The fields are compared in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Token {
    broker_epoch: i64,
    /// The number of requests of this process that have got no response.
    generation: u64,
}

/// The token of this broker, and the highest that it has received from each broker.
#[derive(Debug, Default)]
pub(crate) struct MarkerFencing {
    generation: AtomicU64,
    highest: Mutex<BTreeMap<NodeId, Token>>,
}

impl MarkerFencing {
    /// Returns the content of [`protocol::tags::MARKER_FENCING_TOKEN`] for a new request.
    pub(super) fn token_field(&self, sender: NodeId, broker_epoch: i64) -> Bytes {
        let mut field = Vec::new();
        field.put_i32(sender.get());
        field.put_i64(broker_epoch);
        field.put_u64(self.generation.load(Ordering::Relaxed));
        field.into()
    }

    /// Makes the next requests fence all earlier ones. It must precede the retry of a request that
    /// has got no response.
    pub(super) fn bump_generation(&self) {
        self.generation.fetch_add(1, Ordering::Relaxed);
    }

    /// Accepts the token of a received request, unless a higher one came before it.
    ///
    /// # Errors
    ///
    /// `STALE_BROKER_EPOCH` for a lower token, `BROKER_ID_NOT_REGISTERED` for an unknown sender, and
    /// `INVALID_REQUEST` for a truncated field. A sender that still waits then retries.
    pub(crate) fn check(&self, image: &Image, field: &[u8]) -> Result<(), ErrorCode> {
        let (sender, token) = decode(field).ok_or(ErrorCode::InvalidRequest)?;
        // This also limits the size of the map.
        if image.brokers().get(sender).is_none() {
            return Err(ErrorCode::BrokerIdNotRegistered);
        }
        let mut by_sender = self.highest.lock();
        let highest = by_sender.entry(sender).or_insert(token);
        if token < *highest {
            return Err(ErrorCode::StaleBrokerEpoch);
        }
        *highest = token;
        Ok(())
    }
}

fn decode(mut field: &[u8]) -> Option<(NodeId, Token)> {
    let sender = NodeId(field.try_get_i32().ok()?);
    let broker_epoch = field.try_get_i64().ok()?;
    let generation = field.try_get_u64().ok()?;
    Some((sender, Token { broker_epoch, generation }))
}
