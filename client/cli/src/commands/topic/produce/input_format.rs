//! The format of records in the input.
//!
//! A format consists of fields with text between them, such as `%k\t%v\n`. The trailing text
//! terminates each record, so values may contain line breaks if another terminator is used. The
//! tokens are those of kcat and rpk: `%k` key, `%v` or `%s` value, `%p` partition, `%d` or `%T`
//! timestamp in milliseconds, `%%`; `{hex}`, `{base64}` and `{json}` select the encoding.

use bytes::Bytes;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs};

use crate::escape;
use crate::failure::Failure;
use crate::format::Encoding;

/// A parsed format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InputFormat {
    /// The text before the first field.
    before: Vec<u8>,
    /// Each field, with the text after it.
    fields: Vec<(Field, Vec<u8>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Key(Encoding),
    Value(Encoding),
    Partition,
    Timestamp,
}

impl InputFormat {
    /// Creates the default format, in which each line is a value.
    pub(super) fn lines() -> Self {
        let field = (Field::Value(Encoding::Plain), b"\n".to_vec());
        Self { before: Vec::new(), fields: vec![field] }
    }

    /// Parses the argument of `--format`.
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        let mut rest = text;
        let before = literal(&mut rest)?;
        let mut fields = Vec::new();
        while let Some(token) = rest.strip_prefix('%') {
            let mut chars = token.chars();
            let name = chars.next();
            rest = chars.as_str();
            let field = Field::parse(name, &mut rest)?;
            fields.push((field, literal(&mut rest)?));
        }
        let Some((_, end)) = fields.last_mut() else {
            return Err(Failure::usage(format!("{text:?} has no field")).advise("use %v, or %k:%v"));
        };
        if end.is_empty() {
            end.push(b'\n');
        }
        let lacks_separator = fields.iter().any(|(_, between)| between.is_empty());
        if lacks_separator {
            Err(Failure::usage(format!("{text:?} has fields without a separator")))
        } else {
            Ok(Self { before, fields })
        }
    }

    /// Returns the terminator of a record.
    pub(super) fn end(&self) -> &[u8] {
        self.fields.last().map_or(b"\n", |(_, end)| end)
    }

    /// Parses a record, given without its terminator.
    pub(super) fn record(&self, template: &Record, text: &Bytes) -> Result<Record, Failure> {
        let mut record = template.clone();
        let mismatch = || {
            let shown = String::from_utf8_lossy(text);
            Failure::usage(format!("a record does not match --format: {shown:?}"))
        };
        let mut rest = text.clone();
        if !rest.starts_with(&self.before) {
            return Err(mismatch());
        }
        rest = rest.slice(self.before.len()..);
        let last = self.fields.len() - 1;
        for (at, (field, between)) in self.fields.iter().enumerate() {
            let length = if at == last {
                rest.len()
            } else {
                super::find(&rest, between).ok_or_else(mismatch)?
            };
            field.put(rest.slice(..length), &mut record)?;
            rest = rest.slice((length + between.len()).min(rest.len())..);
        }
        Ok(record)
    }
}

impl Field {
    fn parse(name: Option<char>, rest: &mut &str) -> Result<Self, Failure> {
        Ok(match name {
            Some('k') => Self::Key(Encoding::parse(rest)?),
            Some('v' | 's') => Self::Value(Encoding::parse(rest)?),
            Some('p') => Self::Partition,
            Some('d' | 'T') => Self::Timestamp,
            other => {
                let name = other.map(String::from).unwrap_or_default();
                return Err(Failure::usage(format!("unknown field \"%{name}\""))
                    .advise("use %k %v %p %d, or %% for a percent sign"));
            }
        })
    }

    fn put(self, text: Bytes, record: &mut Record) -> Result<(), Failure> {
        match self {
            Self::Key(Encoding::Plain) => record.key = Some(text),
            Self::Value(Encoding::Plain) => record.value = Some(text),
            Self::Key(encoding) => record.key = encoding.decode(&text)?.map(Bytes::from),
            Self::Value(encoding) => record.value = encoding.decode(&text)?.map(Bytes::from),
            Self::Partition => record.partition = Some(PartitionIndex(number(&text, "partition")?)),
            Self::Timestamp => record.timestamp = Some(TimestampMs(number(&text, "timestamp")?)),
        }
        Ok(())
    }
}

fn number<N: std::str::FromStr>(text: &[u8], what: &str) -> Result<N, Failure> {
    let shown = String::from_utf8_lossy(text);
    shown.parse().map_err(|_| Failure::usage(format!("invalid {what} {shown:?}")))
}

/// Reads the text up to the next token, and resolves escapes and `%%`.
fn literal(rest: &mut &str) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    loop {
        let stop = rest.find('%').unwrap_or(rest.len());
        let (text, after) = rest.split_at(stop);
        bytes.extend(escape::unescape(text)?);
        match after.strip_prefix("%%") {
            Some(after) => {
                bytes.push(b'%');
                *rest = after;
            }
            None => {
                *rest = after;
                return Ok(bytes);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::TopicName;

    use super::*;

    fn record(pattern: &str, text: &'static str) -> Result<Record, Failure> {
        let template = Record::tombstone(TopicName::new("t").expect("a valid name"));
        InputFormat::parse(pattern)?.record(&template, &Bytes::from_static(text.as_bytes()))
    }

    #[test]
    fn fields_are_split_at_their_separators() {
        let found = record(r"%p/%k=%v;\n", "2/k=v=w").expect("it matches");
        assert_eq!(found.partition, Some(PartitionIndex(2)));
        assert_eq!((found.key, found.value), (Some("k".into()), Some("v=w".into())));
        let found = record("%k{hex} %v{base64}", "6b dg==").expect("it matches");
        assert_eq!((found.key, found.value), (Some("k".into()), Some("v".into())));
        assert_eq!(record("100%% %v", "100% x").expect("a percent sign").value, Some("x".into()));
        assert_eq!(InputFormat::parse("%v").expect("a format").end(), b"\n");
        assert_eq!(InputFormat::parse(r"%v\0").expect("a format").end(), b"\0");
    }

    #[test]
    fn json_null_is_a_missing_key_or_value() {
        // Regression test: a missing key was read as the key "null", and a tombstone as the value
        // "null".
        let found = record("%k{json} %v{json}", "null null").expect("it matches");
        assert_eq!((found.key, found.value), (None, None));
        let found = record("%k{json} %v{json}", "7 {\"a\":null}").expect("it matches");
        assert_eq!((found.key, found.value), (Some("7".into()), Some("{\"a\":null}".into())));
    }

    #[test]
    fn records_that_do_not_match_the_format_are_rejected() {
        for (pattern, text) in [
            ("%k:%v", "novalue"),
            ("%p %v", "x v"),
            ("%v{hex}", "6"),
            ("<%v", "v"),
            ("%v{json}", "{"),
        ] {
            assert!(record(pattern, text).is_err(), "{pattern} {text}");
        }
        for pattern in ["", "x", "%k%v", "%q", "%v{no}"] {
            assert!(InputFormat::parse(pattern).is_err(), "{pattern}");
        }
    }
}
