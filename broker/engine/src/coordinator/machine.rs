//! The interface of a state machine whose log is a partition.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::control::EndTransactionMarker;
use protocol::fields::FieldError;
use protocol::ids::TopicName;

use crate::group;
use crate::machine::fields::Encoded;
use crate::machine::{BatchKind, Machine, MarkerCursor, Producer, Ticket};
use crate::{share, txn};

/// The interface that is needed to run a state machine on a partition, in addition to [`Machine`].
pub trait PartitionMachine:
    Machine<Input: Clone + Debug + Send, Output: Debug + Send> + Debug + Send + Sized
{
    /// The configuration of the machine.
    type Config: Clone + Debug + Send + Sync;

    /// The name of the machine in log messages.
    const NAME: &'static str;

    /// The topic that stores the machine's records.
    const TOPIC: &'static str;

    /// Creates a machine that has seen no records.
    fn new(config: Self::Config) -> Self;

    /// Returns the maximum time that a reply may wait for the log.
    fn reply_timeout(config: &Self::Config) -> Duration;

    /// Encodes a record.
    fn encode(record: &Self::Record) -> Encoded;

    /// Decodes a record. Returns `None` if this release does not know its kind.
    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self::Record>, FieldError>;

    /// Returns the kind of batch that a record is written in. All records of one decision have the
    /// same kind.
    fn batch_kind(_: &Self::Record) -> BatchKind {
        BatchKind::Plain
    }

    /// Converts a record that was found within a transaction. Returns `None` if it is not valid in
    /// a transaction.
    fn staged(_: Self::Record, _: Producer) -> Option<Self::Record> {
        None
    }

    /// Returns the record for the end of a transaction, or `None` if the machine ignores
    /// transaction markers.
    fn ended(_: Producer, _: EndTransactionMarker) -> Option<Self::Record> {
        None
    }

    /// Returns the input for a tick. Old data expires only if the wall clock can be trusted.
    fn tick(is_clock_trusted: bool) -> Self::Input;

    /// Returns the input that reports deleted topics, or `None` if the machine ignores topic
    /// deletions.
    fn topics_deleted(_: Vec<TopicName>) -> Option<Self::Input> {
        None
    }

    /// Returns the input that reports topics that have entered or left the trash, or `None` if the
    /// machine ignores them.
    fn topics_moved(_: Vec<group::TopicMove>) -> Option<Self::Input> {
        None
    }

    /// Returns the topics that the machine's state refers to. Some of them may have been deleted
    /// while there was no coordinator.
    fn topics(&self) -> BTreeSet<&TopicName> {
        BTreeSet::new()
    }

    /// Returns the stored ids that count against the limits of tenants, each with an estimate of
    /// its memory in bytes.
    fn footprints(&self) -> Vec<(Arc<str>, usize)> {
        Vec::new()
    }

    /// Returns the ids whose footprints may have changed since the last call, or since the replay.
    fn take_resized(&mut self) -> Vec<Arc<str>> {
        Vec::new()
    }

    /// Returns an input's transaction, and when it was verified as open. The input is refused if
    /// the transaction may have ended since.
    fn verified(_: &Self::Input) -> Option<(Producer, MarkerCursor)> {
        None
    }

    /// Returns the input's ticket: the id that matches a request with its reply. Returns `None` if
    /// the input is not a request.
    fn request_ticket(input: &Self::Input) -> Option<Ticket>;

    /// Returns the ticket of the request that this output answers. Returns `None` if the output is
    /// not a reply.
    fn reply_ticket(output: &Self::Output) -> Option<Ticket>;

    /// Returns the error reply to an input that never reached a machine, if a client is waiting for
    /// one.
    fn refusal(input: Self::Input, error: ErrorCode) -> Option<Self::Output>;

    /// Replaces a successful output with `error`. Returns `None` if the output is dropped instead.
    fn refused(output: Self::Output, error: ErrorCode) -> Option<Self::Output>;

    /// Drops the machine, and answers all waiting requests with `error`.
    fn abandon(self, error: ErrorCode) -> Vec<Self::Output>;

    /// Returns the number of group generations that have started since the machine was created.
    fn generations(&self) -> u64 {
        0
    }
}

impl PartitionMachine for group::Coordinator {
    type Config = group::GroupConfig;

    const NAME: &'static str = "group coordinator";
    const TOPIC: &'static str = TopicName::CONSUMER_OFFSETS;

    fn new(config: Self::Config) -> Self {
        Self::new(config)
    }

    fn reply_timeout(config: &Self::Config) -> Duration {
        config.commit_timeout
    }

