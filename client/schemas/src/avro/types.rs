//! The types of a schema and of its references.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;

use serde_json::{Map, Value};

use super::logical::Logical;
use super::name::Name;

/// A schema. Its types refer to named types by id, so that they can be recursive.
#[derive(Debug)]
pub(super) struct Types {
    pub(super) root: Type,
    pub(super) definitions: Vec<Definition>,
    /// The types at the top of its references. The stored text has only their names.
    pub(super) imported: BTreeSet<Id>,
}

/// The position of a named type in `Types::definitions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id(pub(super) usize);

/// The attributes to which Avro's grammar gives no meaning, in the given order.
pub(super) type Properties = Map<String, Value>;

/// A use of a type. A named type has its logical type and its properties in its definition.
#[derive(Debug, PartialEq)]
pub(super) struct Type {
    pub(super) kind: Kind,
    pub(super) logical: Option<Logical>,
    pub(super) properties: Properties,
}

#[derive(Debug, PartialEq)]
pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(Box<Type>),
    Map(Box<Type>),
    Union(Vec<Type>),
    Named(Id),
}

/// A record, an enum or a fixed type.
#[derive(Debug)]
pub(super) struct Definition {
    pub(super) name: Name,
    pub(super) doc: Option<String>,
    pub(super) aliases: Vec<Name>,
    pub(super) logical: Option<Logical>,
    pub(super) properties: Properties,
    pub(super) body: Body,
    /// True if no registry has accepted it yet.
    pub(super) is_new: bool,
}

#[derive(Debug, PartialEq)]
pub(super) enum Body {
    Record(Record),
    Enum(Enum),
    Fixed(usize),
}

#[derive(Debug, PartialEq)]
pub(super) struct Record {
    pub(super) fields: Vec<Field>,
    pub(super) positions: BTreeMap<String, usize>,
    /// True for the type `error` of Avro's protocols, which differs only in that word.
    pub(super) is_error: bool,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) avro_type: Type,
    pub(super) doc: Option<String>,
    pub(super) default: Option<Value>,
    /// The sort order, unless it is `ascending`.
    pub(super) order: Option<&'static str>,
    pub(super) aliases: Vec<String>,
    pub(super) properties: Properties,
}

#[derive(Debug, PartialEq)]
pub(super) struct Enum {
    pub(super) symbols: Vec<String>,
    pub(super) positions: BTreeMap<String, usize>,
    pub(super) default: Option<String>,
}

impl Types {
    /// Returns the name of a type, as Avro's JSON encoding names a union's branch.
    pub(super) fn label(&self, avro_type: &Type) -> &str {
        match avro_type.kind {
            Kind::Named(id) => self[id].name.full(),
            _ => avro_type.kind.type_name(),
        }
    }

    /// Describes a type for a message, with the branches of a small union.
    pub(super) fn describe(&self, avro_type: &Type) -> String {
        match &avro_type.kind {
            Kind::Union(branches) => {
                format!("[{}]", list(branches.iter().map(|branch| self.label(branch))))
            }
            Kind::Named(id) => format!("{} {}", self[*id].body.type_name(), self[*id].name),
            kind => kind.type_name().into(),
        }
    }
}

impl Index<Id> for Types {
    type Output = Definition;

    fn index(&self, id: Id) -> &Definition {
        &self.definitions[id.0]
    }
}

impl From<Kind> for Type {
    fn from(kind: Kind) -> Self {
        Self { kind, logical: None, properties: Properties::new() }
    }
}

impl Kind {
    pub(super) fn primitive(word: &str) -> Option<Self> {
        use Kind::*;
        [Null, Boolean, Int, Long, Float, Double, Bytes, String]
            .into_iter()
            .find(|kind| kind.type_name() == word)
    }

    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Named(_) => "named",
        }
    }
}

impl Body {
    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Record(_) => "record",
            Self::Enum(_) => "enum",
            Self::Fixed(_) => "fixed",
        }
    }
}

/// Two definitions of a field may differ in their documentation and their aliases.
impl PartialEq for Field {
    fn eq(&self, other: &Self) -> bool {
        (&self.name, &self.avro_type, &self.default, self.order, &self.properties)
            == (&other.name, &other.avro_type, &other.default, other.order, &other.properties)
    }
}

impl Enum {
    pub(super) fn has(&self, symbol: &str) -> bool {
        self.positions.contains_key(symbol)
    }
}

/// Lists the first few names for a message.
pub(super) fn list<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let mut shown: Vec<_> = names.by_ref().take(10).collect();
    shown.extend(names.next().map(|_| "…"));
    shown.join(", ")
}
