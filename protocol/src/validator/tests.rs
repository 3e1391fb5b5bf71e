//! Tests that the schemas match the codec, and that no frame needs more than forty times its size
//! in memory.

use bytes::Bytes;

use super::counting::peak_of;
use super::sample::{Random, Shape, body};
use super::*;
use crate::codec::{ApiBody, ChunkWriter, Wire};
use crate::messages::*;
use crate::versions::{SUPPORTED, with_apis};

/// A test that runs for each message type.
trait Visit {
    fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema);
}

macro_rules! visit_rows {
    ($($key:ident: $request:ident => $response:ident, $versions:expr, flexible from $flexible:expr, $kind:ident;)*) => {
        fn visit_all(visit: &mut impl Visit) {
            $(
                let (request, response) = schemas::of(ApiKey::$key).expect("every row has schemas");
                for version in $versions {
                    visit.body::<$request>(version, request);
                    visit.body::<$response>(version, response);
                }
            )*
        }
    };
}
with_apis!(visit_rows);

fn checked<B: ApiBody>(version: i16, body: &[u8]) -> Result<(), ValidationError> {
    let elements = if B::IS_REQUEST {
        check(B::KEY, version, body)
    } else {
        check_response(B::KEY, version, body)
    };
    elements.map(drop)
}

fn encoded<B: Wire>(message: &B, version: i16) -> Vec<u8> {
    let mut out = ChunkWriter::new(Vec::new());
    message.write(&mut out, version).expect("what was decoded encodes");
    out.finish().expect("short").into_bytes()[4..].to_vec()
}

#[test]
fn every_api_has_schemas_with_the_same_flexible_version() {
    for (key, versions) in SUPPORTED {
        let (request, response) = schemas::of(*key).expect("every row has schemas");
        for version in versions.clone() {
            let flexible = crate::versions::is_flexible(*key, version);
            assert_eq!(version >= request.flexible_from, flexible, "{key:?} {version}");
            assert_eq!(version >= response.flexible_from, flexible, "{key:?} {version}");
        }
    }
}

#[test]
fn generated_bodies_round_trip() {
    struct RoundTrip(Random);
    impl Visit for RoundTrip {
        fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema) {
            for _ in 0..4 {
                let sample = body(schema, version, Shape::Plain, &mut self.0);
                let what = format!("{:?} {version}, request: {}", B::KEY, B::IS_REQUEST);
                assert_eq!(checked::<B>(version, &sample), Ok(()), "{what}");
                let mut rest = Bytes::from(sample.clone());
                let message = B::read(&mut rest, version).unwrap_or_else(|e| panic!("{what}: {e}"));
                assert!(rest.is_empty(), "{what}: {} bytes are left of {message:?}", rest.len());
                // Some fields are dropped on purpose: see codec/list_offsets.rs. OffsetCommit 1 has
                // a commit time, which later versions lack.
                let drops_a_field = (B::KEY == ApiKey::ListOffsets && version == 0)
                    || (B::KEY == ApiKey::OffsetCommit && B::IS_REQUEST && version == 1);
                if !drops_a_field {
                    assert_eq!(encoded(&message, version), sample, "{what}: {message:?}");
                }
            }
        }
    }
    visit_all(&mut RoundTrip(Random(1)));
}

#[test]
fn odd_but_valid_bodies_pass_and_decode() {
    struct Passes(Random);
    impl Visit for Passes {
        fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema) {
            for _ in 0..6 {
                let sample = body(schema, version, Shape::Odd, &mut self.0);
                let what = format!("{:?} {version}, request: {}", B::KEY, B::IS_REQUEST);
                match checked::<B>(version, &sample) {
                    Ok(()) => {}
                    // All fields are empty, so the sample looks like an attack.
                    Err(ValidationError { problem: ValidationProblem::TooExpensive, .. }) => {
                        continue;
                    }
                    Err(error) => panic!("{what}: {error}"),
                }
                let mut rest = Bytes::from(sample);
                B::read(&mut rest, version).unwrap_or_else(|error| panic!("{what}: {error}"));
                assert!(rest.is_empty(), "{what}");
            }
        }
    }
    visit_all(&mut Passes(Random(2)));
}

