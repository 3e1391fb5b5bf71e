//! The identifiers of groups, members and generations, each with its own type.

use std::fmt;

use crate::machine::string_id;
use crate::metadata::ConfigResource;

string_id! {
    /// The id of a consumer group: `group.id` of its members. It may be any string, but not empty
    /// if the group has members.
    GroupId
}
string_id! {
    /// The id of a member, valid until its client restarts. In a classic group, the coordinator
    /// assigns it; it is empty in the first join.
    MemberId
}
string_id! {
    /// The id of a static member, `group.instance.id` (KIP-345). It survives the member's restarts.
    InstanceId
}

impl GroupId {
    /// The maximum length of the id of a new group, in bytes. The id is repeated in every metric of
    /// the group.
    pub const LENGTH_MAX: usize = ConfigResource::NAME_LENGTH_MAX;
}

/// The generation of a classic group: the number of its rebalances. A member with an older
/// generation is fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Generation(pub i32);

impl Generation {
    /// The "no generation" value, used in a commit from a non-member and in the response to a
    /// rejected join.
    pub const NONE: Self = Self(-1);

    /// Returns the next generation. After `i32::MAX` it starts over at 1, so that it never becomes
    /// "none".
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
