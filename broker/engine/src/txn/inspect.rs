//! Lists transactional ids for administrators.

use protocol::ErrorCode;
use protocol::ids::TimestampMs;

use super::input::{ListTransactions, TransactionListing};
use super::machine::Coordinator;
use super::transaction::{State, Transaction};

impl Coordinator {
    /// Returns the ids that match the request.
    pub(super) fn list(&self, wall: TimestampMs, request: &ListTransactions) -> TransactionListing {
        let is_wanted = |transaction: &Transaction| {
            let open_for = wall.get().saturating_sub(transaction.started.get());
            let is_open = matches!(transaction.state, State::Ongoing | State::Preparing(_));
            (request.states.is_empty()
                || request.states.iter().any(|name| name == transaction.state.name()))
                && (request.producers.is_empty()
                    || request.producers.contains(&transaction.producer.id))
                && request.open_for.is_none_or(|wanted| {
                    is_open
                        && i128::from(open_for)
                            > i128::try_from(wanted.as_millis()).unwrap_or(i128::MAX)
                })
        };
        let found = self.stored.iter().filter(|(_, transaction)| is_wanted(transaction));
        let transactions =
            found.map(|(id, transaction)| (id.clone(), transaction.producer.id, transaction.state));
        TransactionListing { error: ErrorCode::None, transactions: transactions.collect() }
    }
}