/// Damages a body: wrong lengths and counts, flipped bits, truncation, repetition.
fn mutate(body: &mut Vec<u8>, random: &mut Random) {
    const BAD_LENGTHS: [&[u8]; 9] = [
        &[0x7f, 0xff, 0xff, 0xff],
        &[0xff, 0xff, 0xff, 0xff],
        &[0xff, 0xff, 0xff, 0xfe],
        &[0xff, 0xff, 0xff, 0xff, 0x0f],
        &[0xfe, 0xff, 0xff, 0xff, 0x07],
        &[0x00, 0x0f, 0xff, 0xff],
        &[0x7f, 0xff],
        &[0x00],
        &[0xff, 0x7f],
    ];
    for _ in 0..1 + random.below(3) {
        let at = random.below(body.len() + 1);
        match random.below(5) {
            0 => {
                let bad_length = BAD_LENGTHS[random.below(BAD_LENGTHS.len())];
                let end = body.len().min(at + bad_length.len());
                body.splice(at..end, bad_length.iter().copied());
            }
            1 if at < body.len() => body[at] ^= 1 << random.below(8),
            2 if at < body.len() => body[at] = body[at].wrapping_add(1),
            3 => body.truncate(at),
            // Append zeros, which decode as empty elements, enough of them to satisfy a large
            // count.
            _ => body.extend(std::iter::repeat_n(0, random.below(64))),
        }
    }
}

#[test]
fn a_frame_never_costs_more_than_forty_times_its_size() {
    struct Costs {
        random: Random,
        passed: usize,
        refused: usize,
        highest: f64,
    }
    impl Costs {
        fn decode<B: ApiBody>(&mut self, version: i16, body: Vec<u8>) {
            // At least twelve bytes precede a body: the length, the key or correlation id, and
            // more.
            let frame_len = body.len() + 12;
            let mut bytes = Bytes::from(body);
            let (cost, passed) = peak_of(|| match checked::<B>(version, &bytes) {
                Ok(()) => Some(B::read(&mut bytes, version)),
                Err(_) => None,
            });
            let what = (B::KEY, version, B::IS_REQUEST);
            assert!(cost <= 40 * frame_len, "{what:?}: {cost} bytes for a frame of {frame_len}");
            self.highest = self.highest.max(cost as f64 / frame_len as f64);
            match passed {
                Some(Ok(_)) => self.passed += 1,
                Some(Err(error)) => panic!("{what:?}: accepted, but does not decode: {error}"),
                None => self.refused += 1,
            }
        }
    }
    impl Visit for Costs {
        fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema) {
            for shape in [Shape::Plain, Shape::Odd] {
                for _ in 0..200 {
                    let mut sample = body(schema, version, shape, &mut self.random);
                    mutate(&mut sample, &mut self.random);
                    self.decode::<B>(version, sample);
                }
            }
            // Counts of all sizes, followed by zeros, which are the smallest possible elements.
            for count in [1u8, 2, 8, 40, 100, 127] {
                for zeros in [0, 20, 200, 2000] {
                    for at in 0..8 {
                        let mut minimal = vec![0; at + 1 + zeros];
                        minimal[at] = count;
                        self.decode::<B>(version, minimal);
                    }
                }
            }
        }
    }
    let mut costs = Costs { random: Random(3), passed: 0, refused: 0, highest: 0.0 };
    visit_all(&mut costs);
    assert!(costs.passed > 10_000, "{} passed: the mutations are too severe", costs.passed);
    assert!(costs.refused > 10_000, "{} were refused: the mutations are too mild", costs.refused);
    assert!(costs.highest > 10.0, "the highest cost is {}: the test is too weak", costs.highest);
}

#[test]
fn many_tagged_fields_cost_no_more_than_the_validator_estimates() {
    for count in [1, 2, 11, 12, 13, 100, 1000, 10_000] {
        for order in [1u64, 7919] {
            let (cost, map) = peak_of(|| {
                let tags = (0..count as u64).map(|at| (at * order % 1_000_003) as i32);
                tags.map(|tag| (tag, Bytes::new())).fold(
                    std::collections::BTreeMap::new(),
                    |mut map, (tag, value)| {
                        map.insert(tag, value);
                        map
                    },
                )
            });
            assert_eq!(map.len(), count);
            assert!(cost <= map_size(count), "{count} tags: {cost} > {}", map_size(count));
        }
    }
}

#[test]
fn default_values_of_tagged_fields_are_never_sent() {
    /// Decodes and encodes messages in which all tagged fields have their defaults.
    struct NoTags;
    impl Visit for NoTags {
        fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema) {
            if version < schema.flexible_from {
                return;
            }
            // Encoding must not add tagged fields, because those with default values are not sent.
            let mut random = Random(u64::from(version.cast_unsigned()));
            let sample = sample::without_tags(schema, version, &mut random);
            let what = format!("{:?} {version}, request: {}", B::KEY, B::IS_REQUEST);
            let mut rest = Bytes::from(sample.clone());
            let message = B::read(&mut rest, version).unwrap_or_else(|e| panic!("{what}: {e}"));
            let again = encoded(&message, version);
            assert_eq!(again.len(), sample.len(), "{what}: {message:?}");
        }
    }
    visit_all(&mut NoTags);
}

