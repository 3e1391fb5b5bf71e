//! The placeholder, which keeps a context's ids from being assigned again.

use serde::Deserialize;
use serde_json::json;

use super::{Content, SubjectVersion, Version, subject};

/// A soft-deleted version of a hidden subject. Other registries read it as an ordinary record, and
/// continue after its id. Its numbers are properties of its Avro schema, which any registry keeps.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Placeholder {
    /// An id that no schema has.
    pub(super) id: i32,
    /// The log's number of losses when the context last skipped ids for them.
    pub(super) losses: i64,
    /// The log's number of elections when the context last skipped ids for them.
    pub(super) elections: i32,
    /// The offset of the last unreadable record for which the context has skipped ids.
    pub(super) accepted: Option<i64>,
}

impl Placeholder {
    /// Reads a version of the hidden subject.
    pub(super) fn read(version: &Version) -> Self {
        let numbers: Self = serde_json::from_str(&version.content.text).unwrap_or_default();
        Self { id: version.id, ..numbers }
    }

    /// Returns the version that stores it in a context.
    pub(super) fn version(self, context: &str) -> Version {
        let schema = json!({
            "type": "record",
            "name": "SapwoodLastId",
            "fields": [],
            "id": self.id,
            "losses": self.losses,
            "elections": self.elections,
            "accepted": self.accepted,
        });
        let subject = subject::qualify(context, subject::PLACEHOLDER).into();
        let content = Content { text: schema.to_string().into(), ..Content::default() };
        let mut version = Version::new(SubjectVersion { subject, version: 1 }, self.id, content);
        version.is_deleted = true;
        version
    }
}
