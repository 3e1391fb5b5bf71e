//! Looks up Kafka's releases and features, with the output and the errors of Kafka's tool.

use cli::kafka_scripts::JavaException;

use crate::migration::kraft::releases::{self, FEATURES, RELEASES, Release};

/// The highest level of each of [`FEATURES`].
const HIGHEST: [i16; 6] = [1, 2, 1, 1, 2, 1];

/// Returns the release with this name: `4.0`, `4.0.1` and `4.0-IV3` are equivalent. A log dir
/// cannot be formatted with a release after [`releases::LATEST`].
pub(super) fn release(name: &str, for_format: bool) -> Result<Release, JavaException> {
    let known = if for_format { releases::stable() } else { RELEASES };
    releases::named(known, name).ok_or_else(|| {
        let names: Vec<&str> = known.iter().map(|(name, ..)| *name).collect();
        let names = names.join(", ");
        terse(format!("Unknown metadata.version '{name}'. Supported metadata.version are: {names}"))
    })
}

/// Returns the release with this level of `metadata.version`.
pub(super) fn at_level(level: i16) -> Result<Release, JavaException> {
    releases::at_level(level).ok_or_else(|| terse(format!("Unknown metadata.version {level}")))
}

/// Returns an error that the tool prints without the name of its exception class.
pub(super) fn terse(message: String) -> JavaException {
    JavaException::new("org.apache.kafka.server.util.TerseException", message)
}

/// Returns the output of `version-mapping`.
pub(super) fn mapping(name: &str) -> Result<Vec<String>, JavaException> {
    let (name, level, features) = release(name, false)?;
    let first = format!("metadata.version={level} ({name})");
    let others = FEATURES.iter().zip(features).map(|(name, level)| format!("{name}={level}"));
    Ok(std::iter::once(first).chain(others).collect())
}

/// Parses `feature=level`.
pub(super) fn name_and_level(text: &str) -> Result<(&str, i16), JavaException> {
    let to_failure = || {
        terse(format!(
            "Invalid feature format: {text}. Expected format: 'feature=version' (e.g. 'group.version=1')"
        ))
    };
    let (name, level) = text.split_once('=').ok_or_else(to_failure)?;
    Ok((name.trim(), level.trim().parse().map_err(|_| to_failure())?))
}

/// Returns the output of `feature-dependencies` for one `feature=level`.
pub(super) fn dependencies(text: &str) -> Result<Vec<String>, JavaException> {
    let (name, level) = name_and_level(text)?;
    if name == "metadata.version" {
        let (release, ..) = at_level(level)?;
        return Ok(vec![format!("metadata.version={level} ({release}) has no dependencies.")]);
    }
    let number = FEATURES.iter().position(|known| *known == name);
    let highest = number.and_then(|number| HIGHEST.get(number));
    let highest = highest.ok_or_else(|| terse(format!("Unknown feature: {name}")))?;
    if !(0..=*highest).contains(&level) {
        return Err(terse(format!("Feature level {level} is not supported for feature {name}")));
    }
    if name == "eligible.leader.replicas.version" && level == 1 {
        let needs = "    metadata.version=23 (4.0-IV1)".to_owned();
        return Ok(vec![format!("{name}={level} requires:"), needs]);
    }
    Ok(vec![format!("{name}={level} has no dependencies.")])
}
