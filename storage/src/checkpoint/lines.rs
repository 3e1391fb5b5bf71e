//! The text format of all of Kafka's checkpoint files: two header lines, then one line per entry.
//!
//! ```text
//! 0              format version
//! 2              number of entries
//! apache_logs 0 17
//! apache_logs 1 4
//! ```
//!
//! The count detects a file that was truncated between two lines, and the final line feed detects
//! one that was truncated within the last entry. This parser requires both: reading a number that
//! has lost its last digits would be worse than rejecting the file. (Kafka requires the count, and
//! accepts a missing line feed.)

use std::fmt::{Display, Write};

/// The only version of the format; Kafka has had no other since 0.8.
const VERSION: i32 = 0;

/// The reason why a checkpoint file is invalid.
///
/// `FORMAT.md` describes how readers continue without the file (by scanning the log or asking the
/// leader). The message names the line, so that an operator can inspect it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The file is not UTF-8 text.
    #[error("the file is not UTF-8 text")]
    NotText,
    /// One of the two header lines is missing.
    #[error("line {line} is missing: expected {expected}")]
    Short {
        /// The line's number, counted from 1.
        line: usize,
        /// The expected content of the line.
        expected: &'static str,
    },
    /// An unknown version. If it is a number above 0, a later release wrote the file (`is_later`).
    #[error("line 1 has version {found:?}, but only version 0 is supported")]
    Version {
        /// The line found.
        found: String,
    },
    /// A line has the wrong format.
    #[error("line {line} reads {found:?}: expected {expected}")]
    Line {
        /// The line's number, counted from 1.
        line: usize,
        /// The expected format.
        expected: &'static str,
        /// The line found.
        found: String,
    },
    /// Lines are missing, or there are too many.
    #[error("line 2 declares {announced} entries, but the file has {found}")]
    Count {
        /// The number of entries according to line 2.
        announced: usize,
        /// The number of entries found.
        found: usize,
    },
    /// The last line is truncated.
    #[error("the last line does not end with a line feed: the file is truncated")]
    Torn,
    /// A block of an appendable file is damaged, and no crash explains that.
    #[error("a block of offsets does not match its checksum: the file is damaged")]
    Block,
}

/// Returns whether this first line has a format version from a later release. Any other unknown
/// version means that the file is damaged.
pub(crate) fn is_later(version: &str) -> bool {
    version.trim().parse::<i32>().is_ok_and(|version| version > VERSION)
}

/// Formats the entries in the order given. Each entry must fit in one line.
pub(crate) fn format<T: Display>(entries: impl ExactSizeIterator<Item = T>) -> String {
    let mut text = String::with_capacity(16 + 16 * entries.len());
    let head = writeln!(text, "{VERSION}\n{}", entries.len());
    let written = head.and_then(|()| entries.into_iter().try_for_each(|e| writeln!(text, "{e}")));
    written.expect("writing to a string cannot fail");
    text
}

/// Parses each line with `entry`, which gets the line's fields and returns `None` if they are
/// invalid. `expected` describes a valid line in the error. An empty file has no entries: Kafka
/// creates the file before it has anything to write.
pub(crate) fn parse<T>(
    bytes: &[u8],
    expected: &'static str,
    mut entry: impl FnMut(&mut dyn Iterator<Item = &str>) -> Option<T>,
) -> Result<Vec<T>, Malformed> {
    if bytes.is_empty() {
        return Ok(Vec::new());
    }
    let text = std::str::from_utf8(bytes).map_err(|_| Malformed::NotText)?;
    let mut lines = text.lines();
    let announced = head(&mut lines)?;
    let mut entries = Vec::new();
    for (at, line) in lines.enumerate() {
        let mut fields = line.split_ascii_whitespace();
        let good = entry(&mut fields).filter(|_| fields.next().is_none());
        entries.push(good.ok_or_else(|| invalid_line(at + 3, expected, line))?);
    }
    if entries.len() != announced {
        return Err(Malformed::Count { announced, found: entries.len() });
    }
    if !text.ends_with('\n') {
        return Err(Malformed::Torn);
    }
    Ok(entries)
}

/// Reads the two header lines and returns the announced number of entries.
fn head<'a>(lines: &mut impl Iterator<Item = &'a str>) -> Result<usize, Malformed> {
    let version = lines.next().ok_or(Malformed::Short { line: 1, expected: "the version" })?;
    if version.trim().parse() != Ok(VERSION) {
        return Err(Malformed::Version { found: shortened(version) });
    }
    let expected = "the number of entries";
    let count = lines.next().ok_or(Malformed::Short { line: 2, expected })?;
    count.trim().parse().map_err(|_| invalid_line(2, expected, count))
}

fn invalid_line(line: usize, expected: &'static str, found: &str) -> Malformed {
    Malformed::Line { line, expected, found: shortened(found) }
}

/// Truncates a line for an error message: a damaged file may consist of a single gigabyte-long
/// line.
fn shortened(line: &str) -> String {
    line.chars().take(120).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(text: &str) -> Result<Vec<i64>, Malformed> {
        parse(text.as_bytes(), "one number", |fields| fields.next()?.parse().ok())
    }

    #[test]
    fn entries_round_trip() {
        assert_eq!(format([7i64, -1].iter()), "0\n2\n7\n-1\n");
        assert_eq!(numbers("0\n2\n7\n-1\n"), Ok(vec![7, -1]));
        assert_eq!(numbers(&format([0i64; 0].iter())), Ok(vec![]));
    }

    #[test]
    fn a_carriage_return_before_the_line_feed_is_ignored() {
        assert_eq!(numbers("0\r\n1\r\n7\r\n"), Ok(vec![7]));
    }

    #[test]
    fn truncated_files_are_rejected() {
        let whole = "0\n3\n10\n200\n3000\n";
        assert_eq!(numbers(""), Ok(vec![]));
        for cut in 1..whole.len() {
            assert!(numbers(&whole[..cut]).is_err(), "cut after {cut} bytes");
        }
    }

    #[test]
    fn errors_say_which_line_and_what_was_expected() {
        let message = |text: &str| numbers(text).expect_err("malformed").to_string();
        assert_eq!(message("0\n"), "line 2 is missing: expected the number of entries");
        assert_eq!(
            message("99\n0\n"),
            "line 1 has version \"99\", but only version 0 is supported"
        );
        assert_eq!(message("0\n-1\n"), "line 2 reads \"-1\": expected the number of entries");
        assert_eq!(message("0\n1\nx\n"), "line 3 reads \"x\": expected one number");
        assert_eq!(message("0\n1\n7 8\n"), "line 3 reads \"7 8\": expected one number");
        assert_eq!(message("0\n1\n7\n8\n"), "line 2 declares 1 entries, but the file has 2");
        assert_eq!(parse::<i64>(&[0xff], "", |_| None), Err(Malformed::NotText));
    }
}
