//! Request versions that Kafka has dropped. The response to them is always UNSUPPORTED_VERSION.
//!
//! Clients that do not negotiate versions still send them. If the broker closed the connection, these clients would silently reconnect at
//! once. If the broker returns a partition error instead, they report it. These formats share one structure, so each needs only one table
//! row. A row lists the request's fields before the topics, the request's fields for each partition, and the response's fields for each
//! partition. Versions that are too new for the codec have no row, because their formats are unknown.

use bytes::{BufMut, Bytes, BytesMut};

use crate::header::RequestHead;
use crate::{ApiKey, ErrorCode};

/// A field of the request that the response does not repeat.
#[derive(Clone, Copy)]
enum Skipped {
    /// A fixed-size value of this many bytes.
    Fixed(usize),
    /// Text with a two-byte length.
    Text,
    /// Records with a four-byte length.
    Records,
}

/// A field of each partition in the response.
#[derive(Clone, Copy)]
enum Given {
    /// The number of the partition.
    Index,
    /// The error code.
    Error,
    /// Other fields, with the values that they have in an error response.
    Filler(&'static [u8]),
}

struct Form {
    key: ApiKey,
    version: i16,
    /// The fields before the topics of the request.
    head: &'static [Skipped],
    /// The fields after each partition's number.
    partition: &'static [Skipped],
    answer: &'static [Given],
    throttle_time: Option<Throttle>,
}

/// The position of the throttle time in the response.
#[derive(Clone, Copy, PartialEq)]
enum Throttle {
    First,
    Last,
}

const NONE: &[u8] = &[0xff; 16];

/// Defines the formats: API, version, fields of the request and the response, and the position of the throttle time.
macro_rules! forms {
    ($($key:ident $version:literal: $head:expr, $partition:expr => $answer:expr, $throttle:expr;)*) => {
        const FORMS: &[Form] = &[$(Form {
            key: ApiKey::$key,
            version: $version,
            head: &$head,
            partition: &$partition,
            answer: &$answer,
            throttle_time: $throttle,
        },)*];
    };
}

forms! {
    Produce 0: [Fixed(6)], [Records] => [Index, Error, Filler(NONE.split_at(8).0)], None;
    Produce 1: [Fixed(6)], [Records] => [Index, Error, Filler(NONE.split_at(8).0)], Some(Throttle::Last);
    Produce 2: [Fixed(6)], [Records] => [Index, Error, Filler(NONE)], Some(Throttle::Last);
    Fetch 0: [Fixed(12)], [Fixed(12)] => [Index, Error, Filler(NONE.split_at(8).0), Filler(&[0; 4])], None;
    Fetch 1: [Fixed(12)], [Fixed(12)] => [Index, Error, Filler(NONE.split_at(8).0), Filler(&[0; 4])], Some(Throttle::First);
    Fetch 2: [Fixed(12)], [Fixed(12)] => [Index, Error, Filler(NONE.split_at(8).0), Filler(&[0; 4])], Some(Throttle::First);
    Fetch 3: [Fixed(16)], [Fixed(12)] => [Index, Error, Filler(NONE.split_at(8).0), Filler(&[0; 4])], Some(Throttle::First);
    OffsetCommit 0: [Text], [Fixed(8), Text] => [Index, Error], None;
    OffsetCommit 1: [Text, Fixed(4), Text], [Fixed(16), Text] => [Index, Error], None;
    OffsetFetch 0: [Text], [] => [Index, Filler(NONE.split_at(8).0), Filler(&[0; 2]), Error], None;
    OffsetForLeaderEpoch 0: [], [Fixed(4)] => [Error, Index, Filler(NONE.split_at(8).0)], None;
    OffsetForLeaderEpoch 1: [], [Fixed(4)] => [Error, Index, Filler(NONE.split_at(12).0)], None;
}
use Given::{Error, Filler, Index};
use Skipped::{Fixed, Records, Text};

/// Returns the whole response frame for a request of a dropped version; `None` if its format is unknown, or the body does not match it.
pub fn refusal(head: &RequestHead, body: &[u8]) -> Option<Bytes> {
    let key = head.key()?;
    let form = FORMS.iter().find(|form| form.key == key && form.version == head.version)?;
    let mut out = BytesMut::new();
    out.put_i32(0);
    out.put_i32(head.correlation_id);
    form.answer(body, &mut out)?;
    let len = i32::try_from(out.len() - 4).ok()?;
    out.get_mut(..4)?.copy_from_slice(&len.to_be_bytes());
    Some(out.freeze())
}

impl Form {
    fn answer(&self, mut body: &[u8], out: &mut BytesMut) -> Option<()> {
        let throttled = |when| i32::from(self.throttle_time == Some(when)) as usize * 4;
        out.put_bytes(0, throttled(Throttle::First));
        skip(&mut body, self.head)?;
        for _ in 0..repeated(&mut body, out)? {
            let name = body;
            skip(&mut body, &[Text])?;
            out.put_slice(name.get(..name.len() - body.len())?);
            for _ in 0..repeated(&mut body, out)? {
                let index = take::<4>(&mut body)?;
                skip(&mut body, self.partition)?;
                for given in self.answer {
                    match given {
                        Index => out.put_slice(&index),
                        Error => out.put_i16(ErrorCode::UnsupportedVersion.code()),
                        Filler(bytes) => out.put_slice(bytes),
                    }
                }
            }
        }
        out.put_bytes(0, throttled(Throttle::Last));
        Some(())
    }
}

fn take<const N: usize>(body: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, rest) = body.split_first_chunk()?;
    *body = rest;
    Some(*taken)
}

/// Reads a count from the request, and copies it to the response.
fn repeated(body: &mut &[u8], out: &mut BytesMut) -> Option<u32> {
    let count = take(body)?;
    out.put_slice(&count);
    u32::try_from(i32::from_be_bytes(count)).ok()
}

fn skip(body: &mut &[u8], parts: &[Skipped]) -> Option<()> {
    for part in parts {
        let len = match part {
            Fixed(len) => *len,
            // A null value has a length of −1 and no data.
            Text => usize::try_from(i16::from_be_bytes(take(body)?).max(0)).ok()?,
            Records => usize::try_from(i32::from_be_bytes(take(body)?).max(0)).ok()?,
        };
        *body = body.get(len..)?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        let digit = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
        (0..hex.len()).step_by(2).map(digit).collect()
    }

    #[test]
    fn dropped_versions_are_answered_in_kafkas_format() {
        let text = include_str!("../../tests/golden/dropped_versions_3.9.1.txt");
        let lines: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(lines.len(), FORMS.len());
        for (line, form) in lines.iter().zip(FORMS) {
            let words: Vec<_> = line.split(' ').collect();
            assert_eq!(words[..2], [format!("{:?}", form.key), form.version.to_string()]);
            let head = RequestHead {
                api_key: form.key as i16,
                version: form.version,
                correlation_id: 7,
                client_id: None,
            };
            let (request, response) = (bytes(words[2]), bytes(words[3]));
            let refused = refusal(&head, &request).expect("a known form");
            assert_eq!(refused[8..], response, "{line}");
            assert_eq!(refused[..4], (refused.len() as i32 - 4).to_be_bytes());
            for cut in 0..request.len() {
                assert_eq!(refusal(&head, &request[..cut]), None, "{line} cut at {cut}");
            }
        }
    }
}
