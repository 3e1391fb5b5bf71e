//! The plan of a switch: its direction and its options.

/// The direction of a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// To this cluster.
    Forward,
    /// Back to the source.
    Back,
}

/// The parameters of a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The direction.
    pub direction: Direction,
    /// True to run the checks only.
    pub is_dry_run: bool,
    /// True if direct writers are locked out when the hold begins, so that they are no obstacle.
    pub is_fenced: bool,
}
