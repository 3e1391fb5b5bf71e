//! franz-go's own tests, which are part of its module.

use super::{commands, install};
use crate::process::{run, run_checked};
use anyhow::{Result, ensure};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);
/// The number of records that pass through each chain of consumer groups.
const RECORDS: u32 = 10_000;

/// Runs the tests of `kgo` with these names, from the release that our own peer program uses. Each
/// must pass. Topics have a replica on each broker in `bootstrap`.
pub fn franz_go_tests(bootstrap: &str, tests: &[&str]) -> Result<()> {
    let dir = install::always("go-franz-go-tests", |dir| {
        let mut go = Command::new("go");
        go.current_dir(commands::sources("franz-go")).env("GOTOOLCHAIN", "local");
        go.env("CGO_ENABLED", "0").args(["test", "-c", "-o"]).arg(dir.join("kgo.test"));
        run_checked("go test", go.arg("github.com/twmb/franz-go/pkg/kgo"), commands::LIMIT)
            .map(drop)
    })?;
    let mut kgo = Command::new(dir.join("kgo.test"));
    let replicas = bootstrap.split(',').count().to_string();
    kgo.current_dir(&dir).env("KGO_SEEDS", bootstrap).env("KGO_TEST_RF", replicas);
    kgo.env("KGO_TEST_RECORDS", RECORDS.to_string()).env("KGO_LOG_LEVEL", "none");
    kgo.args(["-test.v", "-test.run", &format!("^({})$", tests.join("|"))]);
    let (_, output) = run("franz-go's tests", &mut kgo, LIMIT)?;
    let has_passed = |test: &&str| output.contains(&format!("--- PASS: {test} "));
    ensure!(tests.iter().all(has_passed), "{output}");
    Ok(())
}
