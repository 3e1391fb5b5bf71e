//! Wrapping text into justified lines.

use crate::kafka_scripts::jopt::tokens;

/// Wraps a string. The first line begins at the column `offset`, and the others are indented by
/// `indent`.
pub(super) fn wrap(text: &str, width: usize, offset: usize, indent: &str) -> String {
    let mut wrapped = String::new();
    let mut line = String::new();
    let mut length = offset;
    for token in tokens(text) {
        let token_width = token.chars().count();
        length += token_width;
        if length > width {
            wrapped.push_str(&justified(&line, width, length - token_width));
            wrapped.push('\n');
            wrapped.push_str(indent);
            line.clear();
            length = indent.len() + token_width;
        }
        line.push_str(token);
        if token.ends_with('\n') {
            wrapped.push_str(&line);
            wrapped.push_str(indent);
            line.clear();
            length = indent.len();
        }
    }
    wrapped + &line
}

/// Trims a line, and widens the gaps between its words to fill the width. If the gaps cannot all be
/// equal, those in the middle get one extra space.
fn justified(line: &str, width: usize, length: usize) -> String {
    let trimmed = line.trim_matches(' ');
    let missing =
        width as i64 - (length as i64 - (line.chars().count() - trimmed.chars().count()) as i64);
    let gaps = gaps(trimmed) as i64;
    if gaps == 0 {
        return trimmed.to_owned();
    }
    let each = missing / gaps;
    let rest = missing % gaps;
    let first = (gaps - rest + 1) / 2;
    let mut justified = String::new();
    let mut gap = 0;
    let mut inside = false;
    for c in trimmed.chars() {
        if c == ' ' && !inside {
            let more = each + i64::from((first..first + rest).contains(&gap));
            justified.extend(std::iter::repeat_n(' ', usize::try_from(more).unwrap_or(0)));
            gap += 1;
        }
        inside = c == ' ';
        justified.push(c);
    }
    justified
}

/// Returns the number of gaps between words.
fn gaps(text: &str) -> usize {
    let before = std::iter::once('x').chain(text.chars());
    text.chars().zip(before).filter(|(c, before)| *c == ' ' && *before != ' ').count()
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn all_lines_but_the_last_are_justified() {
        let text = "The server(s) to connect to. Comma-separated list of Kafka brokers";
        let expected =
            "The   server(s)   to\n  connect to. Comma-\n  separated list  of\n  Kafka brokers";
        assert_eq!(wrap(text, 20, 0, "  "), expected);
    }
}
