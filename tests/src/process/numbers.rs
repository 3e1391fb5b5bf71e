//! Numbered records, to check that each was stored exactly once.

use super::run_sapwood;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::Range;

/// Writes a record for each number, distributed evenly over the topic's three partitions.
pub fn write_numbers(bootstrap: &str, topic: &str, numbers: Range<usize>) -> Result<()> {
    let mut lines = String::new();
    for number in numbers {
        writeln!(lines, "{}:{number}", number % 3)?;
    }
    let file = tempfile::NamedTempFile::new().context("a file for the numbers")?;
    std::fs::write(&file, lines).context("write the numbers")?;
    let words = format!("topic produce {topic} -q -f %p:%v\\n --file {}", file.path().display());
    run_sapwood(bootstrap, &words).map(drop)
}

/// Reads the numbers in a topic, in order, without those of open or aborted transactions.
pub fn committed_numbers(bootstrap: &str, topic: &str) -> Result<Vec<usize>> {
    let read = format!("topic consume {topic} -o start -e -q --read-committed");
    let values = run_sapwood(bootstrap, &read)?;
    values
        .lines()
        .map(|value| value.parse().with_context(|| format!("not a number: {value}")))
        .collect()
}

/// Checks that the topic has all numbers below `count`, each once.
pub fn has_each_number_once(bootstrap: &str, topic: &str, count: usize) -> Result<()> {
    let found = committed_numbers(bootstrap, topic)?;
    let different: BTreeSet<usize> = found.iter().copied().collect();
    let missing: Vec<usize> = (0..count).filter(|number| !different.contains(number)).collect();
    let twice = found.len() - different.len();
    ensure!(
        missing.is_empty() && twice == 0,
        "{twice} are duplicated, and {missing:?} are missing"
    );
    Ok(())
}
