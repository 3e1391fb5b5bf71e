//! Imports a transactional id from another cluster, so that its producer continues here without a restart.

use protocol::ErrorCode;

use super::input::{ImportProducer, Reply};
use super::machine::{Coordinator, Response};
use super::records::Record;
use super::transaction::{State, Transaction};
use crate::machine::{Now, Out};

impl Coordinator {
    pub(super) fn import(
        &mut self,
        now: Now,
        request: &ImportProducer,
        out: &mut Out<Self>,
    ) -> Response {
        let ImportProducer { id, producer, timeout, outcome } = request;
        let is_open = |known: &Transaction| !known.partitions.is_empty();
        if self.stored.get(id).is_some_and(is_open) {
            return Response::Now(Reply::ImportProducer(Err(ErrorCode::ConcurrentTransactions)));
        }
        self.previous_producers.remove(id);
        let state = outcome.map_or(State::Empty, State::Complete);
        let value = Transaction { state, ..Transaction::empty(*producer, *timeout, now.wall) };
        out.record(Record { id: id.clone(), value: Some(value) });
        Response::Committed(Reply::ImportProducer(Ok(())))
    }
}
