//! The configuration of the transaction coordinator, under Kafka's names.

use std::time::Duration;

/// The settings of the transaction coordinator. Configurable fields name the broker configuration
/// that they come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionConfig {
    /// `transaction.max.timeout.ms`: the maximum timeout of a transaction.
    pub timeout_max: Duration,
    /// `transactional.id.expiration.ms`: how long an unused id is kept.
    pub id_expiration: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: the time between two searches
    /// for unused ids.
    pub expiry_interval: Duration,
    /// The time that a reply may wait for the log, or for the previous transaction's markers,
    /// before the client is told to retry.
    pub reply_timeout: Duration,
}

impl Default for TransactionConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            timeout_max: Duration::from_secs(15 * 60),
            id_expiration: Duration::from_secs(7 * 24 * 3600),
            expiry_interval: Duration::from_secs(3600),
            reply_timeout: Duration::from_secs(5),
        }
    }
}
