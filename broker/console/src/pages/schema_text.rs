//! The readable text of a schema, and its difference from another version.
//!
//! A changed line has a sign and a label for screen readers, so that its meaning does not depend on
//! its color.

use maud::{Html, html};
use schemas::{Change, Format, Line, Version, difference};

use super::words;
use crate::text::{indented, truncate};

/// The maximum number of characters of a schema that are shown or compared.
const CHARS_MAX: usize = 256 << 10;
/// The maximum number of lines that are shown or compared. The markup of a line can be much larger
/// than its text.
const LINES_MAX: usize = 10_000;
/// The number of unchanged lines that are shown before and after a change.
const CONTEXT_LINES: usize = 3;

/// The beginning of a schema, with line breaks and indentation.
struct Text {
    lines: String,
    is_whole: bool,
}

/// Renders the changes since an old version, and the text of the shown one. This takes too long for
/// a thread that serves clients.
pub(super) fn sections(shown: &Version, old: Option<&Version>) -> Html {
    let text = Text::of(shown.format, &shown.schema);
    html! {
        @if let Some(old) = old {
            @let old_text = Text::of(old.format, &old.schema);
            h2 { "Changes from version " (old.version) " to " (shown.version) }
            (changes(&difference(&old_text.lines, &text.lines)))
            @if old.references != shown.references { p { "The two versions have different references." } }
            @if !old_text.is_whole || !text.is_whole { p.quiet { "Only the beginnings of these long schemas were compared." } }
        }
        h2 { "Schema of version " (shown.version) }
        pre.command { (text.lines) }
        @if !text.is_whole { p.quiet { "This schema is cut off. " code { "sapwood schema get" } " prints all of it." } }
    }
}

impl Text {
    /// Unlike [`schemas::readable`], this stops at a limit: indentation can make a schema a hundred
    /// times as large.
    fn of(format: Format, schema: &str) -> Self {
        let json = (format != Format::Protobuf).then(|| indented(schema.as_bytes(), CHARS_MAX));
        let all = json.and_then(Result::ok).unwrap_or_else(|| schema.to_owned());
        let lines: String =
            truncate(&all, CHARS_MAX).split_inclusive('\n').take(LINES_MAX).collect();
        Self { is_whole: lines == all, lines }
    }
}

/// Renders the changed lines, with a few lines around them.
fn changes(lines: &[Line]) -> Html {
    let count = |change| lines.iter().filter(|line| line.change == change).count();
    let added = count(Change::Added);
    let removed = count(Change::Removed);
    if added + removed == 0 {
        return html! { p { "The texts are the same." } };
    }
    let is_near_change = |at: usize| {
        let near = at.saturating_sub(CONTEXT_LINES)..lines.len().min(at + CONTEXT_LINES + 1);
        lines[near].iter().any(|line| line.change != Change::Kept)
    };
    let lines: Vec<_> =
        lines.iter().enumerate().map(|(at, line)| (line, is_near_change(at))).collect();
    html! {
        p { (words::count(added, "line")) " added, " (words::count(removed, "line")) " removed." }
        pre.command.difference {
            @for run in lines.chunk_by(|a, b| a.1 == b.1) {
                @if run[0].1 {
                    @for (one, _) in run { (line(one)) }
                } @else {
                    i.quiet { "  … " (words::count(run.len(), "unchanged line")) "\n" }
                }
            }
        }
    }
}

fn line(line: &Line) -> Html {
    let sign = |sign: &str, label: &str| {
        html! { span aria-hidden="true" { (sign) } span.unseen { (label) } }
    };
    html! {
        @match line.change {
            Change::Added => ins { (sign("+ ", "Added: ")) (line.text) "\n" },
            Change::Removed => del { (sign("- ", "Removed: ")) (line.text) "\n" },
            Change::Kept => span { "  " (line.text) "\n" },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_far_from_a_change_are_only_counted() {
        let common = "same\n".repeat(10);
        let lines = difference(&format!("{common}<old>\n"), &format!("{common}new\n"));
        let html = changes(&lines).into_string();
        assert!(
            html.contains("7 unchanged lines") && html.contains("&lt;old&gt;\n</del>"),
            "{html}"
        );
        assert_eq!(html.matches("same").count(), CONTEXT_LINES);
    }

    #[test]
    fn a_long_schema_is_cut_off_and_an_invalid_one_is_shown_as_it_is() {
        let long = Text::of(Format::Json, &format!("[{}1]", "1,".repeat(LINES_MAX)));
        assert_eq!((long.lines.lines().count(), long.is_whole), (LINES_MAX, false));
        let invalid = Text::of(Format::Avro, "}{");
        assert_eq!((invalid.lines.as_str(), invalid.is_whole), ("}{", true));
    }
}
