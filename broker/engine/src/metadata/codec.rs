//! The codec of metadata records in the Raft log, in snapshots, and between brokers.
//!
//! A list contains one record after the other, each in this format:
//!
//! ```text
//! length   unsigned varint   of everything that follows
//! kind     u8                the type of the record; numbers are never reused
//! version  u8                of this record's layout
//! body                       the fields in the order of their declaration
//! ```
//!
//! Numbers are big-endian and have a fixed width. Strings and lists start with an unsigned varint
//! count, and an optional value starts with a byte that is 0 if it is absent and 1 if it is
//! present. Records of an unknown kind, or of a version that is newer than ours, are rejected:
//! skipping a record would lead to a wrong image. A broker writes a newer version only once the
//! cluster's feature level allows it.
//!
//! The input is not trusted: every count is checked against the bytes that are left before memory
//! is reserved for it.

use std::sync::Arc;

use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName,
};
use storage::dir::DirectoryId;
use storage::remote::{EpochRange, EpochRangeId, Generation, RemoteUpdate};
use uuid::Uuid;

/// An error in decoding metadata records.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The bytes end within a record.
    #[error("truncated metadata record: {wanted} bytes expected, {left} left")]
    Truncated {
        /// The number of bytes in the next field, as written.
        wanted: u64,
        /// The number of bytes that are left.
        left: usize,
    },
    /// A record of a kind that this release does not know, because a newer release wrote it.
    #[error(
        "unknown metadata record of kind {kind}, version {version}: it comes from a newer release. Run that release or a later one"
    )]
    UnknownKind {
        /// The kind as written.
        kind: u8,
        /// The version as written.
        version: u8,
    },
    /// A known item in a layout that this release does not know, because a newer release wrote it.
    #[error(
        "{what} has version {version}, but this release supports up to {known}: it comes from a newer release. Run that release or a \
         later one"
    )]
    UnknownVersion {
        /// The name of the record, or of any other item with a version.
        what: &'static str,
        /// The version as written.
        version: u8,
        /// The newest version that this release reads.
        known: u8,
    },
    /// A record is longer than its fields.
    #[error("metadata record of kind {kind} has {left} unexpected bytes after its last field")]
    Trailing {
        /// The record's kind.
        kind: u8,
        /// The number of bytes after the last field.
        left: usize,
    },
    /// A field has an invalid value.
    #[error("invalid data: {0}")]
    Invalid(&'static str),
}

/// Reads bytes from front to back.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Starts at the beginning of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Returns the number of bytes that are left.
    pub fn left(&self) -> usize {
        self.rest.len()
    }

    /// Returns whether everything has been read.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns the next `count` bytes.
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], CodecError> {
        let Some((taken, rest)) = self.rest.split_at_checked(count) else {
            return Err(CodecError::Truncated { wanted: count as u64, left: self.left() });
        };
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], CodecError> {
        let bytes = self.bytes(N)?;
        Ok(bytes.try_into().expect("bytes() returns exactly N bytes"))
    }

    /// Reads an item count. Each item takes at least one byte, so the count must not exceed the
    /// remaining bytes.
    pub(super) fn count(&mut self) -> Result<usize, CodecError> {
        let count = self.varint()?;
        match usize::try_from(count) {
            Ok(fits) if fits <= self.left() => Ok(fits),
            _ => Err(CodecError::Truncated { wanted: count, left: self.left() }),
        }
    }

    fn varint(&mut self) -> Result<u64, CodecError> {
        let mut value = 0u64;
        for shift in (0..63).step_by(7) {
            let byte = u8::take(self)?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(CodecError::Invalid("length exceeds 63 bits"))
    }
}

pub(super) fn put_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// A value within a record.
///
/// The orphan rule forbids another crate to implement `Field` for the types of a library. Such a
/// crate implements `Field<Marker>` with a marker type of its own, which callers never have to
/// name.
pub trait Field<Marker = ()>: Sized {
    /// Appends the value to `out`.
    fn put(&self, out: &mut Vec<u8>);
    /// Reads a value.
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError>;
}

/// Implements `Field` for structs, with their fields in this order.
#[macro_export]
macro_rules! structs {
    ($($name:ident$(<$of:ident>)? $(via $marker:ident)? { $($field:ident),+ })+) => {
        $(impl $crate::metadata::codec::Field$(<$marker>)? for $name$(<$of>)? {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::metadata::codec::Field::put(&self.$field, out);)+
            }
            fn take(
                input: &mut $crate::metadata::codec::Reader<'_>,
            ) -> Result<Self, $crate::metadata::codec::CodecError> {
                Ok(Self { $($field: $crate::metadata::codec::Field::take(input)?),+ })
            }
        })+
    };
}
pub use structs;

