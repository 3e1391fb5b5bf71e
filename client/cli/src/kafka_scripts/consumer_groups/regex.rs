//! `--validate-regex`: checks whether a group can subscribe with a regular expression.

/// Maps the regex crate's error messages to those of RE2, the regex engine that Kafka uses.
const RE2_MESSAGES: &[(&str, &str)] = &[
    ("unclosed group", "missing closing )"),
    ("unopened group", "unexpected )"),
    ("unclosed character class", "missing closing ]"),
    ("repetition operator missing expression", "missing argument to repetition operator"),
    ("incomplete escape sequence", "trailing backslash at end of expression"),
    ("unrecognized escape sequence", "invalid escape sequence"),
    ("invalid character class range", "invalid character class range"),
];

/// Returns the line that the tool prints.
pub(super) fn validate(text: &str) -> String {
    let Err(error) = client::pattern::anywhere(text) else {
        return format!("The regular expression `{text}` is valid.");
    };
    let error = error.to_string();
    let known = RE2_MESSAGES.iter().find(|(ours, _)| error.contains(ours));
    let message = known.map_or("invalid regular expression", |(_, theirs)| *theirs);
    format!("The regular expression `{text}` is invalid: {message}.")
}
