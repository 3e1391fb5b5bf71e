//! Checks that the source files named in the documentation exist.

use super::Finding;

/// The changelog, which may name files that no longer exist.
const CHANGELOG: &str = "CHANGELOG.md";

/// Finds source files that a page names in backticks and that do not exist in the workspace. A page
/// may omit the first directories of a path.
pub fn missing_sources(pages: &[(String, String)], sources: &[(String, String)]) -> Vec<Finding> {
    let exists = |name: &str| {
        let end = format!("/{name}");
        sources.iter().any(|(path, _)| path == name || path.ends_with(&end))
    };
    let mut findings = Vec::new();
    for (path, text) in pages.iter().filter(|(path, _)| path != CHANGELOG) {
        for (at, line) in text.lines().enumerate() {
            for name in in_code_style(line).filter(|name| is_source(name) && !exists(name)) {
                let what = format!("{name} does not exist");
                findings.push(Finding { path: path.clone(), line: at + 1, what });
            }
        }
    }
    findings
}

/// The parts of a line between backticks.
fn in_code_style(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// Returns whether `name` is the path of a single Rust file, and not a pattern.
fn is_source(name: &str) -> bool {
    let is_of_path = |c: char| c.is_ascii_alphanumeric() || "/_-.".contains(c);
    name.len() > ".rs".len() && name.ends_with(".rs") && name.chars().all(is_of_path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_to_a_missing_file_is_reported() {
        let file = |path: &str, text: &str| (path.to_owned(), text.to_owned());
        let sources = [file("a/src/b.rs", "")];
        let page = "`a/src/b.rs`, `src/b.rs`, `a/b.rs`, `*.rs`, c.rs\n`b.rs` and `xb.rs`";
        let found = missing_sources(&[file("docs/a.md", page), file(CHANGELOG, page)], &sources);
        let found: Vec<_> = found.iter().map(|one| (one.line, one.what.as_str())).collect();
        assert_eq!(found, [(1, "a/b.rs does not exist"), (2, "xb.rs does not exist")]);
    }
}
