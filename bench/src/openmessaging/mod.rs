//! Reads the files of OpenMessaging's benchmark: workload files, and the parts of a driver file
//! that apply to a Kafka cluster.
//!
//! The files are accepted unmodified. Unsupported keys are reported. `randomizedPayloadPoolSize` is
//! accepted, but has no effect.

mod driver;
mod phases;
mod workload;

use cli::yaml;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

pub use driver::Driver;
pub use phases::PhaseEntry;
pub use workload::{KeyDistributor, OmbWorkload};

/// An error in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidFile(pub String);

/// Parses a document. The values in `set` override those in the document. Also returns the unknown
/// keys.
///
/// # Errors
/// If the text is not YAML, or a value has the wrong type.
pub fn parse<T: DeserializeOwned>(
    text: &str,
    known: &[&str],
    set: &[(String, String)],
) -> Result<(T, Vec<String>), InvalidFile> {
    let Value::Object(mut all) = yaml::read(text).map_err(InvalidFile)? else {
        return Err(InvalidFile("expected a map of names to values".into()));
    };
    for (name, value) in set {
        if !known.contains(&name.as_str()) {
            return Err(InvalidFile(format!(
                "--set {name}: unknown key; use one of {}",
                known.join(", ")
            )));
        }
        all.insert(name.clone(), yaml::read(value).unwrap_or_else(|_| value.clone().into()));
    }
    let (all, unknown_keys): (Map<String, Value>, Map<String, Value>) =
        all.into_iter().partition(|(name, _)| known.contains(&name.as_str()));
    let unknown_keys = unknown_keys.into_iter().map(|(name, _)| name).collect();
    let read = serde_json::from_value(Value::Object(all))
        .map_err(|error| InvalidFile(error.to_string()))?;
    Ok((read, unknown_keys))
}
