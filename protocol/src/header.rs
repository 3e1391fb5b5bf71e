//! The headers of requests and responses.
//!
//! A request's header must be readable before anything is known about the client: an unknown API or
//! version is not an error here, because the broker has to answer it. A response's header has a
//! correlation id, followed by tagged fields in flexible versions; the exception is ApiVersions,
//! whose response header never has tagged fields (see [`versions`]).

use bytes::{Buf, Bytes};

use crate::varint;
use crate::{ApiKey, StrBytes, versions};

/// The header of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestHead {
    /// The number of the API, which can be unknown to this codec.
    pub api_key: i16,
    /// The version of the request, and of the expected response.
    pub version: i16,
    /// The id that the response must repeat.
    pub correlation_id: i32,
    /// The client's name for logs, metrics and quotas. It shares the frame's memory. Bytes that are
    /// not UTF-8 are replaced by U+FFFD.
    pub client_id: Option<StrBytes>,
}

impl RequestHead {
    /// Returns the API, if the codec supports it.
    pub fn key(&self) -> Option<ApiKey> {
        ApiKey::try_from(self.api_key).ok().filter(|key| versions::supported(*key).is_some())
    }

    /// Returns the API, if the codec supports this version of it.
    pub fn supported_key(&self) -> Option<ApiKey> {
        self.key().filter(|key| versions::is_supported(*key, self.version))
    }
}

/// The reason why a header cannot be decoded. The connection is then unusable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The frame ends before the header does.
    #[error("the frame's header is truncated")]
    Truncated,
    /// The length of the client id is negative or exceeds the frame.
    #[error("invalid client id length {0}")]
    ClientIdLength(i16),
    /// The tagged fields are invalid.
    #[error("the header's tagged fields are invalid")]
    TaggedFields,
}

/// Takes a request's header from the front of its frame and leaves the body.
///
/// The tagged fields of a flexible header are only skipped if the version is supported. For other
/// versions, the format after the client id is unknown.
pub fn decode_request_head(frame: &mut Bytes) -> Result<RequestHead, HeaderError> {
    let api_key = frame.try_get_i16().map_err(|_| HeaderError::Truncated)?;
    let version = frame.try_get_i16().map_err(|_| HeaderError::Truncated)?;
    let correlation_id = frame.try_get_i32().map_err(|_| HeaderError::Truncated)?;
    let client_id = take_client_id(frame)?;
    let head = RequestHead { api_key, version, correlation_id, client_id };
    if let Some(key) = head.supported_key()
        && versions::request_header_version(key, version) >= 2
    {
        skip_tagged_fields(frame)?;
    }
    Ok(head)
}

fn take_client_id(frame: &mut Bytes) -> Result<Option<StrBytes>, HeaderError> {
    let len = match frame.try_get_i16().map_err(|_| HeaderError::Truncated)? {
        -1 => return Ok(None),
        len => len,
    };
    let valid_len = usize::try_from(len).ok().filter(|valid_len| *valid_len <= frame.len());
    let text = frame.split_to(valid_len.ok_or(HeaderError::ClientIdLength(len))?);
    // Kafka accepts any bytes, so this decoder does too.
    let replaced = |_| StrBytes::from_string(String::from_utf8_lossy(&text).into_owned());
    Ok(Some(StrBytes::from_utf8(text.clone()).unwrap_or_else(replaced)))
}

/// Takes the correlation id from the front of a response's frame. Only the sender of the matching
/// request knows the format of the rest.
pub fn decode_correlation_id(frame: &mut Bytes) -> Result<i32, HeaderError> {
    frame.try_get_i32().map_err(|_| HeaderError::Truncated)
}

/// Skips the rest of a response's header.
pub fn skip_response_tags(key: ApiKey, version: i16, frame: &mut Bytes) -> Result<(), HeaderError> {
    match versions::response_header_version(key, version) {
        0 => Ok(()),
        _ => skip_tagged_fields(frame),
    }
}

fn skip_tagged_fields(frame: &mut Bytes) -> Result<(), HeaderError> {
    let mut rest: &[u8] = frame;
    let mut skip = || -> Option<usize> {
        for _ in 0..varint::read_u32(&mut rest).ok()? {
            varint::read_u32(&mut rest).ok()?;
            let len = varint::read_u32(&mut rest).ok()?;
            rest = rest.get(usize::try_from(len).ok()?..)?;
        }
        Some(rest.len())
    };
    let left = skip().ok_or(HeaderError::TaggedFields)?;
    frame.advance(frame.len() - left);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8]) -> (Result<RequestHead, HeaderError>, usize) {
        let mut frame = Bytes::copy_from_slice(bytes);
        let head = decode_request_head(&mut frame);
        (head, frame.len())
    }

    #[test]
    fn unknown_apis_and_versions_have_valid_headers() {
        let (head, left) = decode(&[0x7f, 0xff, 0, 3, 0, 0, 0, 9, 0xff, 0xff, 1, 2]);
        let head = head.expect("whole");
        assert_eq!((head.api_key, head.correlation_id, head.key(), left), (0x7fff, 9, None, 2));
        let (head, left) = decode(&[0, 18, 0, 99, 0, 0, 0, 9, 0, 1, b'c', 0, 0]);
        let head = head.expect("whole");
        assert_eq!(head.client_id.as_deref(), Some("c"));
        assert_eq!((head.key(), head.supported_key()), (Some(ApiKey::ApiVersions), None));
        assert_eq!(left, 2);
    }

    #[test]
    fn only_flexible_versions_have_tagged_fields() {
        // ApiVersions 3: one tagged field of two bytes, then the body.
        let (head, left) = decode(&[0, 18, 0, 3, 0, 0, 0, 1, 0xff, 0xff, 1, 5, 2, 7, 7, 42]);
        assert_eq!((head.is_ok(), left), (true, 1));
        let (head, left) = decode(&[0, 18, 0, 2, 0, 0, 0, 1, 0xff, 0xff, 42]);
        assert_eq!((head.is_ok(), left), (true, 1));
    }

    #[test]
    fn a_client_id_that_is_not_utf_8_is_read_with_replacement_characters() {
        let (head, left) = decode(&[0, 18, 0, 2, 0, 0, 0, 1, 0, 3, b'a', 0xff, b'b', 42]);
        assert_eq!(head.expect("a header").client_id.as_deref(), Some("a\u{fffd}b"));
        assert_eq!(left, 1);
    }

    #[test]
    fn invalid_headers_are_errors() {
        for short in 0..10 {
            assert_eq!(decode(&[0; 10][..short]).0, Err(HeaderError::Truncated));
        }
        let client_id = |len: [u8; 2]| decode(&[0, 18, 0, 2, 0, 0, 0, 1, len[0], len[1], b'c']).0;
        assert_eq!(client_id([0, 2]), Err(HeaderError::ClientIdLength(2)));
        assert_eq!(client_id([0xff, 0xfe]), Err(HeaderError::ClientIdLength(-2)));
        let tags = decode(&[0, 18, 0, 3, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f]).0;
        assert_eq!(tags, Err(HeaderError::TaggedFields));
    }
}