    fn encode(record: &group::Record) -> Encoded {
        record.encode()
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<group::Record>, FieldError> {
        group::Record::decode(key, value)
    }

    fn batch_kind(record: &group::Record) -> BatchKind {
        record.batch_kind()
    }

    fn staged(record: group::Record, producer: Producer) -> Option<group::Record> {
        record.staged(producer)
    }

    fn ended(producer: Producer, marker: EndTransactionMarker) -> Option<group::Record> {
        Some(group::Record::Ended { producer, marker })
    }

    fn tick(is_clock_trusted: bool) -> group::Input {
        if is_clock_trusted { group::Input::Tick } else { group::Input::TickWithoutWallClock }
    }

    fn topics_deleted(topics: Vec<TopicName>) -> Option<group::Input> {
        Some(group::Input::TopicsDeleted(topics))
    }

    fn topics_moved(moves: Vec<group::TopicMove>) -> Option<group::Input> {
        Some(group::Input::TopicsMoved(moves))
    }

    fn topics(&self) -> BTreeSet<&TopicName> {
        self.topics()
    }

    fn footprints(&self) -> Vec<(Arc<str>, usize)> {
        self.stored()
            .groups()
            .map(|(id, _)| (Arc::clone(id.shared()), self.footprint(id)))
            .collect()
    }

    fn take_resized(&mut self) -> Vec<Arc<str>> {
        self.take_resized().iter().map(|id| id.as_str().into()).collect()
    }

    fn verified(input: &group::Input) -> Option<(Producer, MarkerCursor)> {
        match input {
            group::Input::Request(_, group::Request::StageOffsets(staged)) => {
                Some((staged.producer, staged.verified_at?))
            }
            _ => None,
        }
    }

    fn request_ticket(input: &group::Input) -> Option<Ticket> {
        input.ticket()
    }

    fn reply_ticket(output: &group::Output) -> Option<Ticket> {
        Some(output.ticket)
    }

    fn refusal(input: group::Input, error: ErrorCode) -> Option<group::Output> {
        match input {
            group::Input::Request(ticket, request) => {
                Some(group::Output { ticket, reply: request.refused(error) })
            }
            group::Input::TopicsDeleted(_)
            | group::Input::TopicsMoved(_)
            | group::Input::Tick
            | group::Input::TickWithoutWallClock => None,
        }
    }

    fn refused(output: group::Output, error: ErrorCode) -> Option<group::Output> {
        Some(group::Output { ticket: output.ticket, reply: output.reply.refused(error) })
    }

    fn abandon(self, error: ErrorCode) -> Vec<group::Output> {
        self.abandon(error)
    }

    fn generations(&self) -> u64 {
        self.generations()
    }
}

impl PartitionMachine for txn::Coordinator {
    type Config = txn::TransactionConfig;

    const NAME: &'static str = "transaction coordinator";
    const TOPIC: &'static str = TopicName::TRANSACTION_STATE;

    fn new(config: Self::Config) -> Self {
        Self::new(config)
    }

    fn reply_timeout(config: &Self::Config) -> Duration {
        config.reply_timeout
    }

    fn encode(record: &txn::Record) -> Encoded {
        record.encode()
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<txn::Record>, FieldError> {
        txn::Record::decode(key, value)
    }

    fn tick(is_clock_trusted: bool) -> txn::Input {
        if is_clock_trusted { txn::Input::Tick } else { txn::Input::TickWithoutWallClock }
    }

    fn footprints(&self) -> Vec<(Arc<str>, usize)> {
        self.stored().keys().map(|id| (Arc::clone(id.shared()), self.footprint(id))).collect()
    }

    fn take_resized(&mut self) -> Vec<Arc<str>> {
        self.take_resized().iter().map(|id| id.as_str().into()).collect()
    }

    fn request_ticket(input: &txn::Input) -> Option<Ticket> {
        match input {
            txn::Input::Request(ticket, _) => Some(*ticket),
            txn::Input::Written(..) | txn::Input::Tick | txn::Input::TickWithoutWallClock => None,
        }
    }

    fn reply_ticket(output: &txn::Output) -> Option<Ticket> {
        match output {
            txn::Output::Reply(ticket, _) => Some(*ticket),
            txn::Output::Markers(_) => None,
        }
    }

    fn refusal(input: txn::Input, error: ErrorCode) -> Option<txn::Output> {
        match input {
            txn::Input::Request(ticket, request) => {
                Some(txn::Output::Reply(ticket, request.refused(error)))
            }
            txn::Input::Written(..) | txn::Input::Tick | txn::Input::TickWithoutWallClock => None,
        }
    }

    /// Transaction markers are dropped if the decision to commit or abort was not stored. The
    /// machine requests them again.
    fn refused(output: txn::Output, error: ErrorCode) -> Option<txn::Output> {
        match output {
            txn::Output::Reply(ticket, reply) => {
                Some(txn::Output::Reply(ticket, reply.refused(error)))
            }
            txn::Output::Markers(_) => None,
        }
    }

    fn abandon(self, error: ErrorCode) -> Vec<txn::Output> {
        self.abandon(error)
    }
}

impl PartitionMachine for share::Coordinator {
    type Config = share::ShareConfig;

    const NAME: &'static str = "share coordinator";
    const TOPIC: &'static str = TopicName::SHARE_GROUP_STATE;

    fn new(config: Self::Config) -> Self {
        Self::new(config)
    }

    fn reply_timeout(config: &Self::Config) -> Duration {
        config.reply_timeout
    }

    fn encode(record: &share::Record) -> Encoded {
        record.encode()
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<share::Record>, FieldError> {
        share::Record::decode(key, value)
    }

    fn tick(_: bool) -> share::Input {
        share::Input::Tick
    }

    fn request_ticket(input: &share::Input) -> Option<Ticket> {
        match input {
            share::Input::Request(ticket, ..) | share::Input::Checkpoint(ticket, ..) => {
                Some(*ticket)
            }
            share::Input::Tick => None,
        }
    }

    fn reply_ticket(output: &share::Output) -> Option<Ticket> {
        Some(output.0)
    }

    fn refusal(input: share::Input, error: ErrorCode) -> Option<share::Output> {
        Self::request_ticket(&input).map(|ticket| share::Output(ticket, Err(error)))
    }

    fn refused(output: share::Output, error: ErrorCode) -> Option<share::Output> {
        Some(share::Output(output.0, Err(error)))
    }

    fn abandon(self, _: ErrorCode) -> Vec<share::Output> {
        Vec::new()
    }
}
