//! The changes and conflicts of an import, as the user sees them.

use std::collections::BTreeSet;
use std::io::{self, Write};

use crate::failure::Failure;
use crate::output::counted;
use crate::terminal::print_error;

/// Prints each change, and each conflict once.
pub(super) struct Reporter<'a> {
    out: &'a mut (dyn Write + Send),
    is_dry_run: bool,
    changes: usize,
    /// The conflicts of the last pass that ended.
    conflicts: BTreeSet<String>,
    /// The conflicts of the pass that is under way.
    new_conflicts: BTreeSet<String>,
    is_complete: bool,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(out: &'a mut (dyn Write + Send), is_dry_run: bool) -> Self {
        let (conflicts, new_conflicts) = Default::default();
        Self { out, is_dry_run, changes: 0, conflicts, new_conflicts, is_complete: false }
    }

    /// Prints that something was copied.
    pub(super) fn copied(&mut self, what: &str) -> io::Result<()> {
        self.changes += 1;
        self.is_complete = false;
        writeln!(self.out, "{} {what}", if self.is_dry_run { "would copy" } else { "copied" })?;
        self.out.flush()
    }

    /// Prints that something cannot be copied, unless the last pass has said so.
    pub(super) fn conflict(&mut self, what: &str, reason: &str) {
        let conflict = format!("conflict: {what}: {reason}");
        if !self.conflicts.contains(&conflict) {
            print_error(&conflict);
        }
        self.new_conflicts.insert(conflict);
    }

    pub(super) fn begin_pass(&mut self) {
        self.new_conflicts.clear();
    }

    pub(super) fn end_pass(&mut self) {
        self.conflicts = std::mem::take(&mut self.new_conflicts);
        self.is_complete = true;
    }

    /// Records that a pass has failed.
    pub(super) fn record_failure(&mut self) {
        self.is_complete = false;
    }

    /// Returns whether a pass has ended, and no later one has failed or begun to copy.
    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Returns the result of the import.
    pub(super) fn finish(self) -> Result<(), Failure> {
        if !self.conflicts.is_empty() {
            let count = counted(self.conflicts.len(), "conflict");
            return Err(Failure::existing(format!("the import has {count}"))
                .because("it overwrites nothing")
                .advise(
                    "resolve them with `sapwood schema delete --permanent` or \
                     `sapwood schema config`, and import again",
                ));
        }
        if self.changes == 0 {
            writeln!(self.out, "nothing to copy")?;
        }
        Ok(())
    }
}
