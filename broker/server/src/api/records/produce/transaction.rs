//! Makes sure that transactional records belong to a transaction that is open (KIP-890).

use std::collections::BTreeSet;

use engine::machine::MarkerCursor;
use engine::txn::VerifyPartitions;
use protocol::ErrorCode;
use protocol::ids::ProducerId;

use super::{ProduceContext, TopicAppend};
use crate::logs::hosted::Partition;

/// The first version whose clients understand TRANSACTION_ABORTABLE (KIP-890).
const ABORTABLE_SINCE: i16 = 11;
/// The first version whose producers add partitions to a transaction implicitly (KIP-890).
const TXN_V2_SINCE: i16 = 12;

impl ProduceContext {
    /// Returns the producer, and the partitions that its transaction has not written to yet. The
    /// coordinator must know about these partitions. Otherwise, it would write no marker to them,
    /// and their consumers would wait forever (KIP-890).
    pub(super) fn partitions_to_verify(
        &self,
        topics: &mut [TopicAppend],
    ) -> Option<VerifyPartitions> {
        let id = self.transaction.clone()?;
        let mut partitions = BTreeSet::new();
        let mut producer = None;
        for requested in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            let Ok(prepared) = &mut requested.prepared else { continue };
            let Some(writer) = prepared.records.transaction() else { continue };
            let partition = match prepared.hosted.lock() {
                Ok(partition) => partition,
                // If the disk recovered before the append, the unverified records would get the
                // fatal INVALID_TXN_STATE.
                Err(code) => {
                    prepared.verified_at = Some(Err(code));
                    continue;
                }
            };
            if partition.has_open(writer) {
                continue;
            }
            // A broker without a lease may not reach the coordinator, and must redirect the client.
            let lease = self.broker.node.peers.lease.current();
            let cursor = partition.leader_under(&lease).and_then(|_| partition.marker_cursor());
            if cursor.is_ok() {
                partitions.insert(prepared.hosted.id.clone());
                producer = Some(writer);
            }
            prepared.verified_at = Some(cursor);
        }
        Some(VerifyPartitions { id, producer: producer?, partitions })
    }

    /// Asks the coordinator about the partitions that [`Self::partitions_to_verify`] has returned,
    /// and refuses their records if that fails.
    pub(super) async fn verify(&self, requested: VerifyPartitions, topics: &mut [TopicAppend]) {
        let adds = self.version >= TXN_V2_SINCE;
        let tenant = &self.quota_owner.tenant;
        let code =
            match self.broker.coordinators.add_or_verify_transaction(tenant, requested, adds).await
            {
                Ok(()) => return,
                // TRANSACTION_ABORTABLE lets the client abort and continue. Older clients get
                // INVALID_TXN_STATE, which is fatal.
                Err(ErrorCode::InvalidTxnState) if self.version >= ABORTABLE_SINCE => {
                    ErrorCode::TransactionAbortable
                }
                Err(other) => other,
            };
        for topic in topics.iter_mut() {
            topic.refuse_unverified(code);
        }
    }

    /// Checks that the transaction has not ended since the broker asked the coordinator to verify
    /// it.
    pub(super) fn check_not_ended(
        &self,
        partition: &Partition,
        since: MarkerCursor,
        producer: ProducerId,
    ) -> Result<(), ErrorCode> {
        // Producers that add partitions implicitly have a new epoch for each transaction, which
        // fences late records.
        let is_checked = self.version < TXN_V2_SINCE;
        if is_checked && partition.may_have_ended_since(since, producer) {
            // The client retries, and the coordinator is asked again.
            return Err(ErrorCode::NotEnoughReplicas);
        }
        Ok(())
    }
}

impl TopicAppend {
    /// Refuses the partitions that the transaction has not written to yet.
    fn refuse_unverified(&mut self, code: ErrorCode) {
        for requested in &mut self.partitions {
            let Ok(prepared) = &mut requested.prepared else { continue };
            // An earlier error stays: the coordinator was not asked about that partition.
            if let Some(Ok(_)) = prepared.verified_at {
                prepared.verified_at = Some(Err(code));
            }
        }
    }
}
