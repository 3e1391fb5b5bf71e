//! Checks the sizes of files and functions.
//!
//! The limits are not strict. Code that is longer for a reason (a flat catalogue, a codec) is listed with its length in a file beside this
//! module, and must not grow. Once it is within the limit, it must be removed from the list.

use std::collections::BTreeMap;

use super::source::Source;

/// The maximum number of lines of code in a file, without tests and trailing blank lines.
pub const FILE_LINES_MAX: usize = 400;
/// The maximum number of lines in a function, including its signature.
pub const FUNCTION_LINES_MAX: usize = 60;

/// The files and functions above the limit, by path or `path fn name`, with their lengths.
pub fn oversized(sources: &[Source]) -> BTreeMap<String, usize> {
    let mut oversized = BTreeMap::new();
    for source in sources {
        let length = source.code.trim_end().lines().count();
        if length > FILE_LINES_MAX {
            oversized.insert(source.path.clone(), length);
        }
        for (name, length) in functions(&source.code) {
            if length > FUNCTION_LINES_MAX {
                oversized.insert(format!("{} fn {name}", source.path), length);
            }
        }
    }
    oversized
}

/// Parses the committed list: one `length path` per line.
pub fn listed(text: &str) -> BTreeMap<String, usize> {
    let entry = |line: &str| {
        let (length, path) = line.split_once(' ')?;
        Some((path.to_owned(), length.parse().ok()?))
    };
    text.lines().filter(|line| !line.starts_with('#')).filter_map(entry).collect()
}

/// Formats the list as it is committed.
pub fn listing(oversized: &BTreeMap<String, usize>) -> String {
    let mut text = format!(
        "# Files longer than {FILE_LINES_MAX} lines and functions longer than {FUNCTION_LINES_MAX} lines, with their lengths.\n\
         # They may shrink but not grow. To regenerate: SAPWOOD_REGENERATE=1 cargo test --workspace --test broker tidy::\n"
    );
    for (path, length) in oversized {
        text.push_str(&format!("{length} {path}\n"));
    }
    text
}

/// Compares the sources with the list, and returns the violations.
pub fn complaints(
    oversized: &BTreeMap<String, usize>,
    listed: &BTreeMap<String, usize>,
) -> Vec<String> {
    let grown = oversized.iter().filter_map(|(path, length)| match listed.get(path) {
        None => Some(format!("{path}: {length} lines are too many; split it by noun")),
        Some(limit) if length > limit => {
            Some(format!("{path}: {length} lines, more than the listed {limit}; it must not grow"))
        }
        Some(_) => None,
    });
    let gone = listed.keys().filter(|path| !oversized.contains_key(*path));
    grown.chain(gone.map(|path| format!("{path}: short now; remove it from the list"))).collect()
}

/// All functions with a body, and their numbers of lines.
fn functions(code: &str) -> Vec<(String, usize)> {
    let mut functions = Vec::new();
    for (at, _) in code.match_indices("fn ") {
        let in_a_word =
            code[..at].chars().next_back().is_some_and(|c| c.is_alphanumeric() || c == '_');
        let name: String =
            code[at + 3..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
        if in_a_word || name.is_empty() {
            continue;
        }
        if let Some(end) = body_end(&code[at..]) {
            functions.push((name, code[at..at + end].matches('\n').count() + 1));
        }
    }
    functions
}

/// The end of the body of the function that begins `code`, or `None` if it has no body.
fn body_end(code: &str) -> Option<usize> {
    let open = code.find(['{', ';'])?;
    if !code[open..].starts_with('{') {
        return None;
    }
    let mut depth = 0;
    for (at, c) in code[open..].char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(open + at + 1);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_are_measured_with_their_signature() {
        let code = "fn a(\n x: u8,\n) {\n  if x { }\n}\ntrait T { fn b(&self); }\nfn c() {}";
        assert_eq!(functions(code), [("a".into(), 5), ("c".into(), 1)]);
    }

    #[test]
    fn listed_sizes_may_shrink_but_not_grow() {
        let map = |pairs: &[(&str, usize)]| {
            pairs.iter().map(|(path, n)| ((*path).to_owned(), *n)).collect()
        };
        let list: BTreeMap<String, usize> = map(&[("a", 500), ("b", 500)]);
        assert_eq!(complaints(&map(&[("a", 450), ("b", 500)]), &list), Vec::<String>::new());
        assert_eq!(complaints(&map(&[("a", 501), ("b", 500)]), &list).len(), 1);
        assert_eq!(complaints(&map(&[("a", 500)]), &list).len(), 1);
        assert_eq!(listed(&listing(&list)), list);
    }
}
