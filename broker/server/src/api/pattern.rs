//! Regular expressions for names. As with RE2, matching takes time proportional to the lengths of
//! the name and the pattern.

use regex::Regex;

/// Compiles a pattern that must match a whole name, or returns an error message.
pub(super) fn whole(pattern: &str) -> Result<Regex, String> {
    client::pattern::whole(pattern).map_err(|error| format!("Invalid regular expression: {error}"))
}
