//! A source file, with comments, literals and tests blanked out.
//!
//! Blanking keeps every line break and the length of every line, so a position in the code is also
//! a position in the file.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// A Rust file.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its path relative to the workspace, with `/` as separator.
    pub path: String,
    /// Its text, without comments, literals and test modules.
    pub code: String,
}

impl Source {
    /// Blanks out comments, literals and tests in this text.
    pub fn new(path: &str, text: &str) -> Self {
        Self { path: path.into(), code: without_tests(&without_literals(text)) }
    }

    /// The lines of code with their numbers, from 1.
    pub fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        self.code.lines().enumerate().map(|(at, line)| (at + 1, line))
    }

    /// The number of the line that contains the byte at `position`.
    pub fn line_of(&self, position: usize) -> usize {
        self.code[..position].matches('\n').count() + 1
    }
}

/// The root of the workspace.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Reads the Rust files of the workspace that are not tests. Tests are the files in `tests`
/// directories, and modules declared with `#[cfg(test)]`.
pub fn sources() -> Vec<Source> {
    // Reading them takes seconds, and several tests need them.
    static SOURCES: LazyLock<Vec<Source>> = LazyLock::new(read_sources);
    SOURCES.clone()
}

fn read_sources() -> Vec<Source> {
    let mut sources = Vec::new();
    let mut test_files = BTreeSet::new();
    for (path, text) in files(&["rs"]) {
        let code = without_literals(&text);
        test_files.extend(test_modules(&path, &code));
        sources.push(Source { path, code: without_tests(&code) });
    }
    sources.retain(|source| !is_test(&source.path, &test_files));
    sources
}

fn is_test(path: &str, test_files: &BTreeSet<String>) -> bool {
    let dir = |stem: &str| path.starts_with(&format!("{stem}/"));
    let declared = test_files.iter().any(|stem| path == format!("{stem}.rs") || dir(stem));
    declared || path.split('/').any(|part| part == "tests") && !path.starts_with("tests/src/")
}

/// Reads the text files of the workspace with one of these extensions, sorted by path.
pub fn files(endings: &[&str]) -> Vec<(String, String)> {
    let mut files = Vec::new();
    walk(&workspace(), "", endings, &mut files);
    files.sort();
    files
}

fn walk(dir: &Path, prefix: &str, endings: &[&str], files: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(dir).expect("read the workspace").flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = format!("{prefix}{name}");
        let is_dir = entry.file_type().is_ok_and(|kind| kind.is_dir());
        if is_dir && name != "target" && name != ".git" {
            walk(&entry.path(), &format!("{path}/"), endings, files);
        } else if endings.iter().any(|ending| name.ends_with(&format!(".{ending}"))) {
            let text =
                fs::read(entry.path()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            files.extend(text.ok().map(|text| (path, text)));
        }
    }
}

/// The paths, without `.rs`, of the modules that the file at `path` declares with `#[cfg(test)]`.
fn test_modules(path: &str, code: &str) -> Vec<String> {
    let stem = path.trim_end_matches(".rs");
    let dir = match stem.rsplit_once('/') {
        Some((dir, "mod" | "lib" | "main")) => dir,
        _ => stem,
    };
    let mut modules = Vec::new();
    for (at, marker) in code.match_indices("#[cfg(test)]") {
        let rest = code[at + marker.len()..].trim_start();
        let declared = rest.strip_prefix("mod ").and_then(|rest| rest.split_once(';'));
        if let Some((name, _)) = declared.filter(|(name, _)| !name.contains('{')) {
            modules.push(format!("{dir}/{}", name.trim()));
        }
    }
    modules
}

/// Blanks out every item marked with `#[cfg(test)]`, up to its closing brace or semicolon.
fn without_tests(code: &str) -> String {
    let mut code = code.to_owned();
    while let Some(start) = code.find("#[cfg(test)]") {
        let end = item_end(&code, start);
        blank(&mut code, start, end);
    }
    code
}

/// The end of the item that begins at `start`: after its body, or after the semicolon of an item
/// without one.
fn item_end(code: &str, start: usize) -> usize {
    let mut depth = 0usize;
    for (at, c) in code[start..].char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 && matches!(c, '}' | ';') {
            return start + at + 1;
        }
    }
    code.len()
}

fn blank(code: &mut String, start: usize, end: usize) {
    let blanks: String =
        code[start..end].chars().map(|c| if c == '\n' { '\n' } else { ' ' }).collect();
    code.replace_range(start..end, &blanks);
}

