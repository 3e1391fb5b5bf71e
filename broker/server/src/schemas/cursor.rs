//! Positions in `_schemas`. Two logs with the same leader epoch at an offset are equal up to there
//! (KIP-101).

use protocol::extension::SchemaCursor;
use protocol::ids::{LeaderEpoch, Offset};

use crate::logs::hosted::Partition;

/// Returns the cursor before the record at an offset.
pub(super) fn at(partition: &Partition, offset: Offset) -> SchemaCursor {
    let epoch = partition.log().epochs().epoch_at(offset.plus(-1)).unwrap_or(LeaderEpoch::NONE);
    SchemaCursor { topic: partition.topic_id().0, offset: offset.get(), epoch: epoch.get() }
}

/// Returns the offset of a cursor, if the log has the same records before it as the cursor's owner
/// has read.
pub(super) fn find(partition: &Partition, cursor: SchemaCursor) -> Option<Offset> {
    let offsets = partition.offsets();
    let offset = Offset(cursor.offset);
    let is_within = (offsets.start..=offsets.end).contains(&offset);
    (is_within && at(partition, offset) == cursor).then_some(offset)
}
