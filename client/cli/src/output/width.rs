//! Widths: of the terminal, and of text on it.

use std::io::{self, IsTerminal};

use client::untrusted::printable_lines;
use ratatui::crossterm::terminal::window_size;
use ratatui::text::Span;

use super::paint::{spans, with_nonce};

/// The width of a terminal that does not report one, such as a serial line.
const USUAL_WIDTH: usize = 80;

/// Returns the number of columns of standard output, or `None` if it is not a terminal.
pub fn terminal_width() -> Option<usize> {
    io::stdout().is_terminal().then(|| match window_size() {
        Ok(size) if size.columns > 0 => usize::from(size.columns),
        _ => USUAL_WIDTH,
    })
}

/// Returns the number of rows of standard output, if it is a terminal that reports it.
pub fn terminal_height() -> Option<usize> {
    let size = io::stdout().is_terminal().then(window_size)?.ok()?;
    Some(usize::from(size.rows)).filter(|rows| *rows > 0)
}

/// Returns the number of columns that one line takes. It may be painted.
pub fn text_width(text: &str) -> usize {
    let of_span = |span: &str| printable_lines(span).chars().map(char_width).sum::<usize>();
    spans(text).map(|(_, span)| of_span(span)).sum()
}

/// Breaks text at spaces into lines of at most `width` columns. It may be painted.
///
/// The first line starts at column 0, and keeps its own spaces, so it may begin with a label. All
/// further lines begin with `indent` spaces. Only a word that is longer than a line is split.
pub fn wrap(text: &str, width: usize, indent: usize) -> String {
    let indent = indent.min(width.saturating_sub(2));
    let mut lines = Lines { text: String::new(), column: 0, width, indent };
    for (at, line) in text.split('\n').enumerate() {
        if at > 0 {
            lines.begin_line();
        }
        for word in line.split([' ', '\t']).enumerate() {
            match word {
                (0, first) => lines.push(first),
                (_, later) => lines.push_after_space(later),
            }
        }
    }
    Vec::from_iter(lines.text.split('\n').map(str::trim_end)).join("\n")
}

/// Text that is being wrapped.
struct Lines {
    text: String,
    /// The width of the last line.
    column: usize,
    width: usize,
    indent: usize,
}

impl Lines {
    fn begin_line(&mut self) {
        self.text.push('\n');
        self.text += &" ".repeat(self.indent);
        self.column = self.indent;
    }

    fn push_after_space(&mut self, word: &str) {
        let length = text_width(word);
        let overflows = self.column + 1 + length > self.width;
        if overflows && length > 0 && self.indent + length <= self.width {
            self.begin_line();
        } else {
            self.text.push(' ');
            self.column += 1;
        }
        self.push(word);
    }

    fn push(&mut self, word: &str) {
        for (code, span) in spans(word) {
            self.text += &with_nonce(code);
            for c in printable_lines(span).chars() {
                let length = char_width(c);
                if self.column + length > self.width {
                    self.begin_line();
                }
                self.text.push(c);
                self.column += length;
            }
        }
    }
}

/// Returns the number of columns that a printable character takes at most.
pub(super) fn char_width(c: char) -> usize {
    match c {
        // The variation selector makes the character before it an emoji of two columns.
        ' '..='~' | '\u{fe0f}' => 1,
        _ => Span::raw(&*c.encode_utf8(&mut [0; 4])).width(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::paint::{Tone, painted};
    use super::*;

    #[test]
    fn text_wraps_at_spaces_and_keeps_its_label() {
        assert_eq!(wrap("fix  one two three", 12, 5), "fix  one two\n     three");
        assert_eq!(wrap("  a\nb", 12, 2), "  a\n  b");
    }

    #[test]
    fn only_a_word_that_is_longer_than_a_line_is_split() {
        assert_eq!(wrap("a 0123456789", 8, 2), "a 012345\n  6789");
        assert_eq!(wrap("日本語", 5, 0), "日本\n語");
    }

    #[test]
    fn colors_have_no_width_and_an_escaped_character_takes_six_columns() {
        let text = format!("{} ok", painted(Tone::Bad, "wrong"));
        assert_eq!(text_width(&text), 8);
        assert_eq!(wrap(&text, 8, 0), text);
        assert_eq!(text_width("\x1b"), 6);
    }
}
