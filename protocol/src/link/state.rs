//! The state of a link. All of its topics share it.

use std::fmt;

use super::LinkAction;
use crate::enums::wire_enum;

wire_enum! {
    /// The state of a link. "Here" is the cluster that has the link; "the source" is the other one.
    #[derive(Default)]
    LinkState: i8 {
        /// Records and group offsets are copied from the source. Producers are rejected here.
        #[default]
        Copying = 0,
        /// Records are appended here. The link only watches for clients that still use the source.
        Switched = 1,
    }
}

impl fmt::Display for LinkState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Copying => "copying",
            Self::Switched => "switched",
        })
    }
}

impl LinkState {
    /// Returns whether new records originate at the source, so that the topic here is a copy.
    pub const fn is_copy(self) -> bool {
        matches!(self, Self::Copying)
    }

    /// Returns the actions that are possible in this state.
    pub const fn actions(self) -> &'static [LinkAction] {
        match self {
            Self::Copying => &[LinkAction::Switch, LinkAction::Finish],
            Self::Switched => &[LinkAction::Finish],
        }
    }
}
