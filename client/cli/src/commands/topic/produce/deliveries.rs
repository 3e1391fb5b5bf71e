//! Records that were sent, and their outcomes.

use std::collections::VecDeque;
use std::io::Write;

use client::error::Error;
use client::producer::{Delivered, Delivery, Producer};
use client::untrusted::command_line;
use futures::FutureExt;

use crate::failure::Failure;

/// The maximum number of pending deliveries. Beyond that, the command waits for the oldest one.
const DELIVERIES_MAX: usize = 100_000;

/// The records whose outcome is pending.
pub(in crate::commands::topic) struct Deliveries {
    pending: VecDeque<Delivery>,
    /// The number of records that have been written.
    pub(in crate::commands::topic) count: usize,
    /// The transactional id, if there is a transaction.
    transactional_id: Option<String>,
    /// True if the coordinator may have been asked to commit the transaction, which can then no
    /// longer be aborted.
    may_be_committed: bool,
    /// True if the offset of each record is printed.
    verbose: bool,
}

impl Deliveries {
    pub(in crate::commands::topic) fn new(transactional_id: Option<String>, verbose: bool) -> Self {
        let pending = VecDeque::new();
        Self { pending, count: 0, transactional_id, may_be_committed: false, verbose }
    }

    /// Adds a record that was sent. Waits for the oldest ones if there are too many.
    pub(in crate::commands::topic) async fn add(
        &mut self,
        delivery: Delivery,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        self.pending.push_back(delivery);
        while self.pending.len() > DELIVERIES_MAX {
            self.await_oldest(out).await?;
        }
        Ok(())
    }

    /// Reports all outcomes that are known, without waiting for others.
    pub(in crate::commands::topic) fn report_ready(
        &mut self,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        while let Some(first) = self.pending.front_mut() {
            let Some(completed) = first.now_or_never() else { break };
            self.pending.pop_front();
            self.report(&completed?, out)?;
        }
        Ok(out.flush()?)
    }

    /// Sends the remaining records, and waits for all outcomes. Returns the first failure.
    pub(in crate::commands::topic) async fn finish(
        &mut self,
        producer: Producer,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        producer.flush().await;
        let mut outcome = Ok(());
        while self.is_waiting() {
            outcome = outcome.and(self.await_oldest(out).await);
        }
        producer.close().await;
        outcome
    }

    /// Finishes a transaction: commits it if `should_commit` is set, and aborts it otherwise. If
    /// the coordinator did not respond to a commit, the transaction is left alone, since it can no
    /// longer be aborted.
    pub(in crate::commands::topic) async fn finish_transaction(
        &mut self,
        producer: Producer,
        should_commit: bool,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let committed = if should_commit { self.commit(&producer).await } else { Ok(()) };
        match committed {
            Ok(()) if should_commit => return self.finish(producer, out).await,
            Err(error) if self.may_be_committed => {
                return Err(self.with_unknown_outcome(error.into()));
            }
            _ => {}
        }
        self.count = 0;
        self.pending.clear();
        let aborted = producer.abort_transaction().await;
        producer.close().await;
        Ok(committed.and(aborted)?)
    }

    async fn commit(&mut self, producer: &Producer) -> Result<(), Error> {
        producer.flush().await;
        self.may_be_committed = true;
        let committed = producer.commit_transaction().await;
        self.may_be_committed = committed.as_ref().err().is_none_or(Error::is_retriable);
        committed
    }

    /// Adds details to the failure of a command that ends before all outcomes are known.
    pub(in crate::commands::topic) fn with_unknown_outcome(&self, failure: Failure) -> Failure {
        let id = self.transactional_id.as_ref().filter(|_| self.may_be_committed);
        let Some(id) = id else { return failure };
        failure.context("it is unknown whether the transaction was committed").advise(format!(
            "check with `{}`; write the records again only if it was not",
            command_line("sapwood txn describe", id, "")
        ))
    }

    /// Returns whether any outcome is pending.
    pub(in crate::commands::topic) fn is_waiting(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Waits for the outcome of the oldest record. This is cancel safe: the record stays in the
    /// queue.
    pub(in crate::commands::topic) async fn await_oldest(
        &mut self,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let Some(first) = self.pending.front_mut() else { return Ok(()) };
        let completed = first.await;
        self.pending.pop_front();
        self.report(&completed?, out)
    }

    fn report(
        &mut self,
        delivered: &Delivered,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        self.count += 1;
        if self.verbose {
            let offset = delivered.offset.map_or_else(|| "?".into(), |offset| offset.to_string());
            writeln!(out, "{} {offset}", delivered.partition)?;
        }
        Ok(())
    }
}
