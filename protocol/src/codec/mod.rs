//! Encodes and decodes messages: frames with a header and a body.
//!
//! Bodies are structs of the `kafka-protocol` crate and mostly use its codec, which is fast and
//! copies nothing, but does not limit what a message decodes into. So each body must pass the
//! [`validator`] before it is decoded. Versions that are too old for the crate are translated,
//! except ListOffsets 0, whose shape differs.
//!
//! Decoded strings and records share the frame's memory. Copy a string that outlives its request,
//! because it would keep the whole frame alive.

pub mod chunks;
mod list_offsets;
mod shared;

use std::marker::PhantomData;

use bytes::{Buf, BufMut, Bytes};
use kafka_protocol::protocol::{Decodable, Encodable};

pub use chunks::{ChunkWriter, Chunks};
pub use list_offsets::offsets_max;

use crate::denial::MissingPermission;
use crate::frame::SIZE_LEN;
use crate::header::{self, HeaderError};
use crate::validator::{self, ValidationError, ValidationProblem};
use crate::{ApiKey, versions};

/// The struct of a request or response. Every row of the table in [`versions`] has one of each.
pub trait ApiBody: Wire {
    /// The API that the body belongs to.
    const KEY: ApiKey;
    /// The API under which a request is counted and audited. It differs from `KEY` only for an
    /// [extension](crate::extension).
    const NAME: ApiKey = Self::KEY;
    /// True for a request, false for a response.
    const IS_REQUEST: bool;
}

/// The struct of a request.
pub trait RequestBody: ApiBody {
    /// The struct of its response.
    type Response: ApiBody;
}

/// The codec of a body. Most bodies use the codec of the `kafka-protocol` crate.
pub trait Wire: Sized {
    /// Decodes the body from the front of `body`, which must have passed the validator.
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String>;

    /// Encodes the body.
    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String>;

    /// Returns the large fields in the order in which they are written. They are kept as slices
    /// instead of copies.
    fn shared(&self) -> Vec<Bytes> {
        Vec::new()
    }
}

fn read_by_crate<T: Decodable + ApiBody>(body: &mut Bytes, version: i16) -> Result<T, String> {
    let oldest = versions::oldest_current(T::KEY);
    if version >= oldest {
        return T::decode(body, version).map_err(|error| error.to_string());
    }
    let mut rest: &[u8] = body;
    let translated = validator::translate(T::KEY, T::IS_REQUEST, (version, oldest), &mut rest);
    body.advance(body.len() - rest.len());
    read_by_crate(&mut translated.ok_or(UNTRANSLATABLE)?.into(), oldest)
}

fn write_by_crate<T: Encodable + ApiBody>(
    body: &T,
    out: &mut ChunkWriter,
    version: i16,
) -> Result<(), String> {
    let oldest = versions::oldest_current(T::KEY);
    if version >= oldest {
        return body.encode(out, version).map_err(|error| error.to_string());
    }
    let mut newer = ChunkWriter::new(Vec::new());
    write_by_crate(body, &mut newer, oldest)?;
    let newer = newer.finish().ok_or(UNTRANSLATABLE)?.into_bytes().slice(SIZE_LEN..);
    let translated = validator::translate(T::KEY, T::IS_REQUEST, (oldest, version), &mut &*newer);
    out.put_shared(&translated.ok_or(UNTRANSLATABLE)?.into());
    Ok(())
}

const UNTRANSLATABLE: &str = "the body cannot be translated to another version";

/// Implements [`Wire::read`] and [`Wire::write`] with the crate's codec.
macro_rules! crate_codec {
    () => {
        fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
            read_by_crate(body, version)
        }

        fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
            write_by_crate(self, out, version)
        }
    };
}
use crate_codec;

/// Implements [`Wire::read`] and [`Wire::write`] for a struct that
/// [`layouts`](crate::layout::layouts) has declared.
macro_rules! layout_codec {
    () => {
        fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
            let mut input = crate::fields::Reader::new(std::mem::take(body), version, true);
            let read = input.read().map_err(|error| error.to_string());
            *body = input.into_rest();
            read
        }

        fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
            out.put_shared(&crate::fields::Writer::encode(version, true, |out| out.write(self)));
            Ok(())
        }
    };
}
use layout_codec;

macro_rules! wire_by_crate {
    ($($key:ident: $request:ident => $response:ident, $versions:expr, flexible from $flexible:expr, $kind:ident;)*) => {
        $(wire_by_crate!(@$kind $request $response);)*
    };
    (@plain $request:ident $response:ident) => {
        wire_by_crate!(@one $request);
        wire_by_crate!(@one $response);
    };
    (@one $body:ident) => {
        impl Wire for crate::messages::$body {
            crate_codec!();
        }
    };
    (@layout $request:ident $response:ident) => {
        impl Wire for crate::messages::$request {
            layout_codec!();
        }
        impl Wire for crate::messages::$response {
            layout_codec!();
        }
    };
    (@shared $request:ident $response:ident) => {};
    (@manual $request:ident $response:ident) => {};
}
versions::with_apis!(wire_by_crate);

