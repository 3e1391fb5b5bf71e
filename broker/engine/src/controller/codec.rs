//! Encodes the types that the controller's requests and replies share, for transport between nodes.
//!
//! Requests use the same codec as the metadata records. The field order of each request is declared
//! next to its struct. The enclosing message carries the version number.

use protocol::{ConfigOperation, ErrorCode};

use super::{ApiError, SubmitError};
use crate::metadata::TopicRef;
use crate::metadata::codec::{CodecError, Field, Reader, codes, enums, structs};

structs! {
    ApiError { code, message }
}

enums! {
    TopicRef: "unknown topic reference" {
        0 => Name(it),
        1 => Id(it),
    }
    SubmitError: "unknown reason for a missing controller reply" {
        0 => NoSpace,
        1 => TimedOut,
        2 => Stopped,
        3 => Interrupted,
        4 => NotController(leader),
    }
}

impl<T: Field, E: Field> Field for Result<T, E> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_ok().put(out);
        match self {
            Ok(value) => value.put(out),
            Err(error) => error.put(out),
        }
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(if bool::take(input)? { Ok(Field::take(input)?) } else { Err(Field::take(input)?) })
    }
}

impl Field for () {
    fn put(&self, _: &mut Vec<u8>) {}
    fn take(_: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(())
    }
}

codes! {
    ErrorCode: "unknown error code"
    ConfigOperation: "unknown configuration operation"
}

#[cfg(test)]
mod tests {
    use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};

    use super::*;
    use crate::controller::*;
    use crate::metadata::ConfigResource;

    fn same<T: Field + PartialEq + std::fmt::Debug>(value: &T) {
        let mut out = Vec::new();
        value.put(&mut out);
        let mut input = Reader::new(&out);
        assert_eq!(T::take(&mut input).as_ref(), Ok(value));
        assert!(input.is_empty());
    }

    #[test]
    fn requests_and_replies_arrive_as_they_were_sent() {
        let topic = NewTopic {
            name: "in/valid name".into(),
            id: TopicId::ZERO,
            partitions: 3,
            replication_factor: -1,
            assignments: vec![(PartitionIndex(1), vec![NodeId(2), NodeId(3)])],
            configs: vec![("cleanup.policy".into(), None)],
        };
        same(&Request::from(CreateTopics { topics: vec![topic], validate_only: true }));
        let change = ConfigChange {
            key: "cleanup.policy".into(),
            operation: ConfigOperation::Append,
            value: Some("compact".into()),
        };
        let resources = vec![(ConfigResource::all_brokers(), vec![change])];
        same(&Request::from(IncrementalAlterConfigs { resources, validate_only: false }));
        let refusal = ApiError::new(ErrorCode::TopicAlreadyExists, "it exists");
        let created = CreatedTopic {
            name: TopicName::new("t").expect("a valid topic name"),
            id: TopicId::ZERO,
            partitions: 1,
            replication_factor: 1,
        };
        same(&Reply::CreateTopics(vec![Ok(created), Err(refusal.clone())]));
        same(&Reply::AlterConfigs(vec![Ok(()), Err(refusal)]));
        same(&Err::<Reply, _>(SubmitError::NotController(Some(NodeId(3)))));
    }
}
