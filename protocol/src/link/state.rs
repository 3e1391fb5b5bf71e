//! The state of a link. All of its topics share it. The broker's `engine::link` has the transitions.

use std::fmt;

use crate::enums::wire_enum;

wire_enum! {
    /// The state of a link. "Here" is the cluster that has the link; "the source" is the other one.
    #[derive(Default)]
    LinkState: i8 {
        /// Records and group offsets are copied from the source. Producers are rejected here.
        #[default]
        Copying = 0,
        /// Records are copied from the source. Producers and groups are forwarded to it.
        Joined = 1,
        /// Produce requests wait here until the copy has caught up.
        Switching = 2,
        /// Records are appended here, and copied back to the source.
        Switched = 3,
        /// Produce requests wait here until the source has caught up.
        SwitchingBack = 4,
    }
}

impl fmt::Display for LinkState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Copying => "copying",
            Self::Joined => "joined",
            Self::Switching => "switching",
            Self::Switched => "switched",
            Self::SwitchingBack => "switching back",
        })
    }
}

impl LinkState {
    /// Returns whether new records originate at the source, so that the topic here is a copy.
    pub const fn is_copy(self) -> bool {
        matches!(self, Self::Copying | Self::Joined | Self::Switching)
    }

    /// Returns whether producers, groups and transactions are forwarded to the source.
    pub const fn is_forwarded(self) -> bool {
        matches!(self, Self::Joined | Self::Switching)
    }

    /// Returns whether a switch is in progress, so that changes to records, offsets and transactions wait.
    pub const fn is_held(self) -> bool {
        matches!(self, Self::Switching | Self::SwitchingBack)
    }

    /// Returns whether changes to the source's topics, settings, ACLs and quotas are copied.
    pub const fn follows_source(self) -> bool {
        matches!(self, Self::Copying | Self::Joined)
    }
}
