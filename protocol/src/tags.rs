//! The tags of the fields that Sapwood adds to Kafka's messages (KIP-482). Other software skips
//! those fields.
//!
//! Kafka numbers its own tags from 0. The tags from 10,100 to 10,999 belong to
//! [extensions](crate::extension). No tag is ever reused.

/// In a partition of a DescribeLogDirs response.
pub(crate) const LOST_RECORDS: i32 = 10_001;
/// In a partition of a DescribeLogDirs response.
pub(crate) const LOG_END: i32 = 10_002;
/// In a DescribeLogDirs response.
pub(crate) const CLOCK_SKEW: i32 = 10_003;
/// In a partition of a DescribeLogDirs response.
pub(crate) const TRAFFIC: i32 = 10_004;
/// In a directory of a DescribeLogDirs response.
pub(crate) const LOG_GROWTH: i32 = 10_010;
/// In a directory of a DescribeLogDirs response.
pub(crate) const DISK_SATURATION: i32 = 10_011;
/// In the request and the response of ApiVersions.
pub(crate) const IMPERSONATION: i32 = 10_020;
/// In the header of a response.
pub(crate) const MISSING_PERMISSION: i32 = 10_030;
/// In an OffsetFetch request, where it is empty, and in each partition of the response.
pub(crate) const COMMIT_TIME: i32 = 10_040;
/// A topic's id in WriteTxnMarkers, which has only its name. A marker must not reach a later topic
/// with that name.
pub const MARKED_TOPIC: i32 = 10_070;
/// In a topic of WriteTxnMarkers: the current leader epoch of each of its partitions, in their
/// order, as INT32 without a count. A late marker must not reach a later leadership.
pub const MARKED_LEADER_EPOCHS: i32 = 10_071;
/// In a marker of WriteTxnMarkers: the sender's node id (INT32), its broker epoch (INT64), and the
/// number of its unanswered requests (INT64). A late marker must not follow its own retry.
pub const MARKER_FENCING_TOKEN: i32 = 10_072;
/// In a partition of Fetch: the end of the follower's log on disk, or the leader's request for a
/// sync. It is "SW" read as a number.
pub(crate) const SYNCED: i32 = 21_335;
/// In a partition of a Fetch request: the follower's log start offset on disk.
pub(crate) const LOG_START: i32 = 21_336;
/// In a partition of a Fetch response.
pub(crate) const ALL_SYNCED: i32 = 21_337;
