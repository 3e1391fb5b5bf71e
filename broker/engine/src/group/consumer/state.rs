//! The state of a group of the consumer protocol. It is derived from the records.

/// The state of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConsumerGroupState {
    /// The group has no members.
    Empty,
    /// The group has changed, and its new targets are not computed yet.
    Assigning,
    /// Some members have not reached their targets yet.
    Reconciling,
    /// All members have reached their targets.
    Stable,
    /// The group does not exist.
    Dead,
}

impl ConsumerGroupState {
    /// Returns Kafka's name for the state, as used in responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }
}
