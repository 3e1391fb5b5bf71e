//! `sapwood server restore`: a cluster is restored from a local directory.

mod advice;
mod contents;
mod only_copy;
mod refusals;
mod shared_store;
mod transactions;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use sapwood_tests::fixtures::restores::restore;
use sapwood_tests::fixtures::tiers::TempStore;
use serde_json::Value;

use super::Tiered;

impl Tiered {
    /// Restores a new broker with these options, and starts it. Also returns the report of the
    /// command.
    fn restored(folder: &TempStore, options: &str) -> (Self, Value) {
        let mut report = Value::Null;
        let tiered = Self::start_with(folder, |properties| report = restore(properties, options));
        assert_eq!(report["restored"], true, "{report}");
        (tiered, report)
    }

    /// Waits for a backup, kills the broker, and removes its disk.
    fn lose(self) {
        self.await_backup();
    }

    fn bootstrap(&self) -> String {
        self.broker.address().to_string()
    }
}

/// Returns the content of all files below a directory.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let bytes = fs::read(&path).expect("a file");
            found.insert(path, bytes);
        }
    }
    found
}

/// Checks that a directory still has these files, and no others.
#[track_caller]
fn assert_unchanged(dir: &Path, before: &BTreeMap<PathBuf, Vec<u8>>) {
    let now = files(dir);
    let differs = |path: &&PathBuf| now.get(*path) != before.get(*path);
    let changed = Vec::from_iter(now.keys().chain(before.keys()).filter(differs));
    assert!(changed.is_empty(), "{changed:?}");
}