#[test]
fn the_metadata_request_that_asks_for_150_gigabytes_is_refused() {
    let bad_length = [0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0];
    let error = check(ApiKey::Metadata, 1, &bad_length).expect_err("the length is wrong");
    assert_eq!(error.field, "topics");
    assert!(matches!(error.problem, ValidationProblem::Length { left: 4, .. }), "{error}");
}

#[test]
fn a_count_that_needs_too_much_memory_is_rejected() {
    // OffsetFetch 8, filled with about 1,000 empty groups of three bytes each.
    let mut minimal = vec![0; 3000];
    minimal[0] = 0xe7;
    minimal[1] = 0x07;
    let error = check(ApiKey::OffsetFetch, 8, &minimal).expect_err("1,000 empty groups");
    assert_eq!(error.problem, ValidationProblem::TooExpensive);
}

#[test]
fn elements_are_counted_at_any_depth() {
    // DescribeProducers 0, with two topics without names, one of which has three partitions.
    let mut body = vec![3, 1, 4];
    body.extend([0; 12]);
    body.extend([0, 1, 1, 0, 0]);
    assert_eq!(check(ApiKey::DescribeProducers, 0, &body), Ok(5));
}

#[test]
fn a_tagged_field_with_a_wrong_length_is_rejected() {
    // Fetch 12, with a cluster id (tag 0) that takes three bytes but declares a length of two.
    let mut body = sample::without_tags(
        schemas::of(ApiKey::Fetch).expect("there is one").0,
        12,
        &mut Random(4),
    );
    assert_eq!(body.pop(), Some(0));
    let good = [body.as_slice(), &[1, 0, 3, 3, b'i', b'd']].concat();
    assert!(check(ApiKey::Fetch, 12, &good).is_ok());
    let bad = [body.as_slice(), &[1, 0, 2, 3, b'i', b'd']].concat();
    let error = check(ApiKey::Fetch, 12, &bad).expect_err("the length is wrong");
    assert_eq!((error.field, error.problem), ("cluster_id", ValidationProblem::Tag(2)));
}

#[test]
fn lengths_below_minus_one_are_rejected() {
    // FindCoordinator 0, with a key of length −2, and then with a null key, which is not allowed.
    let error = check(ApiKey::FindCoordinator, 0, &[0xff, 0xfe]).expect_err("the length is wrong");
    assert_eq!(error.problem, ValidationProblem::Length { declared: -2, left: 0 });
    let error = check(ApiKey::FindCoordinator, 0, &[0xff, 0xff]).expect_err("it is null");
    assert_eq!(error.problem, ValidationProblem::Null);
    let error = check(ApiKey::FindCoordinator, 0, &[0, 1, 0xff]).expect_err("it is not UTF-8");
    assert_eq!(error.problem, ValidationProblem::Text);
}

/// Regression test: a group id or topic name with arbitrary bytes closed the connection. Kafka
/// replaces such bytes and responds.
#[test]
fn text_that_is_not_utf_8_is_replaced_in_every_field_of_every_request() {
    struct Replaced(Random);
    impl Visit for Replaced {
        fn body<B: ApiBody + std::fmt::Debug>(&mut self, version: i16, schema: &'static Schema) {
            if !B::IS_REQUEST {
                return;
            }
            let what = format!("{:?} {version}", B::KEY);
            let sample = body(schema, version, Shape::Plain, &mut self.0);
            // Numbers and lengths in a sample are at most 100, so every greater byte is a letter.
            let corrupt = |byte: u8| if byte > b'd' { 0xff } else { byte };
            let corrupted: Vec<u8> = sample.iter().copied().map(corrupt).collect();
            let replaced = replace_text(B::KEY, version, &corrupted);
            let mut replaced = Bytes::from(replaced.unwrap_or_else(|e| panic!("{what}: {e}")));
            assert_eq!(checked::<B>(version, &replaced), Ok(()), "{what}");
            B::read(&mut replaced, version).unwrap_or_else(|error| panic!("{what}: {error}"));
            assert!(replaced.is_empty(), "{what}: {} bytes are left", replaced.len());
            assert_eq!(replace_text(B::KEY, version, &sample), Ok(sample), "{what}");
        }
    }
    visit_all(&mut Replaced(Random(3)));
}
