//! The schema of a message, which describes its layout in just enough detail to check lengths and
//! counts.
//!
//! Schemas are constants with a line for each field, in wire order. Each field lists the versions
//! in which it exists, and the first version in which it is nullable or a tagged field (KIP-482).

use bytes::Bytes;

/// The layout of a message in all its versions.
#[derive(Debug)]
pub struct Schema {
    /// The first version with compact lengths and tagged fields.
    pub flexible_from: i16,
    /// The fields in wire order.
    pub fields: &'static [Field],
}

/// A field.
#[derive(Clone, Copy, Debug)]
pub struct Field {
    /// The name in the struct, for errors.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    since: i16,
    until: i16,
    nullable_since: i16,
    tag: Option<(u32, i16)>,
    /// Begins with the encoded value that the field has in versions that lack it.
    pub(super) default: &'static [u8],
}

/// The type of a field.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// A fixed-size value of this many bytes.
    Fixed(usize),
    /// Text, with a two-byte or compact length.
    String,
    /// Bytes or records, with a four-byte or compact length.
    Bytes,
    /// An embedded struct. If it is nullable, a byte before it says whether it is present.
    Inline(&'static [Field]),
    /// An array, with a four-byte or compact count.
    Array(Element),
}

/// The type of an array's elements.
#[derive(Clone, Copy, Debug)]
pub enum Element {
    /// A fixed-size value of this many bytes, both on the wire and in memory.
    Fixed(usize),
    /// Text.
    String,
    /// A struct.
    Struct {
        /// Its fields in wire order.
        fields: &'static [Field],
        /// Its size in memory, without the data that it points to.
        size: usize,
    },
}

pub(super) const BOOL: Kind = Kind::Fixed(1);
pub(super) const INT8: Kind = Kind::Fixed(1);
pub(super) const INT16: Kind = Kind::Fixed(2);
pub(super) const UINT16: Kind = Kind::Fixed(2);
pub(super) const INT32: Kind = Kind::Fixed(4);
pub(super) const INT64: Kind = Kind::Fixed(8);
pub(super) const FLOAT64: Kind = Kind::Fixed(8);
pub(super) const UUID: Kind = Kind::Fixed(16);
pub(super) const STRING: Kind = Kind::String;
pub(super) const BYTES: Kind = Kind::Bytes;
pub(super) const RECORDS: Kind = Kind::Bytes;

/// The encoding of −1 in any width. As a length, it means null.
pub(super) const MINUS_ONE: &[u8] = &[0xff; 8];

/// Creates the schema of a message that is flexible since this version.
pub(super) const fn flexible_from(version: i16, fields: &'static [Field]) -> Schema {
    Schema { flexible_from: version, fields }
}

/// Creates a field that exists in every version, and is neither nullable nor tagged.
pub const fn field(name: &'static str, kind: Kind) -> Field {
    Field {
        name,
        kind,
        since: 0,
        until: i16::MAX,
        nullable_since: i16::MAX,
        tag: None,
        default: &[0; 8],
    }
}

/// Creates the type of an embedded struct.
pub const fn inline(fields: &'static [Field]) -> Kind {
    Kind::Inline(fields)
}

/// Creates the type of an array of numbers or text.
pub const fn array(element: Kind) -> Kind {
    match element {
        Kind::Fixed(size) => Kind::Array(Element::Fixed(size)),
        Kind::String => Kind::Array(Element::String),
        _ => panic!("no message has an array of such elements"),
    }
}

/// Creates the type of an array of structs that are decoded to `T`.
pub const fn array_of<T>(fields: &'static [Field]) -> Kind {
    Kind::Array(Element::Struct { fields, size: size_of::<T>() })
}

impl Field {
    /// The field exists since this version.
    pub(super) const fn since(mut self, version: i16) -> Self {
        self.since = version;
        self
    }

    /// The field exists up to this version.
    pub(super) const fn until(mut self, version: i16) -> Self {
        self.until = version;
        self
    }

    /// The field is nullable since this version.
    pub(super) const fn nullable(mut self, since: i16) -> Self {
        self.nullable_since = since;
        self
    }

    /// The field has this encoded value, instead of zero or empty, in the versions that lack it.
    pub(super) const fn or(mut self, default: &'static [u8]) -> Self {
        self.default = default;
        self
    }

    /// The field is a tagged field since this version.
    pub(super) const fn tagged(mut self, tag: u32, since: i16) -> Self {
        self.tag = Some((tag, since));
        self
    }

    /// Returns whether the field exists in this version.
    pub const fn exists_in(&self, version: i16) -> bool {
        self.since <= version && version <= self.until
    }

    /// Returns whether the field is nullable in this version.
    pub const fn is_nullable_in(&self, version: i16) -> bool {
        self.nullable_since <= version
    }

    /// Returns whether the field has this tag in versions in which it is tagged.
    pub(super) const fn has_tag(&self, tag: u32) -> bool {
        matches!(self.tag, Some((own, _)) if own == tag)
    }

    /// Returns the tag of the field, if it is tagged in this version.
    pub const fn tag_in(&self, version: i16) -> Option<u32> {
        match self.tag {
            Some((tag, since)) if since <= version => Some(tag),
            _ => None,
        }
    }
}

impl Element {
    /// Returns the size of an element in a decoded array.
    pub(super) const fn size(&self) -> usize {
        match self {
            Self::Fixed(size) | Self::Struct { size, .. } => *size,
            Self::String => size_of::<Bytes>(),
        }
    }
}
