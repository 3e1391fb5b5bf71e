//! Kafka's releases: their metadata versions, and the features that each one introduced.

/// The first release with a production-ready KRaft.
pub const OLDEST: &str = "3.3-IV3";

/// The newest stable release.
pub const LATEST: &str = "4.4-IV2";

/// The features besides the metadata version, in the order in which they are listed.
pub const FEATURES: [&str; 6] = [
    "kraft.version",
    "transaction.version",
    "group.version",
    "eligible.leader.replicas.version",
    "share.version",
    "streams.version",
];

/// A release: its name, its level, and the levels of [`FEATURES`].
pub type Release = (&'static str, i16, [i16; 6]);

const NONE: [i16; 6] = [0; 6];

/// All releases, oldest first.
pub const RELEASES: &[Release] = &[
    ("3.3-IV3", 7, NONE),
    ("3.4-IV0", 8, NONE),
    ("3.5-IV0", 9, NONE),
    ("3.5-IV1", 10, NONE),
    ("3.5-IV2", 11, NONE),
    ("3.6-IV0", 12, NONE),
    ("3.6-IV1", 13, NONE),
    ("3.6-IV2", 14, NONE),
    ("3.7-IV0", 15, NONE),
    ("3.7-IV1", 16, NONE),
    ("3.7-IV2", 17, NONE),
    ("3.7-IV3", 18, NONE),
    ("3.7-IV4", 19, NONE),
    ("3.8-IV0", 20, NONE),
    ("3.9-IV0", 21, [1, 0, 0, 0, 0, 0]),
    ("4.0-IV0", 22, [1, 0, 1, 0, 0, 0]),
    ("4.0-IV1", 23, [1, 0, 1, 0, 0, 0]),
    ("4.0-IV2", 24, [1, 2, 1, 0, 0, 0]),
    ("4.0-IV3", 25, [1, 2, 1, 0, 0, 0]),
    ("4.1-IV0", 26, [1, 2, 1, 1, 0, 0]),
    ("4.1-IV1", 27, [1, 2, 1, 1, 0, 0]),
    ("4.2-IV0", 28, [1, 2, 1, 1, 1, 0]),
    ("4.2-IV1", 29, [1, 2, 1, 1, 1, 1]),
    ("4.3-IV0", 30, [1, 2, 1, 1, 1, 1]),
    ("4.4-IV0", 31, [1, 2, 1, 1, 2, 1]),
    ("4.4-IV1", 32, [1, 2, 1, 1, 2, 1]),
    ("4.4-IV2", 33, [1, 2, 1, 1, 2, 1]),
    ("4.5-IV0", 34, [1, 2, 1, 1, 2, 1]),
];

/// Returns the releases up to [`LATEST`].
pub fn stable() -> &'static [Release] {
    let latest = RELEASES.iter().position(|(name, ..)| *name == LATEST);
    &RELEASES[..=latest.expect("the latest release is in the table")]
}

/// Returns the release with this name: `4.0`, `4.0.1` and `4.0-IV3` are equivalent.
pub fn named(among: &[Release], name: &str) -> Option<Release> {
    let short = name.splitn(3, '.').take(2).collect::<Vec<_>>().join(".");
    let has_name =
        |(known, ..): &&Release| *known == short || known.split('-').next() == Some(&short);
    among.iter().rfind(has_name).copied()
}

/// Returns the release with this level of `metadata.version`.
pub fn at_level(level: i16) -> Option<Release> {
    RELEASES.iter().find(|(_, known, _)| *known == level).copied()
}
