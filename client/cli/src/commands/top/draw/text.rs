//! Text that must fit a width, which is measured in the terminal's cells.

use client::untrusted::printable;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::ACCENT;

pub(super) fn width(text: &str) -> usize {
    Span::raw(text).width()
}

/// Shortens a text in its middle, because names often differ only at their ends.
pub(super) fn elide(text: &str, cells: usize) -> String {
    if width(text) <= cells {
        return text.to_owned();
    }
    let end = fitting(text.chars().rev(), cells.saturating_sub(1) / 3);
    let start = fitting(text.chars(), cells.saturating_sub(1 + width(&end)));
    start.chars().chain(['…']).chain(end.chars().rev()).collect()
}

/// Splits untrusted text into the tokens for [`wrap`]. A command in backticks is one token, so that
/// it can be copied.
pub(super) fn words(text: &str, style: Style) -> Vec<Line<'static>> {
    let mut tokens: Vec<Line<'static>> = Vec::new();
    for (index, part) in printable(text).split('`').enumerate() {
        let spans = match index % 2 {
            0 => Vec::from_iter(
                part.split_inclusive(' ').map(|word| Span::styled(word.to_owned(), style)),
            ),
            _ => vec![Span::styled(format!("`{part}`"), ACCENT)],
        };
        for span in spans {
            match tokens.last_mut().filter(|last| !last.to_string().ends_with(' ')) {
                Some(last) => last.push_span(span),
                None => tokens.push(span.into()),
            }
        }
    }
    tokens
}

/// Fills lines with tokens, each of which ends with its own spaces. Only a token that is longer
/// than a line is broken.
pub(super) fn wrap(tokens: Vec<Line<'static>>, cells: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    let mut line = Line::default();
    for token in tokens {
        let needed = width(token.to_string().trim_end());
        if needed <= cells && line.width() + needed > cells {
            lines.push(std::mem::take(&mut line));
        }
        for span in token.spans {
            let mut rest = span.content.as_ref();
            while cells > 1 && width(rest.trim_end()) > cells.saturating_sub(line.width()) {
                let start = fitting(rest.chars(), cells.saturating_sub(line.width()));
                rest = &rest[start.len()..];
                line.push_span(Span::styled(start, span.style));
                lines.push(std::mem::take(&mut line));
            }
            line.push_span(Span::styled(rest.to_owned(), span.style));
        }
    }
    if line.width() > 0 {
        lines.push(line);
    }
    lines
}

/// Like [`wrap`], but ends with an ellipsis after this many lines.
pub(super) fn wrap_within(
    tokens: Vec<Line<'static>>,
    cells: usize,
    height: usize,
) -> Vec<Line<'static>> {
    let mut lines = wrap(tokens, cells.saturating_sub(2));
    if lines.len() > height {
        lines.truncate(height);
        lines[height - 1].push_span("…");
    }
    lines
}

/// Puts a mark of two cells before the first line, and indents the others.
pub(super) fn marked(mark: &Span<'static>, mut lines: Vec<Line<'static>>) -> Vec<Line<'static>> {
    for (index, line) in lines.iter_mut().enumerate() {
        line.spans.insert(0, if index == 0 { mark.clone() } else { Span::raw("  ") });
    }
    lines
}

fn fitting(characters: impl Iterator<Item = char>, cells: usize) -> String {
    let mut used = 0;
    let fits = |character: &char| {
        used += width(character.encode_utf8(&mut [0; 4]));
        used <= cells
    };
    characters.take_while(fits).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_fits_its_width_and_commands_stay_whole() {
        assert_eq!(elide("apache_logs-17", 10), "apache…-17");
        assert_eq!(elide("日本語のログです", 8), "日本…す");
        let lines = wrap(words("Now run `group lag a`. 0123456789abcdefgh\x1b", Style::new()), 16);
        let lines = Vec::from_iter(lines.iter().map(ToString::to_string));
        assert_eq!(lines, ["Now run ", "`group lag a`. 0", "123456789abcdefg", r"h\u001b"]);
    }
}
