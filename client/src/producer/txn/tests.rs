//! Tests of the transaction state that a producer and its sender share, without a cluster.

use std::sync::Arc;

use protocol::ids::{
    PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName, TopicPartition,
};
use tokio::time::Instant;

use super::*;
use crate::cluster::{Cluster, ClusterOptions};
use crate::producer::sender::Sender;
use crate::producer::{Identity, ProducerOptions, Record};

/// Creates a producer state with an open transaction and one record. No sender is running, so the
/// record stays queued.
fn shared() -> Arc<Shared> {
    let cluster = Cluster::lazily(ClusterOptions::new(Vec::new()));
    let transactional_id = Some("bank".into());
    let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
    let shared = Shared::new(cluster, options, None).expect("the options are valid");
    shared.state.lock().begin(session(0));
    Arc::new(shared)
}

fn session(epoch: i16) -> Session {
    let identity = Identity { id: ProducerId(1), epoch: ProducerEpoch(epoch) };
    Session { identity, version: TransactionVersion::One }
}

fn coins() -> TopicPartition {
    let topic = TopicName::new("coins").expect("a valid name");
    TopicPartition { topic, partition: PartitionIndex(0) }
}

impl State {
    /// Begins a transaction and adds a record.
    fn begin(&mut self, current: Session) {
        let transaction = self.transaction().expect("it is transactional");
        transaction.initialized(current);
        transaction.begin().expect("the producer is initialized");
        let record = Record::new(coins().topic, "coin");
        self.batches.append(Instant::now(), TimestampMs(0), &coins(), &record, None);
    }

    fn commit(&mut self) -> Result<Option<Session>, Error> {
        let transaction = self.transaction()?;
        transaction.close()?;
        transaction.commit()
    }
}

/// Regression test: if the lock was released between removing a batch and recording its error, a
/// commit saw neither.
#[test]
fn a_lost_record_fails_the_commit() {
    let lost = Error::refused("write", ErrorCode::MessageTooLarge, None);
    let waiting = shared();
    let mut state = waiting.state.lock();
    assert_eq!(state.abandon(|_| true, &lost).len(), 1);
    assert_eq!(state.commit(), Err(lost.clone()));

    let sent = shared();
    let mut state = sent.state.lock();
    let batch = state.batches.queue(&coins()).take(None).expect("there is a record");
    state.fail_batch(&batch, true, &lost);
    assert_eq!(state.commit(), Err(lost));
}

/// Regression test: if the lock was released between the abort and removing the record, the record
/// was sent in the next transaction.
#[test]
fn an_aborted_transaction_leaves_no_records_for_the_next() {
    let shared = shared();
    let mut state = shared.state.lock();
    let (current, unsent) = state.abort().expect("it is open");
    assert_eq!((current, unsent.len()), (None, 1), "the coordinator does not know it");
    assert!(state.batches.is_idle());
}

/// A late response could make the next transaction write to an unregistered partition, or fail with
/// an error from the old epoch.
#[test]
fn late_responses_for_an_aborted_transaction_do_not_affect_the_next() {
    let shared = shared();
    let mut sender = Sender::new(Arc::clone(&shared));
    let mut state = shared.state.lock();
    state.abort().expect("it is open");
    state.begin(session(1));
    drop(state);
    let has = || shared.state.lock().transaction().is_ok_and(|known| known.has(&coins()));

    let fenced = Error::refused("write", ErrorCode::ProducerFenced, None);
    sender.partitions_added(session(0).identity, vec![coins()], Err(fenced));
    assert!(!shared.state.lock().batches.is_idle(), "the record is still queued");
    sender.partitions_added(session(0).identity, vec![coins()], Ok(()));
    assert!(!has());
    sender.partitions_added(session(1).identity, vec![coins()], Ok(()));
    assert!(has());
}
