//! `sapwood txn …`

mod abort;
mod describe;
mod find_hanging;
mod list;
mod producers;
mod terminate;

use std::io::Write;

use clap::Subcommand;
use client::admin::{Admin, TransactionDescription};
use client::error::Error;
use protocol::ids::TimestampMs;

use crate::complete;
use crate::failure::Failure;

/// Manage transactions.
#[derive(Debug, Subcommand)]
pub enum Txn {
    /// List transactional ids, with the state of their transactions and how long they have been
    /// open
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Describe transactional ids
    Describe(describe::Describe),
    /// Show the producers of partitions, and their open transactions
    Producers(producers::Producers),
    /// Find transactions that are open in a partition and that no coordinator will end
    FindHanging(find_hanging::FindHanging),
    /// Make the coordinator abort an open transaction and fence its producer
    Terminate(terminate::Terminate),
    /// Abort a transaction in one partition, without its coordinator
    Abort(abort::Abort),
}

impl Txn {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::List(list) => list.run(out).await,
            Self::Describe(describe) => describe.run(out).await,
            Self::Producers(producers) => producers.run(out).await,
            Self::FindHanging(find) => find.run(out).await,
            Self::Terminate(terminate) => terminate.run(out).await,
            Self::Abort(abort) => abort.run(out).await,
        }
    }
}

/// Returns whether a transaction in this state has begun and is still open in at least one
/// partition.
fn is_open(state: &str) -> bool {
    state == "Ongoing" || state.starts_with("Prepare")
}

/// Returns how long the transaction has been open, in milliseconds, or `None` if it is not open.
fn open_for(described: &TransactionDescription, now: TimestampMs) -> Option<i64> {
    let started = described.started.filter(|_| is_open(&described.state))?;
    Some((now.get() - started.get()).max(0))
}

/// Converts an error to a failure. If the id does not exist, suggests the most similar ids.
async fn with_nearest(admin: &Admin, typed: &str, error: Error) -> Failure {
    Failure::with_nearest(error, typed, complete::transactional_ids(admin.clone())).await
}
