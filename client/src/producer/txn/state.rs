//! The producer-side state of a transaction.
//!
//! ```text
//!   New ──init──► Ready ──begin──► Open ──close──► Closed ──commit──► Ending ──► Ready
//!                                  ▲  └───────────────┴──────abort──────▲  │
//!                                  └────────────── cannot commit ──────────┘       any ──fenced──► Lost
//! ```
//!
//! The protocol has two versions (KIP-890). In the first, a producer registers partitions with the
//! coordinator before it writes to them, and keeps its epoch. In the second, the partition leaders
//! register them, and each transaction has its own epoch.
//!
//! The logic is pure: one call returns the request to make, and another takes the response.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::TopicPartition;

use super::is_fatal;
use crate::error::Error;
use crate::producer::Identity;

/// The version of the transaction protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransactionVersion {
    One,
    Two,
}

impl TransactionVersion {
    /// Returns the highest API version that a request may use. `v1_max` is the limit under
    /// transaction version 1.
    pub(super) const fn limit(self, v1_max: i16) -> i16 {
        match self {
            Self::One => v1_max,
            Self::Two => i16::MAX,
        }
    }
}

/// The identity in requests to the coordinator, with the transaction version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Session {
    pub(super) identity: Identity,
    pub(super) version: TransactionVersion,
}

/// The state of a transaction.
#[derive(Debug)]
pub(in crate::producer) struct Transaction {
    phase: Phase,
    session: Option<Session>,
    /// True if the coordinator may know of the transaction, so that it must be ended.
    is_started: bool,
    /// The partitions that are registered with the coordinator (transaction version 1 only).
    partitions: BTreeSet<TopicPartition>,
}

#[derive(Clone, Debug)]
enum Phase {
    New,
    Ready,
    /// Accepts records. If it has an error, it can only be aborted.
    Open(Option<Error>),
    /// Accepts no more records, and will be committed once its pending records are written.
    Closed(Option<Error>),
    Ending {
        commits: bool,
    },
    Lost(Error),
}

impl Transaction {
    /// Creates the state of a producer that has not requested an identity yet.
    pub(in crate::producer) const fn new() -> Self {
        Self { phase: Phase::New, session: None, is_started: false, partitions: BTreeSet::new() }
    }

    pub(super) fn may_init(&self) -> Result<(), Error> {
        match self.phase {
            Phase::New => Ok(()),
            _ => Err(self.refusal("init_transactions was already called")),
        }
    }

    pub(super) fn initialized(&mut self, session: Session) {
        self.session = Some(session);
        self.phase = Phase::Ready;
    }

    pub(super) fn begin(&mut self) -> Result<(), Error> {
        match self.phase {
            Phase::Ready => {
                self.phase = Phase::Open(None);
                Ok(())
            }
            Phase::New => Err(self.refusal("init_transactions must be called first")),
            _ => Err(self.refusal("the previous transaction has not ended")),
        }
    }

    /// Returns an error if records cannot be sent now.
    pub(in crate::producer) fn check_accepts_records(&self) -> Result<(), Error> {
        match &self.phase {
            Phase::Open(None) => Ok(()),
            Phase::Open(Some(failure)) | Phase::Closed(Some(failure)) => Err(failure.clone()),
            Phase::Closed(None) => Err(self.refusal("the transaction is being committed")),
            _ => Err(self.refusal("records can only be sent within a transaction")),
        }
    }

    /// Records that a request is about to register the transaction with the coordinator. Returns
    /// the identity for the request.
    pub(super) fn touch(&mut self) -> Result<Session, Error> {
        self.check_accepts_records()?;
        self.is_started = true;
        Ok(self.session.expect("a transaction begins after init_transactions"))
    }

    /// Records that batches are being sent, or that partitions are being added to the transaction.
    pub(in crate::producer) fn record_sent(&mut self) {
        self.is_started = true;
    }

    /// Stops accepting records before a commit. A later record would end up in the next
    /// transaction, or in a hanging one.
    pub(super) fn close(&mut self) -> Result<(), Error> {
        match &mut self.phase {
            Phase::Open(failure) => {
                self.phase = Phase::Closed(failure.take());
                Ok(())
            }
            Phase::Closed(_) | Phase::Ending { commits: true } => Ok(()),
            _ => Err(self.refusal("there is no transaction to commit")),
        }
    }

    /// Starts a commit. Returns the identity for the request, or `None` if the transaction is
    /// empty.
    pub(super) fn commit(&mut self) -> Result<Option<Session>, Error> {
        match &self.phase {
            Phase::Closed(None) | Phase::Ending { commits: true } => Ok(self.end(true)),
            Phase::Closed(Some(failure)) => Err(failure.clone()),
            _ => Err(self.refusal("there is no transaction to commit")),
        }
    }

    /// Starts an abort. Returns the identity for the request, or `None` if the transaction is
    /// empty.
    pub(super) fn abort(&mut self) -> Result<Option<Session>, Error> {
        match self.phase {
            Phase::Open(_) | Phase::Closed(_) | Phase::Ending { commits: false } => {
                Ok(self.end(false))
            }
            Phase::Ending { commits: true } => {
                Err(self.refusal("the transaction may be committed already: retry the commit"))
            }
            _ => Err(self.refusal("there is no transaction to abort")),
        }
    }

