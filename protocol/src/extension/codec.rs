//! The encoding of extensions, as tagged fields of DescribeCluster.

use bytes::Bytes;

use super::{Extension, decoded_bytes_max};
use crate::codec::{ApiBody, ChunkWriter, RequestBody, Wire};
use crate::fields::{Field, FieldError, Reader, Tags, Writer, text};
use crate::ids::{Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName};
use crate::link::{LinkAction, LinkState};
use crate::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse};
use crate::{ApiKey, StrBytes};

/// The response to an extension.
#[derive(Debug)]
pub struct Reply<E: Extension> {
    /// Kafka's error code.
    pub error_code: i16,
    /// The reason for the error.
    pub error_message: Option<StrBytes>,
    /// The content. It is `None` after an error, and if the broker does not know the extension.
    pub content: Option<E::Response>,
}

impl<E: Extension> Default for Reply<E> {
    fn default() -> Self {
        Self { error_code: 0, error_message: None, content: None }
    }
}

impl<E: Extension> RequestBody for E {
    type Response = Reply<E>;
}

impl<E: Extension> ApiBody for E {
    const KEY: ApiKey = ApiKey::DescribeCluster;
    const NAME: ApiKey = E::API;
    const IS_REQUEST: bool = true;
}

impl<E: Extension> ApiBody for Reply<E> {
    const KEY: ApiKey = ApiKey::DescribeCluster;
    const IS_REQUEST: bool = false;
}

impl<E: Extension> Wire for E {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        let fields = DescribeClusterRequest::read(body, version)?.unknown_tagged_fields;
        let size = fields.get(&(E::API as i32)).map_or(0, Bytes::len);
        decode(E::API, fields, decoded_bytes_max(size))?
            .ok_or_else(|| format!("the field of {:?} is missing", E::API))
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        let fields = encode(E::API, self);
        DescribeClusterRequest::default().with_unknown_tagged_fields(fields).write(out, version)
    }
}

impl<E: Extension> Wire for Reply<E> {
    fn read(body: &mut Bytes, version: i16) -> Result<Self, String> {
        let DescribeClusterResponse { error_code, error_message, unknown_tagged_fields, .. } =
            DescribeClusterResponse::read(body, version)?;
        Ok(Self {
            error_code,
            error_message,
            content: decode(E::API, unknown_tagged_fields, usize::MAX)?,
        })
    }

    fn write(&self, out: &mut ChunkWriter, version: i16) -> Result<(), String> {
        let fields = self.content.as_ref().map(|content| encode(E::API, content));
        DescribeClusterResponse::default()
            .with_controller_id(BrokerId(-1))
            .with_error_code(self.error_code)
            .with_error_message(self.error_message.clone())
            .with_unknown_tagged_fields(fields.unwrap_or_default())
            .write(out, version)
    }
}

fn encode(api: ApiKey, message: &impl Field) -> Tags {
    Tags::from([(api as i32, Writer::encode(0, true, |out| out.write(message)))])
}

fn decode<T: Field>(api: ApiKey, mut fields: Tags, memory_max: usize) -> Result<Option<T>, String> {
    let message = fields
        .remove(&(api as i32))
        .map(|field| Reader::new(field, 0, true).with_memory_max(memory_max).read());
    message.transpose().map_err(|error| format!("{api:?}: {error}"))
}

/// Implements [`Field`] for types that are encoded as another type, given the conversions from and
/// to that type.
macro_rules! encoded_as {
    ($($type:ty: $from:expr, $to:expr;)+) => {$(
        impl Field for $type {
            fn read(input: &mut Reader) -> Result<Self, FieldError> {
                input.read().and_then($from)
            }

            fn write(&self, out: &mut Writer) {
                out.write(&$to(self));
            }
        }
    )+};
}

encoded_as! {
    String: |value: StrBytes| Ok(value.as_str().to_owned()), text;
    TopicName: |value: StrBytes| Ok(Self::new(&value)?), text;
    TopicId: |value| Ok(Self(value)), |value: &Self| value.0;
    PartitionIndex: |value| Ok(Self(value)), |value: &Self| value.0;
    Offset: |value| Ok(Self(value)), |value: &Self| value.0;
    ProducerId: |value| Ok(Self(value)), |value: &Self| value.0;
    TimestampMs: |value| Ok(Self(value)), |value: &Self| value.0;
    LinkAction: |value| Self::from_code(value).ok_or(FieldError::State(value)), |value: &Self| value.code();
    LinkState: |value| Self::from_code(value).ok_or(FieldError::State(value)), |value: &Self| value.code();
}

impl Field for () {
    fn read(_: &mut Reader) -> Result<Self, FieldError> {
        Ok(())
    }

    fn write(&self, _: &mut Writer) {}
}

impl<A: Field, B: Field> Field for (A, B) {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        Ok((input.read()?, input.read()?))
    }

    fn write(&self, out: &mut Writer) {
        out.write(&self.0);
        out.write(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{DefineLink, LinkSetting, LinkSpec};

    fn request() -> DefineLink {
        let password = LinkSetting { key: "sasl.password".into(), value: "hunter2".into() };
        let spec = LinkSpec {
            name: "old".into(),
            bootstrap: "kafka:9092".into(),
            settings: vec![password],
            topics: vec!["orders.*".into()],
            bytes_per_second_max: Some(7),
            ..LinkSpec::default()
        };
        DefineLink { spec, is_new: true }
    }

    #[test]
    fn a_request_round_trips_and_every_prefix_of_it_is_rejected() {
        let api = ApiKey::DefineLink;
        let field = encode(api, &request()).remove(&(api as i32)).expect("the field is set");
        let read = |field| decode::<DefineLink>(api, Tags::from([(api as i32, field)]), usize::MAX);
        assert_eq!(read(field.clone()), Ok(Some(request())));
        for length in 0..field.len() {
            assert!(read(field.slice(..length)).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn debug_output_has_no_setting_values() {
        assert!(!format!("{:?}", request()).contains("hunter2"));
    }
}
