//! The limit on the work that each answer to a request repeats.

use schemas::Invalid;

use super::checks::CheckResult;

/// The work that an answer may still spend on following references and on recognizing sources.
///
/// The results of this work are not cached, so it also runs under the write lock. Its unit is the
/// comparison of one byte.
#[derive(Debug)]
pub(super) struct WorkBudget(usize);

impl WorkBudget {
    /// The budget for the checks that a request cannot do without.
    pub(super) const NEEDED: Self = Self(48 << 20);

    /// The budget for finding a schema under another spelling.
    pub(super) const SEARCH: Self = Self(16 << 20);

    /// The fixed cost of finding a version or a source.
    pub(super) const LOOKUP: usize = 1024;

    /// The fixed cost of finding the name of a reference.
    pub(super) const NAME: usize = 128;

    pub(super) fn spend(&mut self, cost: usize) -> CheckResult<()> {
        self.0 = self.0.checked_sub(cost).ok_or_else(|| {
            let reason = "the request would visit too many schemas and references. Delete old \
                       versions, or use a compatibility level that is not transitive";
            Invalid::TooLarge(reason.into())
        })?;
        Ok(())
    }
}
