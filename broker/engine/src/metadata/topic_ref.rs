//! A reference to a topic in a request.

use std::fmt;
use std::ops::Deref;

use protocol::ErrorCode;
use protocol::ids::TopicId;

/// A topic as a request names it: by name, or by id in newer versions (KIP-516). `N` holds the
/// name, which may be invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TopicRef<N = String> {
    /// By name.
    Name(N),
    /// By id.
    Id(TopicId),
}

impl<N: Deref<Target = str>> TopicRef<N> {
    /// Returns the same reference with a borrowed name.
    pub fn as_ref(&self) -> TopicRef<&str> {
        match self {
            Self::Name(name) => TopicRef::Name(name),
            Self::Id(id) => TopicRef::Id(*id),
        }
    }

    /// Returns the error to report if the topic does not exist.
    pub fn unknown(&self) -> ErrorCode {
        match self {
            Self::Name(_) => ErrorCode::UnknownTopicOrPartition,
            Self::Id(_) => ErrorCode::UnknownTopicId,
        }
    }
}

impl fmt::Display for TopicRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => write!(f, "topic {name:?}"),
            Self::Id(id) => write!(f, "the topic with id {id}"),
        }
    }
}
