//! The keys of `_schemas`.

use std::borrow::Cow;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::json;

use super::{subject, to_json};

/// The meaning of a key, regardless of its spelling.
#[derive(Debug)]
pub(super) enum Key {
    /// The record sets a slot or empties it. Redpanda adds the offset at which it expects the
    /// record.
    Slot { slot: Slot, sequence: Option<i64> },
    /// The record soft-deletes the versions of a subject, up to the one in its value.
    DeleteSubject(Arc<str>),
    /// The record removes the soft-deleted versions of a subject, or of a whole context.
    ClearSubject(Arc<str>),
    /// The record has a type that this registry ignores.
    Other,
}

/// A part of the state that a record sets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Slot {
    Version(SubjectVersion),
    /// The configuration of a subject or a context. The empty name stands for the global one.
    Config(Arc<str>),
    /// The mode of a subject or a context. The empty name stands for the global one.
    Mode(Arc<str>),
    /// The existence of a context.
    Context(Arc<str>),
}

/// A subject and the number of one of its versions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SubjectVersion {
    pub(crate) subject: Arc<str>,
    pub(crate) version: i32,
}

#[derive(Deserialize)]
struct Fields<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    subject: Option<Arc<str>>,
    version: Option<i32>,
    context: Option<String>,
    seq: Option<i64>,
}

impl Key {
    /// Reads a key as Confluent, Karapace or Redpanda spells it.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let Fields { keytype, subject, version, context, seq } =
            serde_json::from_slice(bytes).ok()?;
        let slot = match &*keytype {
            "SCHEMA" => Slot::Version(SubjectVersion { subject: subject?, version: version? }),
            "CONFIG" => Slot::Config(subject.unwrap_or_default()),
            "MODE" => Slot::Mode(subject.unwrap_or_default()),
            "CONTEXT" => Slot::Context(subject::prefix_of(&context?).into()),
            "DELETE_SUBJECT" => return Some(Self::DeleteSubject(subject?)),
            "CLEAR_SUBJECT" => return Some(Self::ClearSubject(subject.unwrap_or_default())),
            _ => return Some(Self::Other),
        };
        Some(Self::Slot { slot, sequence: seq })
    }
}

impl Slot {
    /// Returns its key as Confluent spells it. Compaction compares bytes, so the order matters.
    pub(super) fn key(&self) -> Vec<u8> {
        to_json(&match self {
            Self::Version(SubjectVersion { subject, version }) => {
                json!({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1})
            }
            Self::Config(scope) => {
                json!({"keytype": "CONFIG", "subject": unless_global(scope), "magic": 0})
            }
            Self::Mode(scope) => {
                json!({"keytype": "MODE", "subject": unless_global(scope), "magic": 0})
            }
            Self::Context(prefix) => {
                let context = subject::context_name(prefix);
                json!({"keytype": "CONTEXT", "tenant": "default", "context": context, "magic": 0})
            }
        })
    }
}

/// Returns the field `subject` of a setting's key and value.
pub(super) fn unless_global(scope: &str) -> Option<&str> {
    (!scope.is_empty()).then_some(scope)
}
