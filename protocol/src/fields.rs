//! Kafka's primitive field types, for all formats that `kafka-protocol` does not have or cannot
//! decode safely.
//!
//! [`Reader`] checks every length before it is used. *Flexible* versions (KIP-482) have compact
//! lengths, and end each struct with tags.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde_json::Value;
use uuid::Uuid;

use crate::ids::InvalidTopicName;
use crate::{StrBytes, varint};

/// A type that has an encoding in Kafka's formats.
pub trait Field: Sized {
    /// Decodes a value.
    fn read(input: &mut Reader) -> Result<Self, FieldError>;

    /// Encodes the value.
    fn write(&self, out: &mut Writer);

    /// Encodes the value as the content of a tagged field.
    fn write_tagged(&self, out: &mut Writer) {
        self.write(out);
    }

    /// Decodes a value that may be null. A nullable struct starts with a marker byte. For null,
    /// that is -1, or 0 in a tagged field.
    fn read_nullable(input: &mut Reader) -> Result<Option<Self>, FieldError> {
        (input.read::<i8>()? > 0).then(|| input.read()).transpose()
    }

    /// Encodes a value that may be null.
    fn write_nullable(value: Option<&Self>, out: &mut Writer) {
        out.write(&value.map_or(-1_i8, |_| 1));
        if let Some(value) = value {
            out.write(value);
        }
    }

    /// Returns the total number of elements in its lists. The limits of extensions need it, because
    /// the validator does not parse them.
    fn elements(&self) -> usize {
        0
    }
}

/// A type that Kafka's tools print as JSON.
pub trait ToJson {
    /// Returns the value as Kafka's tools print it, with the fields of this version.
    fn to_json(&self, version: i16) -> Value;
}

/// The tagged fields of a struct, by tag.
pub type Tags = BTreeMap<i32, Bytes>;

/// Decodes fields.
#[derive(Debug)]
pub struct Reader {
    bytes: Bytes,
    version: i16,
    is_flexible: bool,
    /// The memory that lists and tagged fields may still take, in bytes.
    memory_left: usize,
}

impl Reader {
    /// Creates a reader for a version of a format.
    pub fn new(bytes: Bytes, version: i16, is_flexible: bool) -> Self {
        Self { bytes, version, is_flexible, memory_left: usize::MAX }
    }

    /// Limits the memory of the decoded lists and tagged fields, for input that the validator has
    /// not checked.
    pub(crate) fn with_memory_max(self, bytes: usize) -> Self {
        Self { memory_left: bytes, ..self }
    }

    /// Creates a reader for bytes that begin with their version. `flexible` is the first flexible
    /// version, if there is one.
    pub fn versioned(mut bytes: Bytes, flexible: Option<i16>) -> Result<Self, FieldError> {
        let version = bytes.try_get_i16().map_err(|_| FieldError::Truncated)?;
        Ok(Self::new(bytes, version, flexible.is_some_and(|first| version >= first)))
    }

    /// Returns the version that is decoded.
    pub fn version(&self) -> i16 {
        self.version
    }

    /// Decodes the next field.
    pub fn read<T: Field>(&mut self) -> Result<T, FieldError> {
        T::read(self)
    }

    /// Decodes an array in a message that the validator has checked. Preallocates the vector, since
    /// growing it is three times as slow.
    pub(crate) fn nullable_array<T>(
        &mut self,
        element: impl Fn(&mut Self) -> Result<T, FieldError>,
    ) -> Result<Option<Vec<T>>, FieldError> {
        let Some(count) = self.length(Width::Long)? else { return Ok(None) };
        let mut all = Vec::with_capacity(count);
        for _ in 0..count {
            all.push(element(self)?);
        }
        Ok(Some(all))
    }

    pub(crate) fn array<T>(
        &mut self,
        element: impl Fn(&mut Self) -> Result<T, FieldError>,
    ) -> Result<Vec<T>, FieldError> {
        self.nullable_array(element)?.ok_or(FieldError::Null)
    }

    /// Decodes the tagged fields at the end of a struct. There are none if the version is not
    /// flexible.
    pub(crate) fn tags(&mut self) -> Result<Tags, FieldError> {
        let mut tags = Tags::new();
        for _ in 0..if self.is_flexible { self.varint()? } else { 0 } {
            let tag = self.varint()?;
            let length = self.varint()?;
            self.reserve_memory(2 * size_of::<(i32, Bytes)>())?;
            tags.insert(tag.cast_signed(), self.take(length as usize)?);
        }
        Ok(tags)
    }

    /// Returns the bytes that have not been decoded.
    pub(crate) fn into_rest(self) -> Bytes {
        self.bytes
    }

    /// Decodes a length or a count; `None` stands for null. Fails if the value exceeds the number
    /// of remaining bytes.
    fn length(&mut self, width: Width) -> Result<Option<usize>, FieldError> {
        let length = match width {
            _ if self.is_flexible => i64::from(self.varint()?) - 1,
            Width::Short => self.read::<i16>()?.into(),
            Width::Long => self.read::<i32>()?.into(),
        };
        let length = usize::try_from(length).ok();
        if length > Some(self.bytes.len()) { Err(FieldError::Truncated) } else { Ok(length) }
    }

