//! A revision: lets a periodic task keep the results that it has derived from all topics.

use std::sync::{Arc, Weak};

use engine::metadata::Image;

use super::Partitions;

/// The metadata, and the last pass of the reconciler. A pass ends after each change of the settings
/// or of the registry, and after each move of a log into the trash.
#[derive(Debug, Default)]
pub(super) struct Revision {
    image: Weak<Image>,
    passes: u64,
}

impl Revision {
    /// Moves on to the current revision, and returns whether it is a new one. Call this before
    /// reading the state, so that a change in between counts next time.
    pub(super) fn advance(&mut self, partitions: &Partitions) -> bool {
        let image = Arc::downgrade(&partitions.image());
        let passes = *partitions.registry.changed.borrow();
        let is_new = !image.ptr_eq(&self.image) || passes != self.passes;
        *self = Self { image, passes };
        is_new
    }
}
