//! The tables of `docs/clients/tested-releases.md`. Each lies between two comments with the name of
//! its library.

use super::{Releases, Step};
use crate::process::workspace;
use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use std::fs;

const PAGE: &str = "docs/clients/tested-releases.md";

/// Tests run in parallel, and each may rewrite the page.
static EDITING: Mutex<()> = Mutex::new(());

/// Checks the table of a library whose steps have all succeeded. Rewrites it if
/// `SAPWOOD_REGENERATE` is set.
pub(super) fn check(releases: &Releases) -> Result<()> {
    let _editing = EDITING.lock();
    let path = workspace().join(PAGE);
    let page = fs::read_to_string(&path).context(PAGE)?;
    let mark = format!("<!-- results: {} -->\n", releases.name);
    let parts: Vec<&str> = page.split(&mark).collect();
    let [before, shown, after] = parts[..] else { anyhow::bail!("{PAGE} needs {mark} twice") };
    let table = format!("\n{}\n", table(releases));
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        return fs::write(&path, [before, &table, after].join(&mark)).context(PAGE);
    }
    ensure!(shown == table, "{PAGE} is out of date: run this test with SAPWOOD_REGENERATE=1");
    Ok(())
}

fn table(releases: &Releases) -> String {
    let columns = || releases.steps.iter().map(|&(step, _)| step);
    let mut table = row("release", columns().map(Step::heading));
    table += &row("---", columns().map(|_| "---"));
    for version in releases.versions.split_whitespace() {
        let steps = releases.steps_of(version);
        let cell = |step| match step {
            _ if steps.contains(&step) => "yes",
            Step::Create => "on first use",
            _ => "–",
        };
        table += &row(version, columns().map(cell));
    }
    table
}

fn row<'a>(first: &str, cells: impl Iterator<Item = &'a str>) -> String {
    format!("| {first} | {} |\n", cells.collect::<Vec<_>>().join(" | "))
}
