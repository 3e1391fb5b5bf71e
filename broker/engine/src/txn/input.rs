//! The inputs and outputs of the coordinator.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::control::Outcome;
use protocol::ids::{ProducerId, TopicPartition};

use super::ids::TransactionalId;
use super::transaction::{State, Transaction};
use crate::machine::{Producer, Ticket, requests};

/// An input of the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A request with its ticket. The reply carries the same ticket, so that it can be matched to
    /// the request.
    Request(Ticket, Request),
    /// All partitions have the markers of this [decision](Markers::decision).
    Written(TransactionalId, u64),
    /// Time has passed.
    Tick,
    /// Time has passed, but the wall clock cannot be trusted, so nothing expires by age.
    TickWithoutWallClock,
}

/// An output of the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// The reply to a request.
    Reply(Ticket, Reply),
    /// Markers that have to be written.
    Markers(Markers),
}

/// The markers to write to the partitions of a transaction that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Markers {
    /// The transactional id.
    pub id: TransactionalId,
    /// The sequence number of the decision within this coordinator. The markers of one decision may
    /// be requested several times.
    pub decision: u64,
    /// The producer id and epoch to write in the markers.
    pub producer: Producer,
    /// The outcome of the transaction.
    pub outcome: Outcome,
    /// True if the markers bump the producer epoch (KIP-890). In that case, any transaction that is
    /// open under the new epoch is a later one.
    pub bumps_epoch: bool,
    /// The partitions that need a marker.
    pub partitions: BTreeSet<TopicPartition>,
}

/// InitProducerId: a producer starts, or starts over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitProducer {
    /// The transactional id.
    pub id: TransactionalId,
    /// The transaction timeout.
    pub timeout: Duration,
    /// The current id and epoch of a producer that continues after an error (KIP-360).
    pub expected: Option<Producer>,
    /// An unused producer id, in case one is needed.
    pub fresh: ProducerId,
}

/// AddPartitionsToTxn: a transaction is about to write to partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitions {
    /// The transactional id.
    pub id: TransactionalId,
    /// The producer, with its epoch.
    pub producer: Producer,
    /// The partitions.
    pub partitions: BTreeSet<TopicPartition>,
}

/// A partition's leader asks whether a transaction may write there (KIP-890).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifyPartitions {
    /// The transactional id.
    pub id: TransactionalId,
    /// The producer, with its epoch.
    pub producer: Producer,
    /// The partitions.
    pub partitions: BTreeSet<TopicPartition>,
}

/// EndTxn: a producer ends its transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndTransaction {
    /// The transactional id.
    pub id: TransactionalId,
    /// The producer, with its epoch.
    pub producer: Producer,
    /// The outcome of the transaction.
    pub outcome: Outcome,
    /// The producer id and epoch for the next transaction; `None` if they do not change
    /// (`transaction.version` below 2).
    pub next: Option<Producer>,
}

/// Describes a transactional id for an administrator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeTransaction {
    /// The transactional id.
    pub id: TransactionalId,
}

/// Lists the transactional ids for an administrator. Every coordinator is asked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListTransactions {
    /// The states to list, by Kafka's names; empty for all.
    pub states: Vec<String>,
    /// The producers to list; empty for all.
    pub producers: BTreeSet<ProducerId>,
    /// If set, lists only transactions that have been open for longer than this.
    pub open_for: Option<Duration>,
}

/// The description of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// The transactional id.
    pub id: TransactionalId,
    /// The state of the id, or an error if it is unknown.
    pub found: Result<Transaction, ErrorCode>,
}

/// The transactional ids of a coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    /// Set if the ids are not available.
    pub error: ErrorCode,
    /// Each id, with its producer and its state.
    pub transactions: Vec<(TransactionalId, ProducerId, State)>,
}

requests! {
    (Clone, Debug, PartialEq, Eq)
    /// Returns the producer id and epoch to use from now on.
    InitProducer => Result<Producer, ErrorCode>;
    /// Adds partitions to a transaction. The reply is sent once they are recorded.
    AddPartitions => Result<(), ErrorCode>;
    /// Returns the partitions that the transaction may not write to.
    VerifyPartitions => Result<BTreeSet<TopicPartition>, ErrorCode>;
    /// Ends a transaction. Once the outcome is decided, returns the producer id and epoch for the
    /// next transaction.
    EndTransaction => Result<Producer, ErrorCode>;
    /// Describes a transactional id.
    DescribeTransaction => Described;
    /// Lists the transactional ids of this coordinator.
    ListTransactions => TransactionListing;
}

impl Request {
    /// Returns the transactional id, which determines the coordinator. `None` if every coordinator
    /// is asked.
    pub fn id(&self) -> Option<&TransactionalId> {
        match self {
            Self::InitProducer(request) => Some(&request.id),
            Self::AddPartitions(request) => Some(&request.id),
            Self::VerifyPartitions(request) => Some(&request.id),
            Self::EndTransaction(request) => Some(&request.id),
            Self::DescribeTransaction(request) => Some(&request.id),
            Self::ListTransactions(_) => None,
        }
    }

    /// Returns the error reply to this request.
    pub fn refused(self, error: ErrorCode) -> Reply {
        match self {
            Self::InitProducer(_) => Reply::InitProducer(Err(error)),
            Self::AddPartitions(_) => Reply::AddPartitions(Err(error)),
            Self::VerifyPartitions(_) => Reply::VerifyPartitions(Err(error)),
            Self::EndTransaction(_) => Reply::EndTransaction(Err(error)),
            Self::DescribeTransaction(request) => {
                Reply::DescribeTransaction(Described { id: request.id, found: Err(error) })
            }
            Self::ListTransactions(_) => {
                Reply::ListTransactions(TransactionListing { error, transactions: Vec::new() })
            }
        }
    }
}

impl Reply {
    /// Replaces a successful reply with `error`, because the records that it depends on were not
    /// stored.
    pub fn refused(self, error: ErrorCode) -> Self {
        match self {
            Self::InitProducer(_) => Self::InitProducer(Err(error)),
            Self::AddPartitions(_) => Self::AddPartitions(Err(error)),
            Self::VerifyPartitions(_) => Self::VerifyPartitions(Err(error)),
            Self::EndTransaction(_) => Self::EndTransaction(Err(error)),
            Self::DescribeTransaction(described) => {
                Self::DescribeTransaction(Described { found: Err(error), ..described })
            }
            Self::ListTransactions(_) => {
                Self::ListTransactions(TransactionListing { error, transactions: Vec::new() })
            }
        }
    }
}