    fn reserve_memory(&mut self, bytes: usize) -> Result<(), FieldError> {
        self.memory_left = self.memory_left.checked_sub(bytes).ok_or(FieldError::TooExpensive)?;
        Ok(())
    }

    fn varint(&mut self) -> Result<u32, FieldError> {
        let mut rest: &[u8] = &self.bytes;
        let number = varint::read_u32(&mut rest)?;
        self.bytes.advance(self.bytes.len() - rest.len());
        Ok(number)
    }

    fn take(&mut self, length: usize) -> Result<Bytes, FieldError> {
        let fits = length <= self.bytes.len();
        fits.then(|| self.bytes.split_to(length)).ok_or(FieldError::Truncated)
    }
}

/// Encodes fields into its own buffer.
#[derive(Debug)]
pub struct Writer {
    bytes: BytesMut,
    version: i16,
    is_flexible: bool,
}

impl Writer {
    /// Returns the bytes that `write` encodes in a version of a format.
    pub(crate) fn encode(version: i16, is_flexible: bool, write: impl FnOnce(&mut Self)) -> Bytes {
        let mut out = Self { bytes: BytesMut::new(), version, is_flexible };
        write(&mut out);
        out.bytes.freeze()
    }

    /// Encodes a value, preceded by its version.
    pub(crate) fn versioned(version: i16, is_flexible: bool, value: &impl Field) -> Bytes {
        Self::encode(version, is_flexible, |out| {
            out.write(&version);
            out.write(value);
        })
    }

    pub(crate) fn version(&self) -> i16 {
        self.version
    }

    pub(crate) fn write(&mut self, field: &impl Field) {
        field.write(self);
    }

    pub(crate) fn nullable_array<T>(&mut self, all: Option<&[T]>, element: impl Fn(&mut Self, &T)) {
        self.length(Width::Long, all.map(<[T]>::len));
        for one in all.into_iter().flatten() {
            element(self, one);
        }
    }

    pub(crate) fn array<T>(&mut self, all: &[T], element: impl Fn(&mut Self, &T)) {
        self.nullable_array(Some(all), element);
    }

    /// Encodes the tagged fields at the end of a struct, if the version is flexible.
    pub(crate) fn tags(&mut self, tags: &Tags) {
        if self.is_flexible {
            self.varint(tags.len());
            for (tag, value) in tags {
                self.varint(tag.cast_unsigned() as usize);
                self.varint(value.len());
                self.bytes.put_slice(value);
            }
        }
    }

    fn length(&mut self, width: Width, length: Option<usize>) {
        let plain = length.map_or(-1, usize::cast_signed);
        match width {
            _ if self.is_flexible => self.varint(length.map_or(0, |length| length + 1)),
            Width::Short => self.write(&i16::try_from(plain).expect("longer strings are refused")),
            Width::Long => self.write(&i32::try_from(plain).expect("a frame has fewer bytes")),
        }
    }

    fn content(&mut self, width: Width, content: Option<&[u8]>) {
        self.length(width, content.map(<[u8]>::len));
        self.bytes.put_slice(content.unwrap_or_default());
    }

