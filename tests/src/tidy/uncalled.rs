//! Finds functions that only tests call.
//!
//! Such a function is either dead code or a copy of logic that runs elsewhere, so its tests prove
//! nothing. The compiler reports unused functions only if they are private. This module counts how
//! often each name occurs. It misses a function that shares its name with one that is called, but
//! it has no false positives.

use std::collections::HashMap;

use super::Finding;
use super::source::Source;

/// Code that also has callers outside this workspace's programs: the client library, and the
/// simulated disk and test helpers.
const FOR_OTHERS: &[&str] = &["client/src/", "storage/src/disk/mem/", "tests/src/"];

/// The functions with which tests select the disk code that the product uses on macOS, make a task
/// panic, and count locks.
const TEST_HOOKS: &[&str] = &["into_portable", "inject_panic", "shared_locks_taken"];

/// Finds public functions that no program of the workspace calls.
pub fn findings(sources: &[Source]) -> Vec<Finding> {
    let mut occurrences: HashMap<&str, usize> = HashMap::new();
    for word in sources.iter().flat_map(|source| words(&source.code)) {
        *occurrences.entry(word).or_default() += 1;
    }
    let is_ours = |source: &&Source| {
        let is_for_others = FOR_OTHERS.iter().any(|path| source.path.starts_with(path));
        !is_for_others && !source.path.ends_with("tests.rs")
    };
    let mut findings = Vec::new();
    for source in sources.iter().filter(is_ours) {
        for (line, code) in source.lines() {
            let Some(name) = declared(code) else { continue };
            if occurrences.get(name) == Some(&1) && !TEST_HOOKS.contains(&name) {
                let what = format!(
                    "`{name}` is called only by tests: remove it, or call it in the product"
                );
                findings.push(Finding { path: source.path.clone(), line, what });
            }
        }
    }
    findings
}

/// The name of the public function declared on this line.
fn declared(code: &str) -> Option<&str> {
    let (before, after) = code.split_once("fn ")?;
    before.trim_start().starts_with("pub").then(|| words(after).next())?
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    let words = code.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_that_only_tests_call_is_found() {
        let text = "pub fn used() {}\nfn own() { used() }\n    pub(crate) async fn unused(&self) {}\n\
                    #[cfg(test)]\nmod tests { fn t() { unused() } }\n";
        let findings = findings(&[Source::new("broker/src/x.rs", text)]);
        let found: Vec<_> = findings.iter().map(|finding| finding.line).collect();
        assert_eq!(found, [3]);
    }
}
