//! Transactions: a producer writes to many partitions, and consumers see all of its records or none
//! (KIP-98).
//!
//! A [`Coordinator`] manages one partition of `__transaction_state`: all transactional ids that
//! hash to it (see [`partition_for`](crate::machine::partition_for)). It decides which producer may
//! write under an id, tracks the partitions of the open transaction, and decides how it ends. It
//! never sees the transaction's records.
//!
//! # The states of a transactional id
//!
//! ```text
//!            a partition is added                the producer commits, or aborts;
//!   Empty ─────────────────────────► Ongoing     timeout, or a new producer: aborted
//!     ▲                              ▲     │
//!     │ a producer                   │     ▼
//!     │ starts       a partition     │  Preparing(outcome)   the decision is final
//!     │              is added        │     │
//!     │                              │     ▼ every partition has its marker
//!     └──────────────────────────── Complete(outcome)
//! ```
//!
//! | | Empty | Ongoing | Preparing | Complete |
//! |---|---|---|---|---|
//! | InitProducerId | bumps the epoch | aborts the transaction, then proceeds as in Complete | waits until Complete | bumps the epoch |
//! | AddPartitionsToTxn | starts a transaction | adds the partitions | waits until Complete | starts a transaction |
//! | EndTxn | INVALID_TXN_STATE | moves to Preparing | success if the outcome is the same | success if the outcome is the same |
//! | timeout | id deleted after a week | aborted | | id deleted after a week |
//!
//! # Fencing
//!
//! A producer has an id and an epoch. A new producer with the same transactional id gets the next
//! epoch, which fences the previous producer in the coordinator and in every partition that has
//! seen the new epoch. A transaction that has timed out is aborted under the next epoch, too, so
//! that later records of its producer are refused.
//!
//! # Hard and soft state
//!
//! Hard state is stored in the log: one [`Transaction`] per id. Soft state is kept only in memory:
//! timers, waiting requests, and each producer's previous epoch. The previous epoch lets a producer
//! repeat its request if it missed the response with its next epoch (KIP-360).
//!
//! Once the decision to commit or abort is on disk, the producer gets its response and the markers
//! are requested ([`Output::Markers`]). The request is repeated after a replay or a timeout, until
//! the marker writer confirms with [`Input::Written`]. Until then, duplicate markers are harmless.
//! A later duplicate could end the id's next transaction, so the writer checks
//! [`Coordinator::awaits_markers`] first.

mod config;
mod footprint;
mod ids;
mod input;
mod inspect;
mod machine;
mod records;
mod timers;
mod transaction;
mod two_phase_commit;

pub use config::TransactionConfig;
pub use ids::TransactionalId;

pub use crate::machine::Producer;
pub use input::{
    AddPartitions, DescribeTransaction, Described, EndTransaction, InitProducer, Input,
    ListTransactions, Markers, Output, Reply, Request, TransactionListing, TypedRequest,
    VerifyPartitions,
};
pub use machine::Coordinator;
pub use records::Record;
pub use transaction::{State, Transaction};
