//! Finds words that no committed file may contain: paths that exist on one machine only, and
//! comments that read like a translation.

use super::Finding;

/// Prefixes of paths that exist on one machine only. They are split in two, so that this file
/// contains none of them.
const MACHINE_PATHS: &[&str] = &[
    concat!("/wo", "rk/"),
    concat!("/ro", "ot/"),
    concat!("/ho", "me/"),
    concat!("/Us", "ers/"),
    concat!("/tm", "p/"),
];

/// The data directories of Kafka's container images, which are the same on every machine.
const IMAGE_PATHS: &[&str] = &["/tmp/kafka-logs", "/tmp/kraft-combined-logs"];

/// First words of a free relative clause, such as "What the log holds". A noun phrase or a verb
/// says it better: "The records of the log".
const CLAUSES: &[&str] =
    &["What ", "Whatever ", "Who ", "Whoever ", "Whether ", "How many ", "How much ", "How long "];

/// Finds machine-specific paths in text files.
pub fn machine_paths(files: &[(String, String)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in files {
        for (at, line) in text.lines().enumerate() {
            for prefix in MACHINE_PATHS.iter().filter(|prefix| begins_a_path(line, prefix)) {
                let what = format!("`{prefix}` is a machine-specific path");
                findings.push(Finding { path: path.clone(), line: at + 1, what });
            }
        }
    }
    findings
}

/// Returns whether the line has a path that begins with `prefix`, and does not merely contain it.
fn begins_a_path(line: &str, prefix: &str) -> bool {
    line.match_indices(prefix).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        !IMAGE_PATHS.iter().any(|path| line[at..].starts_with(path))
            && !before.is_some_and(|c| {
                c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '~' | '}' | '$')
            })
    })
}

/// Finds comments that begin with a free relative clause.
pub fn clauses(files: &[(String, String)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in files {
        let mut in_comment = false;
        for (at, line) in text.lines().enumerate() {
            let comment = line.trim_start().strip_prefix("//");
            let begins = !std::mem::replace(&mut in_comment, comment.is_some());
            let Some(comment) = comment.filter(|_| begins) else { continue };
            let words = comment.trim_start_matches(['/', '!', ' ']);
            if CLAUSES.iter().any(|clause| words.starts_with(clause)) {
                let what = "begin the comment with a noun phrase or a verb".to_owned();
                findings.push(Finding { path: path.clone(), line: at + 1, what });
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_specific_paths_are_reported_only_at_the_start_of_a_path() {
        let found = |line: &str| machine_paths(&[("a.md".into(), line.into())]).len();
        assert_eq!(found(&format!("see {}x", MACHINE_PATHS[0])), 1);
        assert_eq!(found(&format!("target{}x", MACHINE_PATHS[0])), 0);
        assert_eq!(found("net/work/flow"), 0);
    }

    #[test]
    fn comments_may_not_begin_with_a_relative_clause() {
        let found = |text: &str| clauses(&[("a.rs".into(), text.into())]).len();
        assert_eq!(found("    /// What it holds.\n//! Who reads it."), 1);
        assert_eq!(found("// The log, and\n// what it holds.\n// What is left.\nfn a() {}"), 0);
    }
}
