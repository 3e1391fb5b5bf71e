//! Extracts a stored batch's producer data, for [`Producers`](crate::producer::Producers).

use protocol::batch::{BatchError, BatchHeader, RecordBatch};
use protocol::control::EndTransactionMarker;

use crate::producer::{Kind, ProducedBatch};

/// Returns the producer data of a data batch, which is all in the header.
pub(super) fn of_data(header: &BatchHeader) -> ProducedBatch {
    ProducedBatch {
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        base_offset: header.base_offset,
        last_offset_delta: header.last_offset_delta,
        max_timestamp: header.max_timestamp,
        kind: Kind::Data { transactional: header.is_transactional() },
    }
}

/// Returns the producer data of any batch, or `None` for a control batch that ends no transaction
/// (the type is in its record).
///
/// # Errors
/// If the record of a control batch cannot be read.
pub(super) fn of_batch(
    header: &BatchHeader,
    batch: &RecordBatch,
) -> Result<Option<ProducedBatch>, BatchError> {
    let data = of_data(header);
    if !header.is_control() {
        return Ok(Some(data));
    }
    let marker = EndTransactionMarker::of_batch(batch)?;
    Ok(marker.map(|marker| ProducedBatch { kind: Kind::Marker(marker), ..data }))
}
