//! The state of a linked topic.
//!
//! ```text
//! Copying ◄──► Joined ◄──► Switching ──► Switched ──► (finished: an ordinary topic)
//!    │           ▲                        ▲  ▲ │
//!    └───────────┼────────────────────────┘  │ ▼
//!                └───────────────────── SwitchingBack
//! ```

use std::fmt;

use crate::enums::wire_enum;

wire_enum! {
    /// The state of a linked topic. "Here" is the cluster that has the link; "the source" is the other one.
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

    /// Returns whether a topic may go from this state to `next`.
    pub const fn may_become(self, next: Self) -> bool {
        matches!(
            (self, next),
            (Self::Copying, Self::Joined | Self::Switched)
                | (Self::Joined, Self::Copying | Self::Switching)
                | (Self::Switching | Self::SwitchingBack, Self::Joined | Self::Switched)
                | (Self::Switched, Self::SwitchingBack)
        )
    }
}