/// Blanks out comments, and string and character literals.
pub fn without_literals(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let length = opaque_length(rest, out.chars().next_back());
        if length > 0 {
            out.extend(rest[..length].chars().map(|c| if c == '\n' { '\n' } else { ' ' }));
            rest = &rest[length..];
        } else {
            out.push(c);
            rest = &rest[c.len_utf8()..];
        }
    }
    out
}

/// The length in bytes of the comment or literal at the start of `rest`, or 0 for code.
fn opaque_length(rest: &str, before: Option<char>) -> usize {
    if rest.starts_with("//") {
        return rest.find('\n').unwrap_or(rest.len());
    }
    if rest.starts_with("/*") {
        return block_comment_length(rest);
    }
    let in_a_name = before.is_some_and(|c| c.is_alphanumeric() || c == '_');
    if !in_a_name && let Some(length) = raw_string_length(rest) {
        return length;
    }
    if rest.starts_with('"') {
        return quoted_length(rest, '"');
    }
    if rest.starts_with('\'') { character_length(rest) } else { 0 }
}

fn block_comment_length(rest: &str) -> usize {
    let mut depth = 0usize;
    let mut at = 0;
    while at < rest.len() {
        if rest[at..].starts_with("/*") {
            depth += 1;
            at += 2;
        } else if rest[at..].starts_with("*/") {
            depth -= 1;
            at += 2;
            if depth == 0 {
                return at;
            }
        } else {
            at += rest[at..].chars().next().map_or(1, char::len_utf8);
        }
    }
    rest.len()
}

/// The length of `r"…"` or `r#"…"#`, with or without a `b` before it.
fn raw_string_length(rest: &str) -> Option<usize> {
    let bare = rest.strip_prefix('b').unwrap_or(rest).strip_prefix('r')?;
    let hashes = bare.len() - bare.trim_start_matches('#').len();
    let body = bare[hashes..].strip_prefix('"')?;
    let close = format!("\"{}", "#".repeat(hashes));
    let end = body.find(&close).map_or(body.len(), |at| at + close.len());
    Some(rest.len() - body.len() + end)
}

fn quoted_length(rest: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in rest.char_indices().skip(1) {
        if !escaped && c == quote {
            return at + 1;
        }
        escaped = c == '\\' && !escaped;
    }
    rest.len()
}

/// The length of a character literal, or 0 if the `'` begins a lifetime.
fn character_length(rest: &str) -> usize {
    let mut chars = rest.char_indices().skip(1);
    match (chars.next(), chars.next()) {
        (Some((_, '\\')), _) => quoted_length(rest, '\''),
        (Some(_), Some((at, '\''))) => at + 1,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_literals_are_blanked_without_moving_lines() {
        let text = "let a = \"tokio\"; // async\n/* rand\n /* nested */ */ let b = 'x'; let c: &'a str = r#\"now()\"#;\n";
        let code = without_literals(text);
        assert_eq!(code.len(), text.len());
        assert_eq!(code.matches('\n').count(), 3);
        for word in ["tokio", "async", "rand", "now", "'x'"] {
            assert!(!code.contains(word), "{word}");
        }
        assert!(code.contains("let c: &'a str ="));
    }

    #[test]
    fn escapes_do_not_end_a_literal() {
        let code = without_literals(r#"f("a\"b", '\'', b"\\"); tokio"#);
        assert_eq!(code.split_whitespace().collect::<String>(), "f(,,b);tokio");
    }

    #[test]
    fn test_modules_are_blanked() {
        let source = Source::new(
            "x.rs",
            "fn a() {}\n#[cfg(test)]\nmod tests { fn b() { now() } }\nfn c() {}\n",
        );
        assert!(!source.code.contains("now"));
        assert!(source.code.contains("fn c"));
        assert_eq!(source.line_of(source.code.find("fn c").expect("the function is kept")), 4);
    }

    #[test]
    fn modules_that_only_tests_declare_are_found() {
        let code = "#[cfg(test)]\nmod oracle;\n#[cfg(test)]\nmod tests { }\nmod plain;";
        assert_eq!(test_modules("broker/src/config/mod.rs", code), ["broker/src/config/oracle"]);
        assert_eq!(
            test_modules("broker/src/config/rows.rs", code),
            ["broker/src/config/rows/oracle"]
        );
    }
}
