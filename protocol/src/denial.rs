//! The permission that a denied request lacked, in a tagged field of the response header (KIP-482).
//!
//! Kafka's error codes name only the type of the resource, and many responses have no message. A
//! broker sends this field only to Sapwood's own client, because some others cannot skip it.

use crate::acl::{Operation, ResourceType};
use crate::{ApiKey, tags, varint, versions};

/// The name of the client software that gets the field (KIP-511).
pub const SOFTWARE_NAME: &str = "sapwood";

/// A permission that a client lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingPermission {
    /// The client's principal, such as `User:ada`.
    pub principal: String,
    /// The operation that was denied.
    pub operation: Operation,
    /// The type of the resource.
    pub resource: ResourceType,
    /// The name of the resource; empty unless the client may describe it.
    pub name: String,
    /// True if an ACL denies the operation, so that no further one can allow it.
    pub has_deny_entry: bool,
}

impl MissingPermission {
    /// Returns the tagged fields of a response header that has only this field. Its content is a
    /// JSON array.
    pub(crate) fn to_tagged_fields(&self) -> Vec<u8> {
        let content = serde_json::json!([
            self.principal,
            self.operation.name(),
            self.resource.name(),
            self.name,
            self.has_deny_entry
        ]);
        let content = content.to_string();
        let mut fields = Vec::new();
        for number in [1, tags::MISSING_PERMISSION.cast_unsigned(), content.len() as u32] {
            varint::write_u32(&mut fields, number);
        }
        fields.extend_from_slice(content.as_bytes());
        fields
    }

    /// Reads the field from a response's frame, which begins with the correlation id. Returns
    /// `None` if the field is missing or invalid.
    pub fn of_response(key: ApiKey, version: i16, frame: &[u8]) -> Option<Self> {
        if versions::response_header_version(key, version) == 0 {
            return None;
        }
        let mut fields = frame.get(size_of::<i32>()..)?;
        let count = varint::read_u32(&mut fields).ok()?;
        if count == 0
            || varint::read_u32(&mut fields).ok()?.cast_signed() != tags::MISSING_PERMISSION
        {
            return None;
        }
        let len = varint::read_u32(&mut fields).ok()?;
        let content: serde_json::Value =
            serde_json::from_slice(fields.get(..len as usize)?).ok()?;
        Some(Self {
            principal: content[0].as_str()?.to_owned(),
            operation: Operation::from_name(content[1].as_str()?)?,
            resource: ResourceType::from_name(content[2].as_str()?)?,
            name: content[3].as_str()?.to_owned(),
            has_deny_entry: content[4].as_bool()?,
        })
    }
}
