//! DER: the encoding of certificates. Each value has a tag, a length and a content.

use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Encode, Reader, SliceReader, Tag};

/// Returns a value without its tag and length.
pub(super) fn content(value: &[u8]) -> Option<&[u8]> {
    AnyRef::from_der(value).ok().map(AnyRef::value)
}

/// Returns the items of a sequence or a set.
pub(super) fn items(sequence: &[u8]) -> Option<Vec<&[u8]>> {
    let mut reader = SliceReader::new(content(sequence)?).ok()?;
    let mut items = Vec::new();
    while !reader.is_finished() {
        items.push(reader.tlv_bytes().ok()?);
    }
    Some(items)
}

/// Returns the value whose content consists of these parts.
pub(super) fn encode(tag: Tag, parts: &[&[u8]]) -> Option<Vec<u8>> {
    let content = parts.concat();
    AnyRef::new(tag, &content).and_then(|value| value.to_der()).ok()
}
