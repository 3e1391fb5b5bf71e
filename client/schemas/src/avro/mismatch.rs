//! The ways in which a reader's schema can fail to read a writer's data.

use std::fmt;

use super::name::Name;
use super::types::{Body, Enum, Field, Kind, Type, Types, list};
use crate::model::Incompatibility;

/// A mismatch between the schemas. The reader's part comes before the writer's.
pub(super) enum Mismatch<'a> {
    Type(&'a Type, &'a Type),
    /// No branch of the reader's union reads this type.
    Branch(&'a Type),
    Name(&'a Name, &'a Name),
    Size(&'a Name, usize, usize),
    Symbols(&'a Name, &'a Enum, &'a Enum),
    /// The writer lacks this field, and it has no default.
    Default(&'a Field),
    /// A field matches several of the writer's.
    Aliases,
}

/// A part of a path.
#[derive(Clone, Copy)]
pub(super) enum Segment {
    Key(&'static str),
    Index(usize),
}

/// The innermost field of the reader, with its record.
#[derive(Clone, Copy)]
pub(super) enum Location<'a> {
    Top,
    Field(&'a Name, &'a str),
}

impl Mismatch<'_> {
    pub(super) fn reason(
        &self,
        reader: &Types,
        writer: &Types,
        path: &[Segment],
        location: Location<'_>,
    ) -> Incompatibility {
        let (kind, key) = self.kind_and_key(reader);
        let segments: Vec<_> =
            path.iter().map(Segment::to_string).chain(key.map(String::from)).collect();
        let path = format!("/{}", segments.join("/"));
        Incompatibility { kind, path, description: self.describe(reader, writer, location) }
    }

    /// Returns Java's name for it, and the attribute with which its path ends.
    fn kind_and_key(&self, reader: &Types) -> (&'static str, Option<&'static str>) {
        match self {
            Self::Type(..) => ("TYPE_MISMATCH", None),
            Self::Branch(_) => ("MISSING_UNION_BRANCH", None),
            Self::Name(..) => ("NAME_MISMATCH", Some("name")),
            Self::Size(..) => ("FIXED_SIZE_MISMATCH", Some("size")),
            Self::Symbols(..) => ("MISSING_ENUM_SYMBOLS", Some("symbols")),
            // An enum's default does not stand in for the field's, but Java then reports another
            // kind.
            Self::Default(field) if is_enum_with_default(reader, &field.avro_type) => {
                ("TYPE_MISMATCH", Some("type"))
            }
            Self::Default(_) => ("READER_FIELD_MISSING_DEFAULT_VALUE", None),
            // Java throws an exception, so this name is ours.
            Self::Aliases => ("AMBIGUOUS_FIELD_ALIASES", Some("aliases")),
        }
    }

    fn describe(&self, reader: &Types, writer: &Types, location: Location<'_>) -> String {
        match self {
            Self::Type(new, old) => format!(
                "The type {location} is {} in the {{reader}} schema, which cannot read {} in the \
                 {{writer}} one. Keep the type, or use a union of both",
                reader.describe(new),
                writer.describe(old)
            ),
            Self::Branch(old) => format!(
                "The union {location} has no branch in the {{reader}} schema that can read {} in \
                 the {{writer}} one. Keep that branch, and change it only in compatible ways",
                writer.describe(old)
            ),
            Self::Name(new, old) => format!(
                "The type {location} is named '{new}' in the {{reader}} schema, and '{old}' in the \
                 {{writer}} one. Keep the name, or give '{new}' the alias '{old}'"
            ),
            Self::Size(name, new, old) => format!(
                "The fixed type '{name}' {location} has {new} bytes in the {{reader}} schema, and \
                 {old} in the {{writer}} one. Keep its size"
            ),
            Self::Symbols(name, new, old) => format!(
                "The enum '{name}' {location} lacks symbols in the {{reader}} schema that the \
                 {{writer}} one has: {}. Keep them, or give the enum a default",
                list(old.symbols.iter().map(String::as_str).filter(|symbol| !new.has(symbol)))
            ),
            Self::Default(Field { name, .. }) => format!(
                "The field '{name}' has no default in the {{reader}} schema, and is missing in the \
                 {{writer}} one. Give it a default"
            ),
            Self::Aliases => format!(
                "The aliases {location} in the {{reader}} schema match several fields in the \
                 {{writer}} one. Remove an alias"
            ),
        }
    }
}

fn is_enum_with_default(types: &Types, avro_type: &Type) -> bool {
    let Kind::Named(id) = avro_type.kind else { return false };
    matches!(types[id].body, Body::Enum(Enum { default: Some(_), .. }))
}

impl fmt::Display for Segment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => f.write_str(key),
            Self::Index(index) => write!(f, "{index}"),
        }
    }
}

impl fmt::Display for Location<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Top => f.write_str("at the top"),
            Self::Field(record, field) => write!(f, "in the field '{field}' of '{record}'"),
        }
    }
}
