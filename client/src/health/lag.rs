//! The lag of a group in a partition, in records.

use protocol::ids::Offset;

use crate::admin::OffsetBounds;

/// Returns the lag at a committed offset. A share group passes the number of its `unfinished`
/// records too, and needs no offset. The lag is `None` if the end of the partition is unknown, or
/// if it has records and the group has no position in it.
pub fn lag(
    committed: Option<Offset>,
    unfinished: Option<i64>,
    bounds: OffsetBounds,
) -> Option<i64> {
    let end = bounds.end?;
    if bounds.start == Some(end) {
        return Some(0);
    }
    let start = bounds.start.unwrap_or(Offset::ZERO);
    let from = committed.or(unfinished.and(Some(start)))?;
    Some(unread(from, (start, end)).min(unfinished.unwrap_or(i64::MAX)))
}

/// Returns the number of records from an offset to the end of a log. Deleted records do not count,
/// and the offset may be past the end.
pub fn unread(from: Offset, (start, end): (Offset, Offset)) -> i64 {
    (end.get() - from.max(start).get()).max(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_counts_only_records_that_exist() {
        for (committed, unfinished, start, expected, claim) in [
            (Some(3), None, 0, Some(7), "the records after the offset count"),
            (Some(3), None, 8, Some(2), "deleted records do not count"),
            (Some(12), None, 0, Some(0), "there is no lag beyond the end"),
            (None, None, 0, None, "without a committed offset it is unknown"),
            (None, None, 10, Some(0), "an empty partition has no lag"),
            (Some(3), Some(4), 0, Some(4), "finished records do not count"),
            (None, Some(4), 8, Some(2), "deleted records are not unfinished"),
        ] {
            let bounds = OffsetBounds { start: Some(Offset(start)), end: Some(Offset(10)) };
            assert_eq!(lag(committed.map(Offset), unfinished, bounds), expected, "{claim}");
        }
    }
}
