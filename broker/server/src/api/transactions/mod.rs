//! The transaction APIs, one file each.
//!
//! As with groups, the rules are in the state machine ([`txn`](engine::txn)), and the differences
//! between versions are here.

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod describe_transactions;
mod end_txn;
mod init_producer_id;
mod list_transactions;
mod txn_offset_commit;
mod write_txn_markers;

use engine::txn::Producer;
use protocol::ErrorCode;
use protocol::ids::{ProducerEpoch, ProducerId};
use protocol::messages::{self, ProducerId as WireProducerId};

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AddOffsetsToTxnRequest>(),
    entry::<messages::AddPartitionsToTxnRequest>(),
    entry::<messages::DescribeTransactionsRequest>(),
    entry::<messages::EndTxnRequest>(),
    entry::<messages::InitProducerIdRequest>(),
    entry::<messages::ListTransactionsRequest>(),
    entry::<messages::TxnOffsetCommitRequest>(),
    entry::<messages::WriteTxnMarkersRequest>(),
];

fn producer(id: WireProducerId, epoch: i16) -> Producer {
    Producer { id: ProducerId(id.0), epoch: ProducerEpoch(epoch) }
}

/// Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that do not support the newer
/// error (KIP-588).
fn compatible_error(error: ErrorCode, knows_fenced: bool) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if !knows_fenced => ErrorCode::InvalidProducerEpoch,
        other => other,
    }
}
