//! The feature levels of Kafka's releases, and the dependencies between features.
//!
//! This data describes Kafka and not the connected cluster: Sapwood's brokers only support
//! `metadata.version`.

use crate::kafka_scripts::{JavaException, Output};

/// The feature that determines which metadata records a cluster can write.
pub(super) const METADATA_VERSION: &str = "metadata.version";

/// The metadata versions for consecutive levels, beginning with [`FIRST_LEVEL`].
const METADATA_VERSIONS: &[&str] = &[
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2",
    "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0",
    "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
    "4.4-IV0", "4.4-IV1", "4.4-IV2", "4.5-IV0",
];
const FIRST_LEVEL: i16 = 7;
/// The latest released version. Later ones are unstable.
const LATEST: &str = "4.4-IV2";

/// A feature other than `metadata.version`.
struct Feature {
    name: &'static str,
    /// The default levels for new clusters, as pairs of a `metadata.version` level and the default
    /// that applies from that version on. Before the first listed version, the default is 0.
    defaults: &'static [(i16, i16)],
    last: i16,
    /// A dependency, as a pair: a level of this feature, and the `metadata.version` that this level
    /// requires.
    needs: Option<(i16, i16)>,
}

const fn feature(name: &'static str, defaults: &'static [(i16, i16)], last: i16) -> Feature {
    Feature { name, defaults, last, needs: None }
}

const FEATURES: &[Feature] = &[
    feature("kraft.version", &[(21, 1)], 1),
    feature("transaction.version", &[(24, 2)], 2),
    feature("group.version", &[(22, 1)], 1),
    Feature { needs: Some((1, 23)), ..feature("eligible.leader.replicas.version", &[(26, 1)], 1) },
    feature("share.version", &[(28, 1), (31, 2)], 2),
    feature("streams.version", &[(29, 1)], 1),
];

impl Feature {
    fn default_at(&self, metadata: i16) -> i16 {
        let mut reached = self.defaults.iter().rev().filter(|(since, _)| *since <= metadata);
        reached.next().map_or(0, |(_, level)| *level)
    }
}

/// Returns the metadata version of a level, if there is one.
pub(super) fn metadata_version(level: i16) -> Option<&'static str> {
    let number = usize::try_from(level.checked_sub(FIRST_LEVEL)?).ok()?;
    METADATA_VERSIONS.get(number).copied()
}

/// Returns the `metadata.version` level of a release. For example, `4.0`, `4.0.1` and `4.0-IV3` are
/// equivalent.
pub(super) fn metadata_level(release: &str) -> Result<i16, String> {
    let mut parts = release.splitn(3, '.');
    let short = match (parts.next(), parts.next(), parts.next()) {
        (Some(major), Some(minor), Some(_)) => format!("{major}.{minor}"),
        _ => release.to_owned(),
    };
    let latest_stable =
        METADATA_VERSIONS.iter().position(|version| *version == LATEST).unwrap_or_default();
    let is_match = |(number, version): &(usize, &&str)| {
        let of = version.split('-').next();
        **version == short || (of == Some(&short) && *number <= latest_stable)
    };
    let found = METADATA_VERSIONS.iter().enumerate().rfind(is_match);
    let level = found.and_then(|(number, _)| i16::try_from(number).ok());
    level.map(|number| FIRST_LEVEL + number).ok_or_else(|| {
        let all = METADATA_VERSIONS.join(", ");
        format!("Unknown metadata.version '{release}'. Supported metadata.version are: {all}")
    })
}

/// Returns the default level of each feature in a new cluster with this `metadata.version`,
/// including features whose level is 0.
pub(super) fn defaults(metadata: i16) -> impl Iterator<Item = (&'static str, i16)> {
    FEATURES.iter().map(move |feature| (feature.name, feature.default_at(metadata)))
}

/// Runs `version-mapping`.
pub(super) fn print_mapping(
    release: Option<&str>,
    output: &mut Output,
) -> Result<(), JavaException> {
    let release = release.unwrap_or(LATEST);
    let metadata = metadata_level(release).map_err(JavaException::terse)?;
    output.line(format!("{METADATA_VERSION}={metadata} ({release})"));
    for (name, level) in defaults(metadata) {
        output.line(format!("{name}={level}"));
    }
    Ok(())
}

/// Runs `feature-dependencies`.
pub(super) fn print_dependencies(
    name: &str,
    level: i16,
    output: &mut Output,
) -> Result<(), JavaException> {
    if name == METADATA_VERSION {
        let Some(version) = metadata_version(level) else {
            return Err(JavaException::terse(format!("Unknown metadata.version {level}")));
        };
        output.line(format!("{name}={level} ({version}) has no dependencies."));
        return Ok(());
    }
    let Some(feature) = FEATURES.iter().find(|feature| feature.name == name) else {
        return Err(JavaException::terse(format!("Unknown feature: {name}")));
    };
    if !(0..=feature.last).contains(&level) {
        let message = format!("No feature:{name} with feature level {level}");
        return Err(JavaException::illegal_argument(message));
    }
    match feature.needs.filter(|(of, _)| *of == level) {
        None => output.line(format!("{name}={level} has no dependencies.")),
        Some((_, metadata)) => {
            let version = metadata_version(metadata).unwrap_or_default();
            output.line(format!("{name}={level} requires:"));
            output.line(format!("    {METADATA_VERSION}={metadata} ({version})"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_stands_for_its_latest_stable_metadata_version() {
        assert_eq!(metadata_level("4.0"), Ok(25));
        assert_eq!(metadata_level("4.0.1"), Ok(25));
        assert_eq!(metadata_level("4.0-IV1"), Ok(23));
        assert_eq!(metadata_level(LATEST), Ok(33));
        assert!(metadata_level("4.5").is_err() && metadata_level("").is_err());
        assert_eq!(
            [6, 7, 34, 35].map(metadata_version),
            [None, Some("3.3-IV3"), Some("4.5-IV0"), None]
        );
    }
}
