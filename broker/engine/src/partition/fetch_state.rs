//! The fetch state of a partition: everything that decides what a fetch finds in it.
//!
//! A reader that has all records, and repeats its request, gets the same result until the fetch
//! state changes.

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset};

use super::{Offsets, Partition, Role, Waiter};

/// The state of a partition that its readers depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchState {
    role: RoleState,
    start: Offset,
    local_start: Offset,
    last_stable: Offset,
    high_watermark: Offset,
    end: Offset,
    synced: Offset,
    /// Changes with the progress of any follower.
    report_count: u64,
}

/// The role, without the progress of the followers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RoleState {
    Leader { epoch: LeaderEpoch, partition_epoch: i32, is_linked: bool },
    Follower(LeaderEpoch),
    Offline(ErrorCode),
}

/// A kind of change to a fetch state. Each kind includes the changes of the role and of the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Interest {
    /// A change that consumers can see.
    Visible,
    /// A change of the log end.
    Appended,
    /// Any change, such as the progress of a follower.
    Any,
}

impl Interest {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::Visible, Self::Appended, Self::Any];
}

impl FetchState {
    /// Returns whether a change of this kind has happened since `before`.
    pub fn has_changed(&self, before: &Self, interest: Interest) -> bool {
        let visible = |state: &Self| (state.start, state.last_stable, state.high_watermark);
        self.role != before.role
            || match interest {
                // A truncation can leave a consumer beyond the log end.
                Interest::Visible => visible(self) != visible(before) || self.end < before.end,
                Interest::Appended => self.end != before.end,
                Interest::Any => self != before,
            }
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns the current fetch state.
    pub fn fetch_state(&self) -> FetchState {
        let Offsets { start, local_start, last_stable, high_watermark, end, synced, .. } =
            self.offsets();
        let role = match &self.role {
            Role::Leader(leader) => RoleState::Leader {
                epoch: leader.epoch(),
                partition_epoch: leader.replicas().partition_epoch(),
                is_linked: self.is_linked(),
            },
            Role::Follower(following) => RoleState::Follower(following.epoch),
            Role::Offline(code) => RoleState::Offline(*code),
        };
        let report_count = self.leader().map_or(0, |leader| leader.replicas().report_count());
        FetchState {
            role,
            start,
            local_start,
            last_stable,
            high_watermark,
            end,
            synced,
            report_count,
        }
    }
}
