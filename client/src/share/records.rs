//! Picks the acquired records from the batches of a response.

use std::ops::Range;

use protocol::batch::{BatchError, batches};
use protocol::ids::{TopicId, TopicPartition};
use protocol::messages::share_fetch_response::PartitionData;

use super::session::Exchange;
use super::{AcknowledgeType, Delivery};
use crate::consumer::Record;
use crate::error::Error;

/// Adds the acquired records to `received`. `acknowledge` gets the acquired offsets without a
/// record: gaps, or the rest after a damaged batch.
pub(super) fn decode(
    &Exchange { leader, requested_at, .. }: &Exchange,
    (topic, partition): (TopicId, &TopicPartition),
    result: PartitionData,
    received: &mut Vec<Delivery>,
    mut acknowledge: impl FnMut(Range<i64>, AcknowledgeType),
) -> Result<(), Error> {
    let acquired = result.acquired_records.iter().map(|record| {
        (record.first_offset..record.last_offset.saturating_add(1), record.delivery_count)
    });
    let mut acquired = acquired.peekable();
    let decoded = batches(result.records.unwrap_or_default()).try_for_each(
        |batch| -> Result<(), BatchError> {
            let batch = batch?;
            let header = batch.header();
            batch.verify_crc()?;
            for record in batch.records()?.take_while(|_| !header.is_control()) {
                let protocol::batch::Record { offset, timestamp, key, value, headers } = record?;
                while let Some((passed, _)) =
                    acquired.next_if(|(range, _)| range.end <= offset.get())
                {
                    if !passed.is_empty() {
                        acknowledge(passed, AcknowledgeType::Gap);
                    }
                }
                let Some((range, count)) = acquired.peek_mut() else { break };
                if range.start < offset.get() {
                    acknowledge(range.start..offset.get(), AcknowledgeType::Gap);
                } else if range.start > offset.get() {
                    continue;
                }
                range.start = offset.get() + 1;
                let leader_epoch = header.partition_leader_epoch;
                let timestamp_type = header.timestamp_type();
                let record = Record {
                    partition: partition.clone(),
                    offset,
                    leader_epoch,
                    timestamp,
                    timestamp_type,
                    key,
                    value,
                    headers,
                };
                received.push(Delivery { record, count: *count, requested_at, leader, topic });
            }
            Ok(())
        },
    );
    let acknowledge_type =
        if decoded.is_ok() { AcknowledgeType::Gap } else { AcknowledgeType::Release };
    for (range, _) in acquired.filter(|(range, _)| !range.is_empty()) {
        acknowledge(range, acknowledge_type);
    }
    decoded.map_err(|error| {
        Error::refused(
            format!("read {partition}"),
            protocol::ErrorCode::InvalidRecord,
            Some(&error.to_string()),
        )
    })
}
