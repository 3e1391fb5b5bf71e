//! Transactions.

use super::reasons::{INLINE_COORDINATOR, NO_TXN};
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::value::{Count, Ms};

section! {
    /// Transactions, and the topic `__transaction_state`, which stores them.
    Transactions, "Transactions";

    /// The maximum transaction timeout that a producer can request, in milliseconds. A transaction
    /// that exceeds the producer's timeout is aborted.
    transaction_max_timeout: Ms<i32> = "transaction.max.timeout.ms", "900000", at_least(1), READ_ONLY;
    /// The time after which an unused transactional ID expires, in milliseconds.
    transactional_id_expiration: Ms<i32> = "transactional.id.expiration.ms", "604800000", at_least(1), READ_ONLY;
    /// The interval between checks for expired transactional IDs, in milliseconds.
    transaction_remove_expired_cleanup_interval: Ms<i32> = "transaction.remove.expired.transaction.cleanup.interval.ms", "3600000", at_least(1), READ_ONLY;
    /// The number of partitions of `__transaction_state`. It must not change after the topic has
    /// been created, because it determines the partition of each transactional ID.
    transaction_state_log_num_partitions: i32 = "transaction.state.log.num.partitions", "50", at_least(1), READ_ONLY;
    /// The replication factor of `__transaction_state`. If there are fewer brokers when the topic
    /// is created, it gets one replica on each.
    transaction_state_log_replication_factor: i16 = "transaction.state.log.replication.factor", "3", at_least(1), READ_ONLY;
    /// The minimum number of in-sync replicas for writes to `__transaction_state`. The default
    /// applies to three or more replicas; with fewer, it is 1. If the topic has fewer replicas than
    /// a value that is set, all of them are required.
    transaction_state_log_min_isr: i32 = "transaction.state.log.min.isr", "2", at_least(1), READ_ONLY;
    /// The maximum size of a segment of `__transaction_state`, in bytes.
    transaction_state_log_segment_bytes: Count<i32> = "transaction.state.log.segment.bytes", "104857600", at_least(1), READ_ONLY;

    no_effect {
        /// The size of the buffer for reading `__transaction_state` when a coordinator loads, in
        /// bytes.
        "transaction.state.log.load.buffer.size": Int = "5242880", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The interval between checks for transactions that have timed out, in milliseconds.
        /// Sapwood aborts each one as soon as it times out.
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": Int = "10000", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// If true, a partition verifies with the coordinator that a transaction is open before it
        /// accepts the transaction's records.
        "transaction.partition.verification.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, "transactions are always verified";
        /// The initial time between two attempts to verify a transaction's partitions, in
        /// milliseconds.
        "add.partitions.to.txn.retry.backoff.ms": Int = "20", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The maximum time between two attempts to verify a transaction's partitions, in
        /// milliseconds.
        "add.partitions.to.txn.retry.backoff.max.ms": Int = "100", at_least(0), READ_ONLY, INLINE_COORDINATOR;
    }
    refused {
        /// If true, producers can take part in two-phase commits.
        "transaction.two.phase.commit.enable": Boolean = "false", Check::Any, READ_ONLY, NO_TXN;
    }
}
