//! Cordoned log directories, which get no new replicas (KIP-1066).

/// The broker setting that lists the cordoned directories.
pub const KEY: &str = "cordoned.log.dirs";

/// The value of [`KEY`] that cordons all directories of a broker.
pub const ALL: &str = "*";
