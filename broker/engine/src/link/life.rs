//! The life of a link.
//!
//! ```text
//!               join              switch (Switching)
//! ──► Copying ───────► Joined ─────────────────────────► Switched ──finish──► ordinary topics
//!      │   ▲            │  ▲                               │  ▲
//!      │   └───leave────┘  └──switch-back (SwitchingBack)──┘  │
//!      └─────────────────────────switch───────────────────────┘
//! ```
//!
//! The states in parentheses hold requests for a few seconds. If the switch fails, the link returns to the state before it. `finish` also
//! ends a link that is not switched, but only with `--force`.

use protocol::link::LinkAction::{self, Finish, Join, Leave, Switch, SwitchBack};
use protocol::link::LinkState::{self, Copying, Joined, Switched, Switching, SwitchingBack};

/// A step from one state to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transition {
    /// The action that causes it.
    pub action: LinkAction,
    /// The state before it.
    pub from: LinkState,
    /// The state during the handover, if there are requests to hold.
    pub hold: Option<LinkState>,
    /// The state after it; `None` ends the link.
    pub to: Option<LinkState>,
}

const TRANSITIONS: [Transition; 8] = [
    Transition { action: Join, from: Copying, hold: None, to: Some(Joined) },
    Transition { action: Leave, from: Joined, hold: None, to: Some(Copying) },
    Transition { action: Switch, from: Copying, hold: None, to: Some(Switched) },
    Transition { action: Switch, from: Joined, hold: Some(Switching), to: Some(Switched) },
    Transition { action: SwitchBack, from: Switched, hold: Some(SwitchingBack), to: Some(Joined) },
    Transition { action: Finish, from: Copying, hold: None, to: None },
    Transition { action: Finish, from: Joined, hold: None, to: None },
    Transition { action: Finish, from: Switched, hold: None, to: None },
];

impl Transition {
    /// Returns the transitions that begin in a state.
    pub fn all_from(state: LinkState) -> impl Iterator<Item = Self> {
        TRANSITIONS.into_iter().filter(move |one| one.from == state)
    }

    /// Returns the transition that an action causes in a state. The error explains to the operator why there is none.
    pub fn of(state: LinkState, action: LinkAction) -> Result<Self, String> {
        Self::all_from(state).find(|one| one.action == action).ok_or_else(|| {
            let possible: Vec<_> = Self::all_from(state).map(|it| it.action.to_string()).collect();
            match possible.is_empty() {
                true => format!("the link is {state}; try again in a few seconds"),
                false => format!("the link is {state}; it can {}", possible.join(" or ")),
            }
        })
    }

    /// Returns the transition that holds requests in this state, if the state is a hold.
    pub fn holding_in(state: LinkState) -> Option<Self> {
        TRANSITIONS.into_iter().find(|one| one.hold == Some(state))
    }

    /// Returns whether the source coordinates the link's groups and all transactional ids on one side of the transition, but not on the other.
    pub fn moves_coordinators(self) -> bool {
        self.from.is_forwarded() != self.to.is_some_and(LinkState::is_forwarded)
    }
}

/// Returns whether a link may go directly from one state to the other. With a stopped topic, it may only leave, or end a hold.
pub fn may_become(from: LinkState, to: LinkState, has_stopped_topic: bool) -> bool {
    TRANSITIONS.iter().any(|one| {
        let is_release = one.hold == Some(from) && one.from == to;
        let is_hold = one.from == from && one.hold == Some(to);
        let is_commit = one.hold.unwrap_or(one.from) == from && one.to == Some(to);
        is_release || ((is_hold || is_commit) && (!has_stopped_topic || one.action == Leave))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(has_stopped_topic: bool) -> Vec<(LinkState, LinkState)> {
        let all = LinkState::ALL.iter();
        let pairs = all.flat_map(|from| LinkState::ALL.iter().map(move |to| (*from, *to)));
        pairs.filter(|(from, to)| may_become(*from, *to, has_stopped_topic)).collect()
    }

    #[test]
    fn coordinators_move_to_this_cluster_only_through_a_hold() {
        assert_eq!(
            steps(false),
            [
                (Copying, Joined),
                (Copying, Switched),
                (Joined, Copying),
                (Joined, Switching),
                (Switching, Joined),
                (Switching, Switched),
                (Switched, SwitchingBack),
                (SwitchingBack, Joined),
                (SwitchingBack, Switched),
            ]
        );
    }

    #[test]
    fn a_link_with_a_stopped_topic_can_only_retreat() {
        assert_eq!(
            steps(true),
            [(Joined, Copying), (Switching, Joined), (SwitchingBack, Switched)]
        );
    }
}
