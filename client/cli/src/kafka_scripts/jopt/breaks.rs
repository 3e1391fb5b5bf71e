//! An emulation of Java's `BreakIterator`, which determines the line breaks of help pages.
//!
//! A line can only break between tokens. A token has up to three parts: opening brackets or quotes,
//! then a core (a number, or a run of letters and most symbols), then dashes or closing
//! punctuation. Tokens that are joined by `'` or `$` stay together. Trailing spaces and at most one
//! tab belong to the preceding token. Only ASCII is handled precisely, since help pages contain
//! nothing else.

fn is_blank(c: u8) -> bool {
    c == b' ' || c == b'\n'
}

fn is_break(c: u8) -> bool {
    c == b'\t' || c == 0x0c
}

fn is_dash(c: u8) -> bool {
    c == b'-'
}

fn is_glue(c: u8) -> bool {
    matches!(c, b'\'' | b'$')
}

fn opens(c: u8) -> bool {
    matches!(c, b'(' | b'[' | b'{' | b'"')
}

fn closes(c: u8) -> bool {
    matches!(c, b')' | b']' | b'}' | b'!' | b'%' | b'.' | b',' | b':' | b';' | b'?' | b'"')
}

fn is_core(c: u8) -> bool {
    !(is_blank(c) || is_break(c) || is_dash(c) || is_glue(c) || opens(c) || closes(c))
}

/// Splits a string into tokens between which a line can break.
pub(in crate::kafka_scripts) fn tokens(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let mut end = token_end(rest.as_bytes()).max(1);
        while !rest.is_char_boundary(end) {
            end += 1;
        }
        let (token, after) = rest.split_at(end);
        tokens.push(token);
        rest = after;
    }
    tokens
}

/// Returns the end of the run of matching bytes that begins at `from`.
fn run(text: &[u8], from: usize, predicate: impl Fn(u8) -> bool) -> usize {
    from + text.iter().skip(from).take_while(|c| predicate(**c)).count()
}

fn token_end(text: &[u8]) -> usize {
    let mut end = word_end(text, 0);
    loop {
        let glued = run(text, end, is_glue);
        if glued == end {
            break;
        }
        end = word_end(text, glued);
    }
    let word = end;
    end = run(text, end, is_blank);
    if word > 0 && text[end..].starts_with(b"()") {
        end = run(text, run(text, end + 2, closes), is_blank);
    }
    end + usize::from(text.get(end).is_some_and(|c| is_break(*c)))
}

/// Returns the end of the longest word. Its core is either letters and symbols, or a number with
/// periods and commas.
fn word_end(text: &[u8], from: usize) -> usize {
    let plain = suffix_end(text, run(text, run(text, from, opens), is_core));
    number_end(text, from).map_or(plain, |end| plain.max(suffix_end(text, end)))
}

fn number_end(text: &[u8], from: usize) -> Option<usize> {
    let start = run(text, from, |c| opens(c) || is_dash(c));
    let digits = |from: usize| run(text, from, |c| c.is_ascii_digit());
    let mut end = digits(start);
    if end == start {
        return None;
    }
    while matches!(text.get(end), Some(b'.' | b',')) && digits(end + 1) > end + 1 {
        end = digits(end + 1);
    }
    Some(end)
}

fn suffix_end(text: &[u8], from: usize) -> usize {
    match run(text, from, is_dash) {
        end if end > from => end,
        _ => run(text, from, closes),
    }
}

#[cfg(test)]
mod tests {
    use super::tokens;

    #[test]
    fn lines_break_where_java_breaks_them() {
        for (text, expected) in [
            ("foo (bar) baz", "foo |(bar) |baz"),
            ("replication.throttled.replicas", "replication.|throttled.|replicas"),
            ("with --create.", "with |--|create."),
            ("a12.5b -1 1.2.3 1-2", "a12.|5b |-1 |1.2.3 |1-|2"),
            ("{\"p\":1}", "{\"p\":|1}"),
            ("k1=v1,k2=v2", "k1=v1,|k2=v2"),
            ("the 'a' it's host:9092", "the |'a' |it's |host:|9092"),
            ("\ta\tb", "\t|a\t|b"),
            ("option(s) x", "option|(s) |x"),
        ] {
            assert_eq!(tokens(text).join("|"), expected, "{text}");
        }
    }
}
