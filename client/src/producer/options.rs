//! Producer options, with the defaults of Kafka 4's Java client.

use std::time::Duration;

pub use protocol::Acks;
use protocol::batch::Compression;

/// Options for a producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerOptions {
    /// The acknowledgement that a write requires (`acks`).
    pub acks: Acks,
    /// True if brokers detect duplicate batches (`enable.idempotence`). Requires [`Acks::All`].
    pub idempotent: bool,
    /// The transactional id, which identifies the producer across restarts (`transactional.id`).
    /// Requires [`ProducerOptions::idempotent`].
    pub transactional_id: Option<String>,
    /// The time after which the coordinator aborts an open transaction (`transaction.timeout.ms`).
    pub transaction_timeout: Duration,
    /// The compression of batches.
    pub compression: Compression,
    /// The size before compression at which a batch is sent (`batch.size`).
    pub batch_bytes: usize,
    /// The time after which a batch is sent even if it is not full (`linger.ms`).
    pub linger: Duration,
    /// The maximum number of unanswered requests per broker. With more than one, retries can change
    /// the order of batches unless the producer is [`ProducerOptions::idempotent`].
    pub in_flight_max: usize,
    /// The maximum size of a request (`max.request.size`). A single larger batch is sent alone.
    pub request_bytes: usize,
    /// The size up to which a single record may exceed `request_bytes`. Setting `max.request.size`
    /// resets this to 0.
    pub record_bytes: usize,
    /// The time limit from `send` to the broker's response (`delivery.timeout.ms`).
    pub delivery_timeout: Duration,
    /// The time that the broker may wait for replicas.
    pub ack_timeout: Duration,
    /// The total size of pending records above which `send` waits (`buffer.memory`).
    pub buffer_bytes: usize,
    /// True if a topic that does not exist may be created by the first record.
    pub create_topics: bool,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            idempotent: true,
            transactional_id: None,
            transaction_timeout: Duration::from_secs(60),
            compression: Compression::None,
            batch_bytes: 16 << 10,
            linger: Duration::from_millis(5),
            in_flight_max: 5,
            request_bytes: 1 << 20,
            record_bytes: 0,
            delivery_timeout: Duration::from_secs(120),
            ack_timeout: Duration::from_secs(30),
            buffer_bytes: 32 << 20,
            create_topics: true,
        }
    }
}
