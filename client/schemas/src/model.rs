//! The types that all formats share.

use std::fmt;
use std::sync::Arc;

/// The language of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// Apache Avro.
    #[default]
    Avro,
    /// JSON Schema, drafts 4 to 2020-12.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 3] = [Self::Avro, Self::Json, Self::Protobuf];

    /// Returns its `schemaType` in the REST API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }

    /// Returns the format with this `schemaType`, in any case.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Avro => "Avro",
            Self::Json => "JSON Schema",
            Self::Protobuf => "Protobuf",
        })
    }
}

/// The text of a schema, with the texts that it refers to. A parser reads nothing else.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Source {
    /// The format of all these texts.
    pub format: Format,
    /// The schema. A Protobuf schema may also be a `FileDescriptorProto` in base64.
    pub text: Arc<str>,
    /// Its direct and indirect references, each once, and after those that it refers to.
    pub imports: Vec<Import>,
    /// True if a registry has accepted it before. Errors that do not affect its data, such as an
    /// invalid default, are then ignored.
    pub is_stored: bool,
}

impl Source {
    /// The maximum size of all its texts, in bytes.
    pub const BYTES_MAX: usize = 4 << 20;
    /// The maximum number of its imports.
    pub const IMPORTS_MAX: usize = 500;

    /// Returns the size of all its texts.
    pub fn bytes(&self) -> usize {
        self.text.len()
            + self.imports.iter().map(|import| import.name.len() + import.text.len()).sum::<usize>()
    }
}

/// A schema to which another one refers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Import {
    /// The name of the reference: a type in Avro, a URL in JSON Schema, and a file in Protobuf.
    pub name: Arc<str>,
    /// The schema.
    pub text: Arc<str>,
}

/// A way to write a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// As a registry stores it. Two schemas with the same stored text have the same id.
    Stored,
    /// As it is stored with `normalize=true`.
    Normalized,
    /// With the definitions of its references, for `format=resolved`. Only Avro has this form; the
    /// others return the stored one.
    Resolved,
    /// As a descriptor in base64, for `format=serialized`. Only Protobuf has this form; the others
    /// return the stored one.
    Serialized,
}

/// The `compatibilityPolicy` of a subject. It concerns only JSON Schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Policy {
    /// A reader must accept every value that the writer's schema allows.
    #[default]
    Strict,
    /// Optional properties may also be added to open content models, and removed from closed ones.
    Lenient,
}

/// A reason why a reader's schema cannot read a writer's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// Confluent's name for it, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub kind: &'static str,
    /// The location in the schema, in Confluent's notation for the format.
    pub path: String,
    /// A sentence that names the field, the problem and the remedy. `{reader}` and `{writer}` stand
    /// for "new" and "old", in either order.
    pub description: String,
}

/// The reason why a schema is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// It breaks the rules of its format.
    #[error("{0}")]
    Malformed(String),
    /// It is too large, too deep or too costly.
    #[error("{0}")]
    TooLarge(String),
}

/// Limits the work of comparisons. A step takes about a microsecond.
#[derive(Debug)]
pub struct Steps(usize);

impl Steps {
    /// Allows this many steps.
    pub const fn new(steps: usize) -> Self {
        Self(steps)
    }

    /// Takes steps, or fails if too few are left.
    pub fn take(&mut self, steps: usize) -> Result<(), Invalid> {
        let reason = "the comparison of the schemas is too costly. Simplify their unions and their recursion, or set the subject's \
                   compatibility to NONE";
        self.0 = self.0.checked_sub(steps).ok_or_else(|| Invalid::TooLarge(reason.into()))?;
        Ok(())
    }
}
