//! Formats for printing records.
//!
//! The tokens are those of kcat and rpk, so that formats from their documentation work:
//!
//! | token | meaning |
//! |---|---|
//! | `%s` `%v` | value |
//! | `%S` `%V` | length of the value in bytes; −1 for a tombstone |
//! | `%k` `%K` | key and its length; −1 if there is none |
//! | `%t` | topic |
//! | `%p` `%o` `%e` | partition, offset, leader epoch |
//! | `%T` `%d` | time in milliseconds, or as in `{utc}`, `{local}` or `{strftime[%F %T]}` |
//! | `%h` | headers, as `a=1,b=2` |
//! | `%h{…}` | each header in the format between the braces, where `%k` and `%v` are its key and value |
//! | `%H` | number of headers |
//! | `%i` | number of records printed so far |
//! | `%%` `%{` `%}` | the characters `%`, `{` and `}` |
//!
//! To select an encoding, append `{hex}`, `{base64}` or `{json}` to `%k`, `%v` or `%s`. The escapes
//! are `\n \r \t \\ \0 \xHH`.

mod encoding;
mod time;

use std::io::{self, Write};

use protocol::batch::Header;

use client::consumer::Record;
pub(super) use encoding::Encoding;

use super::escape;
use super::failure::Failure;
use time::TimeFormat;

/// A parsed format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Format {
    elements: Vec<Element>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Element {
    Text(Vec<u8>),
    Key(Encoding),
    KeyLength,
    Value(Encoding),
    ValueLength,
    Topic,
    Partition,
    Offset,
    Epoch,
    Timestamp(TimeFormat),
    Iteration,
    Headers,
    EachHeader(Format),
    HeaderCount,
}

impl Format {
    /// Parses the argument of `--format`.
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        let mut rest = text;
        Self::parse_until(&mut rest, false)
    }

    /// Parses to the end, or to the closing brace of a header format.
    fn parse_until(rest: &mut &str, braced: bool) -> Result<Self, Failure> {
        let mut elements = Vec::new();
        loop {
            let stop = rest.find(|c| c == '%' || (braced && c == '}')).unwrap_or(rest.len());
            let (text, after) = rest.split_at(stop);
            if !text.is_empty() {
                elements.push(Element::Text(escape::unescape(text)?));
            }
            let mut after = after.chars();
            match after.next() {
                None if braced => return Err(Failure::usage("a \"%h{\" is not closed with \"}\"")),
                None => return Ok(Self { elements }),
                Some('}') => {
                    *rest = after.as_str();
                    return Ok(Self { elements });
                }
                Some(_) => {}
            }
            let token = after.next();
            *rest = after.as_str();
            elements.push(Element::parse(token, rest)?);
        }
    }

    /// Returns whether it prints a key or value in hexadecimal or Base64. Those stand for the
    /// stored bytes, which a program may read back.
    pub(super) fn is_binary(&self) -> bool {
        self.elements.iter().any(|element| match element {
            Element::Key(encoding) | Element::Value(encoding) => {
                matches!(encoding, Encoding::Hex | Encoding::Base64)
            }
            _ => false,
        })
    }

    /// Prints a record. `number` is the number of records printed before it.
    pub(super) fn print(
        &self,
        record: &Record,
        number: u64,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        self.elements.iter().try_for_each(|element| element.print(record, number, out))
    }

    /// Prints a header in this format. The key and value tokens refer to the header's key and
    /// value.
    fn print_header(&self, header: &Header, out: &mut (dyn Write + Send)) -> io::Result<()> {
        for element in &self.elements {
            match element {
                Element::Text(text) => out.write_all(text)?,
                Element::Key(encoding) => encoding.print(Some(&header.key), out)?,
                Element::KeyLength => write!(out, "{}", header.key.len())?,
                Element::Value(encoding) => encoding.print(header.value.as_deref(), out)?,
                Element::ValueLength => write!(out, "{}", length(header.value.as_deref()))?,
                _ => {}
            }
        }
        Ok(())
    }
}

impl Element {
    fn parse(token: Option<char>, rest: &mut &str) -> Result<Self, Failure> {
        let element = match token {
            Some('k') => Self::Key(Encoding::parse(rest)?),
            Some('s' | 'v') => Self::Value(Encoding::parse(rest)?),
            Some('K') => Self::KeyLength,
            Some('S' | 'V') => Self::ValueLength,
            Some('t') => Self::Topic,
            Some('p') => Self::Partition,
            Some('o') => Self::Offset,
            Some('e') => Self::Epoch,
            Some('T' | 'd') => Self::Timestamp(TimeFormat::parse(rest)?),
            Some('i') => Self::Iteration,
            Some('H') => Self::HeaderCount,
            Some('h') => match rest.strip_prefix('{') {
                Some(inner) => {
                    *rest = inner;
                    Self::EachHeader(Format::parse_until(rest, true)?)
                }
                None => Self::Headers,
            },
            Some(c @ ('%' | '{' | '}')) => Self::Text(c.to_string().into_bytes()),
            other => {
                let token = other.map(String::from).unwrap_or_default();
                return Err(Failure::usage(format!("unknown token \"%{token}\""))
                    .advise("use %v %k %t %p %o %e %d %h %H %i %V %K, or %% for a percent sign"));
            }
        };
        Ok(element)
    }