    fn varint(&mut self, mut number: usize) {
        while number >= 0x80 {
            self.bytes.put_u8(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.put_u8(number as u8);
    }
}

/// The width of a length in versions that are not flexible: two bytes for strings, four for bytes
/// and arrays.
#[derive(Clone, Copy)]
enum Width {
    Short,
    Long,
}

/// Implements [`Field`] and [`ToJson`] for types of a fixed size.
macro_rules! fixed {
    ($($type:ty: $from_bytes:expr, $to_bytes:expr, $to_json:expr;)*) => {$(
        impl Field for $type {
            fn read(input: &mut Reader) -> Result<Self, FieldError> {
                let bytes = *input.bytes.first_chunk().ok_or(FieldError::Truncated)?;
                input.bytes.advance(size_of::<Self>());
                Ok($from_bytes(bytes))
            }

            fn write(&self, out: &mut Writer) {
                out.bytes.put_slice(&$to_bytes(*self));
            }
        }

        impl ToJson for $type {
            fn to_json(&self, _: i16) -> Value {
                $to_json(*self)
            }
        }
    )*};
}

fixed! {
    i8: Self::from_be_bytes, Self::to_be_bytes, Value::from;
    i16: Self::from_be_bytes, Self::to_be_bytes, Value::from;
    u16: Self::from_be_bytes, Self::to_be_bytes, Value::from;
    i32: Self::from_be_bytes, Self::to_be_bytes, Value::from;
    i64: Self::from_be_bytes, Self::to_be_bytes, Value::from;
    bool: |[byte]: [u8; 1]| byte != 0, |is_set| [u8::from(is_set)], Value::from;
    Uuid: Self::from_bytes, Self::into_bytes, |id| Value::from(URL_SAFE_NO_PAD.encode(id));
    Float64: Self, |number: Self| number.0, |number: Self| Value::from(number.get());
}

/// A floating-point number, stored as its encoding so that it can implement `Eq`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Float64([u8; 8]);

impl Float64 {
    /// Wraps a number.
    pub const fn new(number: f64) -> Self {
        Self(number.to_be_bytes())
    }

    /// Returns the number.
    pub const fn get(self) -> f64 {
        f64::from_be_bytes(self.0)
    }
}

/// Implements [`Field::read`] and [`Field::write`] for a length-prefixed type, where a special
/// length encodes null.
macro_rules! by_nullable {
    () => {
        fn read(input: &mut Reader) -> Result<Self, FieldError> {
            Self::read_nullable(input)?.ok_or(FieldError::Null)
        }

        fn write(&self, out: &mut Writer) {
            Self::write_nullable(Some(self), out);
        }
    };
}

/// A decoded string keeps the whole input in memory.
impl Field for StrBytes {
    by_nullable!();

    fn read_nullable(input: &mut Reader) -> Result<Option<Self>, FieldError> {
        let Some(length) = input.length(Width::Short)? else { return Ok(None) };
        Self::from_utf8(input.take(length)?).map(Some).map_err(|_| FieldError::Text)
    }

    fn write_nullable(value: Option<&Self>, out: &mut Writer) {
        out.content(Width::Short, value.map(|text| text.as_bytes()));
    }
}

/// Decoded bytes are a copy, so that they do not keep the whole input in memory.
impl Field for Bytes {
    by_nullable!();

    fn read_nullable(input: &mut Reader) -> Result<Option<Self>, FieldError> {
        let Some(length) = input.length(Width::Long)? else { return Ok(None) };
        Ok(Some(Self::copy_from_slice(&input.take(length)?)))
    }

    fn write_nullable(value: Option<&Self>, out: &mut Writer) {
        out.content(Width::Long, value.map(|bytes| &**bytes));
    }
}

impl<T: Field> Field for Vec<T> {
    by_nullable!();

    fn read_nullable(input: &mut Reader) -> Result<Option<Self>, FieldError> {
        let count = input.length(Width::Long)?;
        if let Some(count @ 1..) = count {
            // A vector starts with four elements, and doubles.
            input
                .reserve_memory(count.next_power_of_two().max(4).saturating_mul(size_of::<T>()))?;
        }
        count.map(|count| (0..count).map(|_| input.read()).collect()).transpose()
    }

    fn write_nullable(value: Option<&Self>, out: &mut Writer) {
        out.nullable_array(value.map(Self::as_slice), |out, element| out.write(element));
    }

    fn elements(&self) -> usize {
        self.iter().map(|element| 1 + element.elements()).sum()
    }
}

impl<T: Field> Field for Option<T> {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        T::read_nullable(input)
    }

    fn write(&self, out: &mut Writer) {
        T::write_nullable(self.as_ref(), out);
    }

    fn write_tagged(&self, out: &mut Writer) {
        if self.is_some() { self.write(out) } else { out.varint(0) }
    }

    fn elements(&self) -> usize {
        self.as_ref().map_or(0, T::elements)
    }
}

impl ToJson for StrBytes {
    fn to_json(&self, _: i16) -> Value {
        self.as_str().into()
    }
}

impl ToJson for Bytes {
    fn to_json(&self, _: i16) -> Value {
        STANDARD.encode(self).into()
    }
}

impl<T: ToJson> ToJson for Vec<T> {
    fn to_json(&self, version: i16) -> Value {
        self.iter().map(|element| element.to_json(version)).collect()
    }
}

impl<T: ToJson> ToJson for Option<T> {
    fn to_json(&self, version: i16) -> Value {
        self.as_ref().map_or(Value::Null, |value| value.to_json(version))
    }
}

/// Copies text into a string field.
pub fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The reason why fields cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    /// The bytes end inside a field.
    #[error("the data ends inside a field")]
    Truncated,
    /// A field is null but must not be.
    #[error("a required field is null")]
    Null,
    /// A length, a count or a tag is invalid.
    #[error(transparent)]
    Varint(#[from] varint::VarintError),
    /// A string is not valid UTF-8.
    #[error("a string is not valid UTF-8")]
    Text,
    /// The lists are too long.
    #[error("decoding it would need too much memory")]
    TooExpensive,
    /// A state is unknown.
    #[error("unknown state {0}")]
    State(i8),
    /// A topic name is invalid.
    #[error("invalid topic name: {0}")]
    Topic(#[from] InvalidTopicName),
    /// The version is unknown.
    #[error("the record's {what} has version {version}; supported: 0 to {newest}")]
    Version {
        /// The kind of value.
        what: &'static str,
        /// The version found.
        version: i16,
        /// The newest version that can be decoded.
        newest: i16,
    },
}