    fn end(&mut self, commits: bool) -> Option<Session> {
        if !self.is_started {
            self.phase = Phase::Ready;
            return None;
        }
        self.phase = Phase::Ending { commits };
        self.session
    }

    /// Handles the EndTxn response, which has the identity for the next transaction.
    pub(super) fn ended(&mut self, ended: Result<Session, Error>) -> Result<(), Error> {
        let error = match ended {
            Ok(next) => {
                self.session = Some(next);
                self.phase = Phase::Ready;
                self.is_started = false;
                self.partitions.clear();
                return Ok(());
            }
            Err(error) => error,
        };
        if is_fatal(&error) {
            self.phase = Phase::Lost(error.clone());
        } else if !error.is_retriable() {
            self.phase = Phase::Open(Some(error.clone()));
        }
        Err(error)
    }

    /// Records that part of the transaction is lost, so that it cannot be committed. Only the first
    /// error is kept.
    pub(super) fn record_failure(&mut self, error: &Error) {
        let (Phase::Open(failure) | Phase::Closed(failure)) = &mut self.phase else { return };
        if is_fatal(error) && error.code() != Some(ErrorCode::InvalidProducerEpoch) {
            self.phase = Phase::Lost(error.clone());
        } else {
            // INVALID_PRODUCER_EPOCH is not fatal here: a timeout also changes the epoch, and the
            // producer can then abort and continue.
            failure.get_or_insert_with(|| non_retriable(error));
        }
    }

    /// The producer's identity.
    pub(in crate::producer) fn identity(&self) -> Option<Identity> {
        self.session.map(|session| session.identity)
    }

    /// Returns the highest Produce version that the transaction version allows.
    pub(in crate::producer) fn produce_version_max(&self) -> i16 {
        /// The last version for `transaction.version` 1. Later ones add the partition to the
        /// transaction.
        const PRODUCE_V1_MAX: i16 = 11;
        self.session.map_or(PRODUCE_V1_MAX, |session| session.version.limit(PRODUCE_V1_MAX))
    }

    /// Returns whether records can be sent to a partition.
    pub(in crate::producer) fn has(&self, partition: &TopicPartition) -> bool {
        let adds_itself = |session: Session| session.version == TransactionVersion::Two;
        self.session.is_some_and(adds_itself) || self.partitions.contains(partition)
    }

    /// Records the partitions that the coordinator has added to the transaction.
    pub(in crate::producer) fn added(&mut self, partitions: Vec<TopicPartition>) {
        self.partitions.extend(partitions);
    }

    /// Returns whether the transaction is being aborted, so that nothing needs a retry.
    pub(in crate::producer) fn is_aborting(&self) -> bool {
        matches!(self.phase, Phase::Ending { commits: false })
    }

    fn refusal(&self, what: &str) -> Error {
        match &self.phase {
            Phase::Lost(reason) => reason.clone(),
            _ => Error::Invalid(what.into()),
        }
    }
}

/// Converts an error into one that is not retriable, since the transaction can only be aborted. A
/// caller that got a retriable error, such as a timeout, would retry the commit forever.
fn non_retriable(error: &Error) -> Error {
    if error.is_retriable() {
        let reason = error.to_string();
        Error::refused("commit the transaction", ErrorCode::TransactionAbortable, Some(&reason))
    } else {
        error.clone()
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{ProducerEpoch, ProducerId};

    use super::*;

    /// A record sent during a commit would end up in the next transaction, or in a hanging one.
    #[test]
    fn a_transaction_accepts_no_records_while_it_is_flushed() {
        let mut transaction = Transaction::new();
        let identity = Identity { id: ProducerId(1), epoch: ProducerEpoch(0) };
        transaction.initialized(Session { identity, version: TransactionVersion::Two });
        transaction.begin().expect("the producer is initialized");
        transaction.record_sent();
        transaction.close().expect("it is open");
        assert!(transaction.check_accepts_records().is_err());
        assert!(transaction.touch().is_err(), "nor offsets");
        transaction.record_failure(&Error::refused("write", ErrorCode::MessageTooLarge, None));
        assert!(transaction.commit().is_err(), "a record was lost");
        assert!(transaction.abort().expect("it can be aborted").is_some());
    }

    #[test]
    fn a_commit_that_lost_a_record_to_a_timeout_is_not_retriable() {
        let mut transaction = Transaction::new();
        let identity = Identity { id: ProducerId(1), epoch: ProducerEpoch(0) };
        transaction.initialized(Session { identity, version: TransactionVersion::Two });
        transaction.begin().expect("the producer is initialized");
        transaction.record_sent();
        let late = Error::refused("write", ErrorCode::RequestTimedOut, None);
        assert!(late.is_retriable());
        transaction.record_failure(&late);
        transaction.close().expect("it is open");
        let refused = transaction.commit().expect_err("a record is lost");
        assert!(!refused.is_retriable(), "{refused}");
        assert!(transaction.abort().expect("it can be aborted").is_some());
    }
}
