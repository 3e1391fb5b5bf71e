//! The two settings of a subject, of a context, or of a whole registry.

use clap::ValueEnum;
use schemas::{RegistryError, escape};
use serde_json::{Map, Value};

use super::endpoint::{Endpoint, none_if_not_found};

/// The fields of a setting, as a registry returns them.
pub(super) type Fields = Map<String, Value>;

/// A setting. Its `scope` is a subject or a context, or `None` for the whole registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Setting {
    /// The compatibility level, with the rest of the config
    Compatibility,
    /// The mode
    Mode,
}

impl Setting {
    /// Returns its name in messages.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Compatibility => "compatibility",
            Self::Mode => "mode",
        }
    }

    /// Returns the fields for a level or a mode.
    pub(super) fn fields(self, value: &str) -> Fields {
        Fields::from_iter([(self.key().to_owned(), value.into())])
    }

    /// Returns the level or the mode among the fields.
    pub(super) fn value(self, fields: &Fields) -> Option<&str> {
        fields.get(self.key())?.as_str()
    }

    /// Returns the global value of a new registry.
    pub(super) fn initial(self) -> Fields {
        self.fields(match self {
            Self::Compatibility => "BACKWARD",
            Self::Mode => "READWRITE",
        })
    }

    /// Reads the value of a scope. Without `inherits`, returns only a value of its own.
    pub(super) async fn read(
        self,
        endpoint: &Endpoint,
        scope: Option<&str>,
        inherits: bool,
    ) -> Result<Option<Fields>, RegistryError> {
        let target = format!("{}?defaultToGlobal={inherits}", self.path(scope));
        let fields: Option<Fields> = none_if_not_found(endpoint.get(&target).await)?;
        Ok(fields.map(|fields| fields.into_iter().filter(|(_, value)| !value.is_null()).collect()))
    }

    /// Sets the value of a scope. `force` allows the mode IMPORT for a scope that has schemas.
    pub(super) async fn write(
        self,
        endpoint: &Endpoint,
        scope: Option<&str>,
        mut fields: Fields,
        force: bool,
    ) -> Result<(), RegistryError> {
        // The level has different names in requests and in responses.
        if let Some(value) = fields.remove(self.key()) {
            fields.insert(self.name().into(), value);
        }
        let target = format!("{}{}", self.path(scope), if force { "?force=true" } else { "" });
        endpoint.call("PUT", &target, Some(&fields.into())).await.map(drop)
    }

    /// Removes the value of a scope, if it has one.
    pub(super) async fn unset(
        self,
        endpoint: &Endpoint,
        scope: Option<&str>,
    ) -> Result<(), RegistryError> {
        if scope.is_none() && self == Self::Mode {
            // Not every registry can delete its global mode.
            return self.write(endpoint, None, self.initial(), false).await;
        }
        none_if_not_found(endpoint.call("DELETE", &self.path(scope), None).await).map(drop)
    }

    fn key(self) -> &'static str {
        match self {
            Self::Compatibility => "compatibilityLevel",
            Self::Mode => "mode",
        }
    }

    fn path(self, scope: Option<&str>) -> String {
        let root = match self {
            Self::Compatibility => "/config",
            Self::Mode => "/mode",
        };
        scope.map_or_else(|| root.to_owned(), |scope| format!("{root}/{}", escape(scope)))
    }
}