/// Implements `Field` for enums: writes the variant's number, which is never reused, and then its
/// content.
#[macro_export]
macro_rules! enums {
    ($($name:ident$(<$of:ident>)? $(via $marker:ident)?: $what:literal {
        $($number:literal => $variant:ident$(($held:ident))?,)+
    })+) => {
        $(impl $crate::metadata::codec::Field$(<$marker>)? for $name$(<$of>)? {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant$(($held))? => {
                        out.push($number);
                        $($crate::metadata::codec::Field::put($held, out);)?
                    })+
                }
            }
            fn take(
                input: &mut $crate::metadata::codec::Reader<'_>,
            ) -> Result<Self, $crate::metadata::codec::CodecError> {
                match <u8 as $crate::metadata::codec::Field>::take(input)? {
                    $($number => Ok(Self::$variant$(({
                        let $held = $crate::metadata::codec::Field::take(input)?;
                        $held
                    }))?),)+
                    _ => Err($crate::metadata::codec::CodecError::Invalid($what)),
                }
            }
        })+
    };
}
pub use enums;

/// Implements `Field` for enums that have a code in Kafka's protocol. These codes never change.
macro_rules! codes {
    ($($name:ident: $what:literal)+) => {
        $(impl $crate::metadata::codec::Field for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $crate::metadata::codec::Field::put(&self.code(), out);
            }

            fn take(
                input: &mut $crate::metadata::codec::Reader<'_>,
            ) -> Result<Self, $crate::metadata::codec::CodecError> {
                let code = $crate::metadata::codec::Field::take(input)?;
                Self::from_code(code).ok_or($crate::metadata::codec::CodecError::Invalid($what))
            }
        })+
    };
}

pub(crate) use codes;

macro_rules! plain_numbers {
    ($($number:ty)*) => {$(
        impl Field for $number {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }
            fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
                Ok(Self::from_be_bytes(input.array()?))
            }
        }
    )*};
}

plain_numbers!(u8 u16 u32 u64 i8 i16 i32 i64);

macro_rules! named_numbers {
    ($($name:ident)*) => {$(
        impl Field for $name {
            fn put(&self, out: &mut Vec<u8>) {
                self.get().put(out);
            }
            fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
                Ok(Self(Field::take(input)?))
            }
        }
    )*};
}

named_numbers!(NodeId PartitionIndex LeaderEpoch Offset ProducerId TimestampMs);

structs! {
    EpochRangeId { epoch, number }
    EpochRange { id, first, end }
    Generation { number, bytes }
    RemoteUpdate { start, epoch_range, generation }
}

impl Field for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        match u8::take(input)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(CodecError::Invalid("boolean is neither 0 nor 1")),
        }
    }
}

impl Field for Uuid {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_bytes());
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self::from_bytes(input.array()?))
    }
}

impl Field for DirectoryId {
    fn put(&self, out: &mut Vec<u8>) {
        self.get().put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let id = Self::new(Uuid::take(input)?);
        id.ok_or(CodecError::Invalid("reserved directory id"))
    }
}

impl Field for TopicId {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Uuid::take(input).map(Self)
    }
}

fn put_text(text: &str, out: &mut Vec<u8>) {
    put_varint(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

fn take_text<'a>(input: &mut Reader<'a>) -> Result<&'a str, CodecError> {
    let length = input.count()?;
    std::str::from_utf8(input.bytes(length)?)
        .map_err(|_| CodecError::Invalid("string is not UTF-8"))
}

impl<T: Field> Field for Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        T::take(input).map(Self::new)
    }
}

impl Field for Arc<str> {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        take_text(input).map(Self::from)
    }
}

impl Field for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        take_text(input).map(str::to_owned)
    }
}

impl Field for TopicName {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Self::new(take_text(input)?).map_err(|_| CodecError::Invalid("invalid topic name"))
    }
}

impl<M, T: Field<M>> Field<M> for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        if bool::take(input)? { T::take(input).map(Some) } else { Ok(None) }
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

impl<M, T: Field<M>> Field<M> for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(self.len() as u64, out);
        for item in self.iter() {
            item.put(out);
        }
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let count = input.count()?;
        (0..count).map(|_| T::take(input)).collect()
    }
}

impl<T: Field> Field for Arc<[T]> {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(self.len() as u64, out);
        for item in self.iter() {
            item.put(out);
        }
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Vec::take(input).map(Self::from)
    }
}
