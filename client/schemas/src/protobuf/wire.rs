//! Measures an encoded message before the library decodes it. Two bytes can become a large value.

use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{Kind, MessageDescriptor};

/// The maximum nesting of messages in a value.
const DEPTH_MAX: usize = 64;
const BYTES_MAX: usize = 64 << 20;
/// The memory for one value, as the library's and as JSON.
pub(super) const VALUE_BYTES: usize = 128;

/// Limits the memory and the time for one message. Work without memory counts as bytes too.
#[derive(Debug, Default)]
pub(super) struct Budget {
    bytes: usize,
    values: usize,
    packed_items: usize,
}

impl Budget {
    /// Returns the number of encoded values that it has seen.
    pub(super) fn values(&self) -> usize {
        self.values
    }

    /// Returns the number of items that it has seen in packed lists. Such a list is one value.
    pub(super) fn packed_items(&self) -> usize {
        self.packed_items
    }

    /// Takes bytes, or fails if too few are left.
    pub(super) fn take(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes += bytes;
        if self.bytes > BYTES_MAX {
            return Err(format!(
                "the message needs more than {} MiB when it is decoded",
                BYTES_MAX >> 20
            ));
        }
        Ok(())
    }

    /// Takes the cost of decoding a message, which lies inside `depth` others.
    pub(super) fn take_encoded(
        &mut self,
        message: &MessageDescriptor,
        mut bytes: &[u8],
        depth: usize,
    ) -> Result<(), String> {
        self.take_fields(Some(message), &mut bytes, depth)
    }

    fn take_packed(&mut self, items: usize) -> Result<(), String> {
        self.packed_items += items;
        self.take(items * VALUE_BYTES)
    }

    /// Reads up to the end of the bytes, or of a group. An unknown group has no `message`.
    fn take_fields(
        &mut self,
        message: Option<&MessageDescriptor>,
        bytes: &mut &[u8],
        depth: usize,
    ) -> Result<(), String> {
        check_depth(depth)?;
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(bytes).map_err(|error| error.to_string())?;
            let (kind, searched) = message.map_or((None, 0), |message| find(message, number));
            let inner = kind.as_ref().and_then(Kind::as_message);
            self.values += 1;
            self.take(VALUE_BYTES + searched)?;
            match wire_type {
                WireType::EndGroup => break,
                WireType::StartGroup => self.take_fields(inner, bytes, depth + 1)?,
                WireType::Varint => _ = varint(bytes)?,
                WireType::ThirtyTwoBit => _ = split(bytes, 4)?,
                WireType::SixtyFourBit => _ = split(bytes, 8)?,
                WireType::LengthDelimited => {
                    let length = varint(bytes)?;
                    let mut content = split(bytes, length)?;
                    match inner {
                        Some(_) => self.take_fields(inner, &mut content, depth + 1)?,
                        None => {
                            self.take_packed(kind.map_or(0, |kind| packed_count(&kind, content)))?
                        }
                    }
                }
            }
        }
        Ok(())
    }
}

/// Fails if a value is nested too deeply for the libraries' recursion.
pub(super) fn check_depth(depth: usize) -> Result<(), String> {
    if depth > DEPTH_MAX {
        return Err(format!("the message has more than {DEPTH_MAX} levels of nesting"));
    }
    Ok(())
}

/// Returns the type of a field, and the number of other fields that the library visits to set it.
fn find(message: &MessageDescriptor, number: u32) -> (Option<Kind>, usize) {
    match message.get_field(number) {
        Some(field) => {
            (Some(field.kind()), field.containing_oneof().map_or(0, |oneof| oneof.fields().len()))
        }
        None => (
            message.get_extension(number).map(|extension| extension.kind()),
            3 * message.extensions().len(),
        ),
    }
}

fn packed_count(kind: &Kind, content: &[u8]) -> usize {
    match kind.wire_type() {
        WireType::Varint => content.iter().filter(|byte| **byte < 0x80).count(),
        WireType::ThirtyTwoBit => content.len() / 4,
        WireType::SixtyFourBit => content.len() / 8,
        _ => 0,
    }
}

/// Reads an unsigned number.
pub(super) fn varint(bytes: &mut &[u8]) -> Result<u64, String> {
    decode_varint(bytes).map_err(|error| error.to_string())
}

fn split<'a>(bytes: &mut &'a [u8], length: u64) -> Result<&'a [u8], String> {
    let content = usize::try_from(length).ok().and_then(|length| bytes.split_off(..length));
    content.ok_or_else(|| format!("the message ends inside a field of {length} bytes"))
}
