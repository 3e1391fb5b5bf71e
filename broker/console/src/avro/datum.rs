//! A reader for Avro's binary encoding.

use protocol::varint;
use serde_json::{Map, Value};

use super::schema::{Schema, Type};

/// The maximum nesting of values. A recursive schema can nest without consuming any input.
const DEPTH_MAX: usize = 100;
/// The maximum size of the decoded values. A few bytes can declare billions of nulls, or repeat a long field name.
const OUTPUT_BYTES_MAX: usize = 2 << 20;
/// The number of bytes that each value counts for, in addition to its text.
const VALUE_BYTES: usize = 64;

/// Reads values from the front of a slice.
#[derive(Debug)]
pub(super) struct Reader<'a> {
    pub(super) rest: &'a [u8],
    /// The number of bytes that may still be output.
    room: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(data: &'a [u8]) -> Self {
        Self { rest: data, room: OUTPUT_BYTES_MAX }
    }

    pub(super) fn datum(&mut self, schema: &Schema) -> Result<Value, String> {
        self.value(schema, schema.root, 0)
    }

    fn value(&mut self, schema: &Schema, of: usize, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(format!("the value is nested more than {DEPTH_MAX} levels deep"));
        }
        self.charge(VALUE_BYTES)?;
        let inner = |reader: &mut Self, of: &usize| reader.value(schema, *of, depth + 1);
        Ok(match &schema.types[of] {
            Type::Null => Value::Null,
            Type::Boolean => (*self.choose(&[false, true], Self::byte)?).into(),
            Type::Long => self.long()?.into(),
            Type::Float => number(f32::from_le_bytes(self.array()?).to_string()),
            Type::Double => number(f64::from_le_bytes(self.array()?).to_string()),
            Type::Bytes => self.bytes().and_then(|bytes| self.hex(bytes))?,
            Type::Fixed(size) => self.take(*size).and_then(|bytes| self.hex(bytes))?,
            Type::String => self.string()?.into(),
            Type::Enum(symbols) => {
                let symbol = self.choose(symbols, Self::long)?;
                self.output(symbol)?.into()
            }
            Type::Union(branches) => {
                let branch = self.choose(branches, Self::long)?;
                inner(self, branch)?
            }
            Type::Array(of) => {
                let mut items = Vec::new();
                self.blocks(|reader| inner(reader, of).map(|item| items.push(item)))?;
                items.into()
            }
            Type::Map(of) => {
                let mut entries = Map::new();
                self.blocks(|reader| {
                    entries.insert(reader.string()?, inner(reader, of)?);
                    Ok(())
                })?;
                entries.into()
            }
            Type::Record(fields) => {
                let mut entries = Map::new();
                for (name, of) in fields {
                    entries.insert(self.output(name)?, inner(self, of)?);
                }
                entries.into()
            }
        })
    }

    /// Calls `item` for each item of an array or map. It must consume input or output, which ends a block with a huge count.
    pub(super) fn blocks(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(());
            }
            if count < 0 {
                // The size of the block follows, for readers that skip it.
                self.long()?;
            }
            (0..count.unsigned_abs()).try_for_each(|_| item(self))?;
        }
    }

    pub(super) fn long(&mut self) -> Result<i64, String> {
        varint::read_i64(&mut self.rest).map_err(|_| "a number is invalid or cut off".into())
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8], String> {
        let length = self.long()?;
        self.take(length.try_into().map_err(|_| format!("the length {length} is invalid"))?)
    }

    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], String> {
        self.rest.split_off(..count).ok_or_else(|| "the value ends too early".into())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        Ok(self.take(N)?.try_into().expect("the slice has N bytes"))
    }

    fn byte(&mut self) -> Result<i64, String> {
        self.array().map(|[byte]| byte.into())
    }

    /// Reads an index with `read`, and returns that choice.
    fn choose<'c, T>(
        &mut self,
        choices: &'c [T],
        read: fn(&mut Self) -> Result<i64, String>,
    ) -> Result<&'c T, String> {
        let index = read(self)?;
        let choice = usize::try_from(index).ok().and_then(|index| choices.get(index));
        choice.ok_or_else(|| format!("{index} is not among the {} choices", choices.len()))
    }

    fn string(&mut self) -> Result<String, String> {
        let text = str::from_utf8(self.bytes()?).map_err(|_| "a string is not UTF-8")?;
        self.output(text)
    }

    fn hex(&mut self, bytes: &[u8]) -> Result<Value, String> {
        self.charge(bytes.len() * 2)?;
        let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        Ok(format!("0x{digits}").into())
    }

    fn output(&mut self, text: &str) -> Result<String, String> {
        self.charge(text.len()).map(|()| text.to_owned())
    }

    fn charge(&mut self, bytes: usize) -> Result<(), String> {
        self.room = self.room.checked_sub(bytes).ok_or("the value is too large to show")?;
        Ok(())
    }
}

/// Converts the shortest text of a float to JSON. NaN and the infinities, which JSON lacks, stay text.
fn number(text: String) -> Value {
    text.parse().map_or(Value::String(text), Value::Number)
}
