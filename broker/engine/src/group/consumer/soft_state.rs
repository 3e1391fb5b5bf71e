//! The soft (in-memory) state of a group of the consumer protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::assignment_interval::AssignmentInterval;
use crate::group::ids::MemberId;
use crate::metadata::Image;

/// The metadata that a group last saw, and the members that may not know their assignments.
#[derive(Debug, Default)]
pub(in crate::group) struct SoftState {
    pub(super) image: Arc<Image>,
    pub(super) assignment_interval: AssignmentInterval,
    /// The metadata that each pattern was last matched against.
    pub(super) patterns: BTreeMap<Arc<str>, Arc<Image>>,
    /// The members that have not confirmed a change of their assignment. The response may have been
    /// lost, so the coordinator repeats the assignment until they confirm it. Clients report their
    /// partitions only once after each change.
    pub(super) unconfirmed: BTreeSet<MemberId>,
}
