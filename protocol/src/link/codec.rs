//! The encoding of link requests and responses.

use bytes::Bytes;

use super::{LinkAction, LinkRequest, LinkResponse, LinkState};
use crate::fields::{Field, FieldError, Reader, Tags, Writer, text};
use crate::{StrBytes, extension};

/// The tag of the field in DescribeCluster's request and response. Kafka numbers its own tags from 0.
pub const TAG: i32 = 10_030;

/// The maximum size of an encoded request.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;

/// A request or a response that travels in the tagged field.
pub trait LinkMessage: Field {
    /// Returns the message as tagged fields.
    fn to_fields(&self) -> Tags {
        extension::encode(TAG, self)
    }

    /// Decodes the content of the tagged field.
    fn from_field(field: Bytes) -> Result<Self, FieldError> {
        extension::decode(field)
    }
}

impl LinkMessage for LinkRequest {}

impl LinkMessage for LinkResponse {}

impl Field for String {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        Ok(input.read::<StrBytes>()?.as_str().to_owned())
    }

    fn write(&self, out: &mut Writer) {
        out.write(&text(self));
    }
}

impl Field for LinkAction {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        let code = input.read()?;
        Self::from_code(code).ok_or(FieldError::State(code))
    }

    fn write(&self, out: &mut Writer) {
        out.write(&self.code());
    }
}

impl Field for LinkState {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        let code = input.read()?;
        Self::from_code(code).ok_or(FieldError::State(code))
    }

    fn write(&self, out: &mut Writer) {
        out.write(&self.code());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{LinkSetting, LinkSpec};

    fn request() -> LinkRequest {
        let password = LinkSetting { key: "sasl.password".into(), value: "hunter2".into() };
        LinkRequest::Create(LinkSpec {
            name: "old".into(),
            bootstrap: "kafka:9092".into(),
            settings: vec![password],
            topics: vec!["orders.*".into()],
            bytes_per_second_max: Some(7),
            ..LinkSpec::default()
        })
    }

    #[test]
    fn a_request_round_trips_and_every_prefix_of_it_is_rejected() {
        let field = request().to_fields().remove(&TAG).expect("the field is set");
        assert_eq!(LinkRequest::from_field(field.clone()), Ok(request()));
        for length in 0..field.len() {
            assert!(LinkRequest::from_field(field.slice(..length)).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn debug_output_has_no_setting_values() {
        assert!(!format!("{:?}", request()).contains("hunter2"));
    }
}
