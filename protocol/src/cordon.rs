//! Cordoned log directories, which get no new replicas (KIP-1066).
//!
//! The crate's struct for a log directory has no field for the flag, so it is kept among the tagged
//! fields. Version 5 of DescribeLogDirs encodes it as Kafka's own field. Earlier versions send the
//! tag, which other clients skip (KIP-482).

use bytes::Bytes;

use crate::messages::describe_log_dirs_response::DescribeLogDirsResult;
use crate::tags;

/// The broker setting that lists the cordoned directories.
pub const KEY: &str = "cordoned.log.dirs";

/// The value of [`KEY`] that cordons all directories of a broker.
pub const ALL: &str = "*";

/// Returns whether a log directory is cordoned.
pub fn is_cordoned(dir: &DescribeLogDirsResult) -> bool {
    dir.unknown_tagged_fields.contains_key(&tags::CORDON)
}

/// Sets the flag of a log directory.
pub fn with_cordon(mut dir: DescribeLogDirsResult, is_cordoned: bool) -> DescribeLogDirsResult {
    if is_cordoned {
        dir.unknown_tagged_fields.insert(tags::CORDON, Bytes::new());
    }
    dir
}
