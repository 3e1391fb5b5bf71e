//! Duplicates: items that a request contains more than once. Every occurrence is rejected, since it
//! is unclear which was meant.

use std::collections::BTreeSet;

use protocol::ErrorCode;

use super::ApiError;

/// The duplicate items of a request.
pub(super) struct Duplicates<T>(BTreeSet<T>);

impl<T: Ord + Clone> Duplicates<T> {
    pub(super) fn among<'a>(names: impl Iterator<Item = &'a T>) -> Self
    where
        T: 'a,
    {
        let mut seen = BTreeSet::new();
        Self(names.filter(|name| !seen.insert(*name)).cloned().collect())
    }

    /// Returns an error if `name` is a duplicate. `what` describes it in the message.
    pub(super) fn check(&self, name: &T, what: impl FnOnce() -> String) -> Result<(), ApiError> {
        if !self.0.contains(name) {
            return Ok(());
        }
        let message = format!("{} is in the request more than once", what());
        Err(ApiError::new(ErrorCode::InvalidRequest, message))
    }
}
