//! The fuzz targets are a workspace of their own, so no other test would notice that one is broken.

use std::process::Command;
use std::time::Duration;

use sapwood_tests::process::{run_checked, workspace};

/// The time limit, which allows for the first build.
const LIMIT: Duration = Duration::from_secs(3600);

#[test]
#[ignore = "slow: builds the parsers with instrumentation, and needs a C++ compiler"]
fn each_fuzz_target_runs_for_ten_seconds_without_a_finding() {
    let mut fuzz = Command::new(workspace().join("tests/fuzz/run"));
    if let Err(error) = run_checked("tests/fuzz/run", fuzz.arg("10"), LIMIT) {
        panic!("{error:#}");
    }
}
