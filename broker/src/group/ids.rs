//! The identifiers of groups, members and generations, each with its own type.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Copies the text, so that the name does not keep the request's buffer alive.
            pub fn new(text: &str) -> Self {
                Self(text.into())
            }

            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl Deref for $name {
            type Target = str;

            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::new("")
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self::new(text)
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(text.into())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", &self.0)
            }
        }
    };
}

name! {
    /// The id of a consumer group: `group.id` of its members. Any text; a group with members needs one that is not empty.
    GroupId
}
name! {
    /// The id of a member, until its client restarts. Given out by the coordinator; empty in a request that has none yet.
    MemberId
}
name! {
    /// The id of a static member, `group.instance.id` (KIP-345). It survives the member's restarts.
    InstanceId
}

impl GroupId {
    /// The maximum length of the id of a new group, in bytes. The id is repeated in every metric of the group.
    pub const LENGTH_MAX: usize = 1024;
}

/// The generation of a classic group: the number of its rebalances. A member with an older generation is fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Generation(pub i32);

impl Generation {
    /// The value that requests and responses use for none: a commit by a client that is not a member, a refused join.
    pub const NONE: Self = Self(-1);

    /// Returns the next generation. After `i32::MAX` it starts over at 1, so that it never becomes "none".
    pub const fn next(self) -> Self {
        if self.0 == i32::MAX { Self(1) } else { Self(self.0 + 1) }
    }

    /// Returns whether this is a generation, and not [`Self::NONE`].
    pub const fn is_some(self) -> bool {
        self.0 >= 0
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
