//! A schema as a registry returns it.

use schemas::{Format, RegistryError, readable};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::endpoint::Endpoint;
use super::subject::{VersionArg, version_path};

/// A version of a subject. It is also the body of the request that imports it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StoredSchema {
    /// Zero for a schema that was read by its id.
    #[serde(default)]
    pub(super) version: i32,
    #[serde(default)]
    pub(super) id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) schema_type: Option<String>,
    pub(super) schema: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) references: Option<Vec<Reference>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rule_set: Option<Value>,
}

/// A reference to a version of another subject.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(super) struct Reference {
    pub(super) name: String,
    pub(super) subject: String,
    pub(super) version: i32,
}

impl StoredSchema {
    /// Reads a version. A number also finds a soft-deleted one.
    pub(super) async fn read(
        endpoint: &Endpoint,
        subject: &str,
        version: VersionArg,
    ) -> Result<Self, RegistryError> {
        let with_deleted = version != VersionArg::Latest;
        endpoint.get(&format!("{}?deleted={with_deleted}", version_path(subject, version))).await
    }

    /// Returns the name of its format in the REST API.
    pub(super) fn format(&self) -> &str {
        self.schema_type.as_deref().unwrap_or(Format::Avro.name())
    }

    /// Returns its references.
    pub(super) fn references(&self) -> &[Reference] {
        self.references.as_deref().unwrap_or_default()
    }

    /// Returns its text with indentation, and with one line break at its end.
    pub(super) fn readable(&self) -> String {
        let text = readable(Format::named(self.format()).unwrap_or_default(), &self.schema);
        format!("{}\n", text.trim_end())
    }
}

impl std::fmt::Display for Reference {
    /// Writes it as the argument of `--reference`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}={}:{}", self.name, self.subject, self.version)
    }
}
