//! The APIs that write, read and delete records.

mod delete_records;
mod describe_producers;
mod fetch;
mod fetch_sessions;
pub(super) mod leader_hints;
mod list_offsets;
mod offset_for_leader_epoch;
pub(super) mod produce;
pub(super) mod resources;
mod writer;

use protocol::{Isolation, messages};

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::DeleteRecordsRequest>(),
    entry::<messages::DescribeProducersRequest>(),
    entry::<messages::FetchRequest>(),
    entry::<messages::ListOffsetsRequest>(),
    entry::<messages::OffsetForLeaderEpochRequest>(),
    entry::<messages::ProduceRequest>(),
];

/// Decodes an isolation level. An unknown one counts as the stricter level.
fn isolation(level: i8) -> Isolation {
    Isolation::from_code(level).unwrap_or(Isolation::ReadCommitted)
}