    fn print(&self, record: &Record, number: u64, out: &mut (dyn Write + Send)) -> io::Result<()> {
        match self {
            Self::Text(text) => out.write_all(text),
            Self::Key(encoding) => encoding.print(record.key.as_deref(), out),
            Self::KeyLength => write!(out, "{}", length(record.key.as_deref())),
            Self::Value(encoding) => encoding.print(record.value.as_deref(), out),
            Self::ValueLength => write!(out, "{}", length(record.value.as_deref())),
            Self::Topic => out.write_all(record.partition.topic.as_bytes()),
            Self::Partition => write!(out, "{}", record.partition.partition),
            Self::Offset => write!(out, "{}", record.offset),
            Self::Epoch => write!(out, "{}", record.leader_epoch),
            Self::Timestamp(format) => format.print(record.timestamp, out),
            Self::Iteration => write!(out, "{number}"),
            Self::HeaderCount => write!(out, "{}", record.headers.len()),
            Self::EachHeader(format) => {
                record.headers.iter().try_for_each(|header| format.print_header(header, out))
            }
            Self::Headers => print_headers(&record.headers, out),
        }
    }
}

/// Prints headers like kcat: `a=1,b=2`, and `NULL` for a header without a value.
fn print_headers(headers: &[Header], out: &mut (dyn Write + Send)) -> io::Result<()> {
    for (index, header) in headers.iter().enumerate() {
        if index > 0 {
            out.write_all(b",")?;
        }
        out.write_all(&header.key)?;
        out.write_all(b"=")?;
        out.write_all(header.value.as_deref().unwrap_or(b"NULL"))?;
    }
    Ok(())
}

/// Returns the length, or −1 if there are no bytes.
fn length(bytes: Option<&[u8]>) -> i64 {
    bytes.map_or(-1, |bytes| i64::try_from(bytes.len()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use protocol::batch::TimestampType;
    use protocol::ids::{
        LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition,
    };

    use super::*;

    fn record() -> Record {
        let topic = TopicName::new("logs").expect("a valid name");
        let header = |key: &'static str, value: Option<&'static str>| Header {
            key: Bytes::from_static(key.as_bytes()),
            value: value.map(|value| Bytes::from_static(value.as_bytes())),
        };
        Record {
            partition: TopicPartition { topic, partition: PartitionIndex(3) },
            offset: Offset(42),
            leader_epoch: LeaderEpoch(7),
            timestamp: TimestampMs(1000),
            timestamp_type: TimestampType::CreateTime,
            key: Some(Bytes::from_static(b"k")),
            value: Some(Bytes::from_static(b"value")),
            headers: vec![header("a", Some("1")), header("b", None)],
        }
    }

    fn printed(format: &str, record: &Record) -> String {
        let mut out = Vec::new();
        let format = Format::parse(format).expect("a valid format");
        format.print(record, 9, &mut out).expect("memory is writable");
        String::from_utf8(out).expect("the record is text")
    }

    #[test]
    fn the_tokens_of_kcat_and_rpk_are_supported() {
        let record = record();
        let kcat = r"Topic %t [%p] at offset %o: key %k (%K): %s (%S) %T %h\n";
        let expected = "Topic logs [3] at offset 42: key k (1): value (5) 1000 a=1,b=NULL\n";
        assert_eq!(printed(kcat, &record), expected);
        let rpk = r"%t %p %o %e %d %k=%v %H:%h{ %k=%v;}%%\t%V";
        assert_eq!(printed(rpk, &record), "logs 3 42 7 1000 k=value 2: a=1; b=;%\t5");
        assert_eq!(printed("%v{hex}", &record), "76616c7565");
        assert_eq!(printed("%i %v{base64} %k{json}", &record), "9 dmFsdWU= \"k\"");
        assert_eq!(
            printed("%d{utc} %T{strftime[%Y/%j]}", &record),
            "1970-01-01T00:00:01Z 1970/001"
        );
    }

    #[test]
    fn missing_keys_and_values_print_nothing_and_have_length_minus_one() {
        let record = Record { key: None, value: None, ..record() };
        assert_eq!(printed("[%k|%s|%K|%S]", &record), "[||-1|-1]");
    }

    #[test]
    fn errors_name_the_invalid_token() {
        for (wrong, named) in
            [("%q", "%q"), ("%", "%"), ("%h{%k", "%h{"), ("%v{base1}", "{hex}"), ("%d{x}", "{utc}")]
        {
            let failure = Format::parse(wrong).expect_err(wrong).to_string();
            assert!(failure.contains(named), "{failure}");
        }
    }
}