/// The reason why a body cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant describes its fields")]
pub enum DecodeError {
    /// The codec does not support this version.
    #[error("{key:?} version {version} is not supported")]
    Version { key: ApiKey, version: i16 },
    /// The body has invalid lengths, or is not of this type.
    #[error(transparent)]
    Validation(#[from] ValidationError),
    /// The header is damaged.
    #[error(transparent)]
    Header(#[from] HeaderError),
    /// The codec rejected a body that the validator had accepted. This is a bug in a schema.
    #[error("{key:?} version {version}: {problem}")]
    Malformed { key: ApiKey, version: i16, problem: String },
}

/// The reason why a body cannot be encoded. This is a bug: the message has a field that its version
/// does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant describes its fields")]
pub enum EncodeError {
    /// The codec does not support this version.
    #[error("{key:?} version {version} is not supported")]
    Version { key: ApiKey, version: i16 },
    /// A field is set that this version does not have, or a field is too long.
    #[error("{key:?} version {version}: {problem}")]
    Field { key: ApiKey, version: i16, problem: String },
    /// The message is too long for a frame's length field.
    #[error("the message exceeds the maximum frame length")]
    TooLong,
}

/// Decodes a request from the front of `body`, which is the rest of a frame after
/// [`header::decode_request_head`]. Bytes that a newer client has appended stay in `body`.
pub fn decode_request<R: RequestBody>(version: i16, body: &mut Bytes) -> Result<R, DecodeError> {
    check(version, body)?.decode()
}

/// A body that has passed the validator but is not decoded yet, so that its cost can be checked
/// first.
#[derive(Debug)]
pub struct Checked<'a, B> {
    body: &'a mut Bytes,
    version: i16,
    measure: validator::Measure,
    kind: PhantomData<fn() -> B>,
}

/// Checks the body at the front of `body` with the validator. In requests, text that is not UTF-8
/// is replaced, as in Kafka.
pub fn check<B: ApiBody>(version: i16, body: &mut Bytes) -> Result<Checked<'_, B>, DecodeError> {
    let key = B::KEY;
    if !versions::is_supported(key, version) {
        return Err(DecodeError::Version { key, version });
    }
    let measure = if B::IS_REQUEST {
        match validator::measure(key, version, body) {
            Err(ValidationError { problem: ValidationProblem::Text, .. })
                if body.len() <= validator::REPLACED_BYTES_MAX =>
            {
                *body = Bytes::from(validator::replace_text(key, version, body)?);
                validator::measure(key, version, body)?
            }
            checked => checked?,
        }
    } else {
        validator::Measure {
            elements: validator::check_response(key, version, body)?,
            ..validator::Measure::default()
        }
    };
    Ok(Checked { body, version, measure, kind: PhantomData })
}

impl<B: ApiBody> Checked<'_, B> {
    /// Returns the total number of elements in all lists.
    pub fn elements(&self) -> usize {
        self.measure.elements
    }

    /// Returns the measure of a request. Of a response, only the elements are counted.
    pub fn measure(&self) -> validator::Measure {
        self.measure
    }

    /// Returns the size of the body in bytes, with anything that follows it in the frame.
    pub fn size(&self) -> usize {
        self.body.len()
    }

    /// Decodes the body and removes it from the front of the bytes.
    pub fn decode(self) -> Result<B, DecodeError> {
        let key = B::KEY;
        let version = self.version;
        B::read(self.body, version).map_err(|problem| DecodeError::Malformed {
            key,
            version,
            problem,
        })
    }
}

/// Decodes a response from the rest of a frame after [`header::decode_correlation_id`].
pub fn decode_response<R: ApiBody>(version: i16, frame: &mut Bytes) -> Result<R, DecodeError> {
    assert!(!R::IS_REQUEST, "a request is not a response");
    header::skip_response_tags(R::KEY, version, frame)?;
    check(version, frame)?.decode()
}

/// Encodes a response as a frame with length, header and body. Large fields are kept as slices.
pub fn encode_response<B: ApiBody>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &B,
) -> Result<Chunks, EncodeError> {
    encode_response_with(key, version, correlation_id, None, response)
}

/// Like [`encode_response`], with the permission that the request lacked. Only the header of a
/// flexible version can carry it.
pub fn encode_response_with<B: ApiBody>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    missing: Option<&MissingPermission>,
    response: &B,
) -> Result<Chunks, EncodeError> {
    assert!(B::KEY == key && !B::IS_REQUEST, "{key:?} has another response type");
    encode(version, response, |out| {
        out.put_i32(correlation_id);
        if versions::response_header_version(key, version) >= 1 {
            match missing {
                Some(missing) => out.put_slice(&missing.to_tagged_fields()),
                None => out.put_u8(0),
            }
        }
    })
}

/// Encodes a request as a frame with length, header and body. Large fields are kept as slices.
pub fn encode_request<R: RequestBody>(
    version: i16,
    correlation_id: i32,
    client_id: Option<&str>,
    request: &R,
) -> Result<Chunks, EncodeError> {
    let len = client_id.map_or(Ok(-1), |id| i16::try_from(id.len()));
    let len = len.map_err(|_| EncodeError::Field {
        key: R::KEY,
        version,
        problem: "the client id is too long".into(),
    })?;
    encode(version, request, |out| {
        out.put_i16(R::KEY as i16);
        out.put_i16(version);
        out.put_i32(correlation_id);
        out.put_i16(len);
        out.put_slice(client_id.unwrap_or_default().as_bytes());
        if versions::request_header_version(R::KEY, version) >= 2 {
            out.put_u8(0);
        }
    })
}

fn encode<B: ApiBody>(
    version: i16,
    body: &B,
    put_header: impl FnOnce(&mut ChunkWriter),
) -> Result<Chunks, EncodeError> {
    let key = B::KEY;
    if !versions::is_supported(key, version) {
        return Err(EncodeError::Version { key, version });
    }
    let mut out = ChunkWriter::new(body.shared());
    put_header(&mut out);
    body.write(&mut out, version).map_err(|problem| EncodeError::Field {
        key,
        version,
        problem,
    })?;
    out.finish().ok_or(EncodeError::TooLong)
}

#[cfg(test)]
mod golden_tests;
#[cfg(test)]
mod tests;
