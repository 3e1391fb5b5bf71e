//! The state of a linked topic.
//!
//! ```text
//! Copying ◄──► Joined ◄──► Switching ──► Switched ──► (finished: an ordinary topic)
//!    │           ▲                        ▲  ▲ │
//!    └───────────┼────────────────────────┘  │ ▼
//!                └───────────────────── SwitchingBack
//! ```

use super::codec::coded;

coded! {
    /// The state of a linked topic. "Here" is the cluster that has the link; "the source" is the other one.
    LinkState {
        /// Records and group offsets are copied from the source. Producers are rejected here.
        Copying = 0 "copying",
        /// Records are copied from the source. Producers and groups are forwarded to it.
        Joined = 1 "joined",
        /// Produce requests wait here until the copy has caught up.
        Switching = 2 "switching",
        /// Records are appended here, and copied back to the source.
        Switched = 3 "switched",
        /// Produce requests wait here until the source has caught up.
        SwitchingBack = 4 "switching back",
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
