//! The limits on the connections of one listener (KIP-402, KIP-612). They apply in addition to
//! those of the broker.

use super::definition::KeyDefinition;
use super::definitions::broker_definitions;
use super::listeners::ListenerName;
use super::reader::Reader;

/// The limits that are set with a listener's prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenerLimits {
    /// The maximum number of open connections, if there is one.
    pub connections: Option<usize>,
    /// The maximum number of new connections per second, if there is one.
    pub connection_rate: Option<u32>,
}

impl ListenerLimits {
    pub(crate) const KEYS: [&str; 2] = ["max.connections", "max.connection.creation.rate"];

    /// Returns the definition of a key such as `listener.name.external.max.connections`, if the key
    /// is one of these limits.
    pub(crate) fn definition(key: &str) -> Option<&'static KeyDefinition> {
        let (_, general) = key.strip_prefix("listener.name.")?.split_once('.')?;
        broker_definitions().get(general).filter(|definition| Self::KEYS.contains(&definition.key))
    }

    /// Reads the limits of a listener. Their values have been validated.
    pub(crate) fn read(reader: &Reader<'_>, name: &ListenerName) -> Self {
        let name = name.as_str().to_ascii_lowercase();
        let own = |key| reader.raw_value(&format!("listener.name.{name}.{key}"));
        let [connections, rate] = Self::KEYS.map(own);
        Self {
            connections: connections.and_then(|text| text.trim().parse().ok()),
            connection_rate: rate.and_then(|text| text.trim().parse().ok()),
        }
    }
}
