//! The feature levels that `format` gives a new cluster: `--release-version` and `--feature`.

use cli::kafka_scripts::JavaException;
use engine::metadata::{KNOWN_FEATURES, METADATA_VERSION, MetadataVersion};

use super::releases::{self, terse};
use crate::migration::kraft::releases::{FEATURES, LATEST, Release};

/// Kafka features whose level is fixed in Sapwood, with the levels that `format` accepts. Both
/// levels of `kraft.version` are accepted, because static and dynamic quorums are always supported.
const FIXED: [(&str, &[i16]); 2] =
    [("kraft.version", &[0, 1]), ("eligible.leader.replicas.version", &[1])];

/// Returns the release with this name, with each `feature=level` override applied.
pub(super) fn chosen(name: Option<&str>, features: &[String]) -> Result<Release, JavaException> {
    let features: Vec<(&str, i16)> =
        features.iter().map(|text| releases::name_and_level(text)).collect::<Result<_, _>>()?;
    let metadata = features.iter().rfind(|(name, _)| *name == METADATA_VERSION);
    let mut release = match (name, metadata) {
        (Some(_), Some(_)) => {
            let message =
                "Use --release-version instead of --feature metadata.version=X to avoid ambiguity.";
            return Err(terse(message.into()));
        }
        (None, Some((_, level))) => releases::at_level(*level)?,
        (name, None) => releases::release(name.unwrap_or(LATEST), true)?,
    };
    if !is_supported(METADATA_VERSION, release.1) {
        let name = release.0;
        let (oldest, ..) = releases::at_level(MetadataVersion::FIRST.level())?;
        return Err(terse(format!(
            "metadata.version {name} is not supported: use {oldest} to {LATEST}, or leave the option out."
        )));
    }
    for (name, level) in features.into_iter().filter(|(name, _)| *name != METADATA_VERSION) {
        let Some(number) = FEATURES.iter().position(|known| *known == name) else {
            let mut known = FEATURES;
            known.sort_unstable();
            let known = known.join(", ");
            return Err(terse(format!(
                "Unsupported feature: {name}. Supported features are: {known}"
            )));
        };
        if !is_supported(name, level) {
            return Err(terse(format!(
                "Feature level {level} is not supported for feature {name}"
            )));
        }
        release.2[number] = level;
    }
    Ok(release)
}

fn is_supported(name: &str, level: i16) -> bool {
    KNOWN_FEATURES.iter().any(|known| known.name == name && known.levels.contains(&level))
        || FIXED.iter().any(|(fixed, levels)| *fixed == name && levels.contains(&level))
}

/// Returns the features for which this release's level is below the highest supported one.
pub(super) fn lowered(
    release: Release,
    has_users: bool,
) -> Result<Vec<(String, i16)>, JavaException> {
    let (_, metadata, levels) = release;
    if has_users && metadata < MetadataVersion::SECURITY.level() {
        let (first, ..) = releases::at_level(MetadataVersion::SECURITY.level())?;
        return Err(terse(format!(
            "SCRAM is only supported in metadata.version {first} or later."
        )));
    }
    let all = FEATURES.into_iter().zip(levels).chain([(METADATA_VERSION, metadata)]);
    let is_lowered = |(name, level): &(&str, i16)| {
        KNOWN_FEATURES.iter().any(|known| known.name == *name && level < known.levels.end())
    };
    Ok(all.filter(is_lowered).map(|(name, level)| (name.to_owned(), level)).collect())
}
