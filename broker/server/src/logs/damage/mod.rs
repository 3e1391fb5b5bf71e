//! Damage: finds replicas that cannot serve, and repairs them (docs/decisions/partial-failures.md).
//!
//! The [`scrubber`] reads all segments from time to time, and those that the [`read_checks`]
//! suspect at once. It has them [repaired](repair), or else marks the replica as unverified, which
//! is one of the [`conditions`] that are reported to the controller.

pub(crate) mod conditions;
mod pass;
pub(crate) mod read_checks;
pub(crate) mod repair;
pub(super) mod scrubber;
