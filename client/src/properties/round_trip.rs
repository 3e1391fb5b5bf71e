//! Round-trip tests: a file in any notation that the grammar allows reads back as the original.

use proptest::collection::vec;
use proptest::prelude::*;

use super::{Properties, decode, parse};

/// A notation for one character.
#[derive(Clone, Copy, Debug)]
enum Style {
    /// Unchanged, if that reads back correctly.
    Plain,
    /// After a backslash, or as `\t`, `\n`, `\r` or `\f`.
    Escaped,
    /// As `\uXXXX`, twice if it has two code units.
    CodeUnits,
    /// After a backslash, a line break and ignored blanks.
    Continued,
}

fn style() -> impl Strategy<Value = Style> {
    prop_oneof![
        4 => Just(Style::Plain),
        2 => Just(Style::Escaped),
        1 => Just(Style::CodeUnits),
        1 => Just(Style::Continued),
    ]
}

fn character() -> impl Strategy<Value = char> {
    prop_oneof![
        4 => proptest::char::range('a', 'z'),
        3 => proptest::sample::select("=:#!\\ \t\n\r\u{c}u".chars().collect::<Vec<_>>()),
        1 => any::<char>(),
    ]
}

fn word(least: usize) -> impl Strategy<Value = Vec<(char, Style)>> {
    vec((character(), style()), least..8)
}

fn plain(word: &[(char, Style)]) -> String {
    word.iter().map(|(c, _)| *c).collect()
}

fn written(word: &[(char, Style)], line_end: &str) -> String {
    word.iter().map(|(c, style)| written_character(*c, *style, line_end)).collect()
}

fn written_character(c: char, style: Style, line_end: &str) -> String {
    let has_meaning = "=:#!\\ \t\n\r\u{c}".contains(c);
    match style {
        Style::Plain if !has_meaning => c.to_string(),
        Style::Continued => {
            format!("\\{line_end} \t{}", written_character(c, Style::Escaped, line_end))
        }
        // After a backslash, these letters have a special meaning.
        Style::Escaped if "tnrfu".contains(c) => c.to_string(),
        Style::Plain | Style::Escaped => match c {
            '\t' => r"\t".into(),
            '\n' => r"\n".into(),
            '\r' => r"\r".into(),
            '\u{c}' => r"\f".into(),
            c => format!("\\{c}"),
        },
        Style::CodeUnits => {
            c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")).collect()
        }
    }
}

proptest! {
    #[test]
    fn a_written_file_reads_back_unchanged(
        pairs in vec((word(1), word(0)), 0..6),
        separator in proptest::sample::select(vec!["=", ":", " ", " = ", "\t:\u{c}"]),
        line_end in proptest::sample::select(vec!["\n", "\r\n", "\r"]),
        between in proptest::sample::select(vec!["", "# a=b\\", "  ! c", " \t"]),
    ) {
        let mut text = String::new();
        for (key, value) in &pairs {
            let key = written(key, line_end);
            let value = written(value, line_end);
            text.push_str(&format!("{between}{line_end}{key}{separator}{value}{line_end}"));
        }
        let read = parse(&text).expect("well formed");
        let read: Vec<_> = read.into_iter().map(|property| (property.key, property.value)).collect();
        let meant: Vec<_> = pairs.iter().map(|(key, value)| (plain(key), plain(value))).collect();
        prop_assert_eq!(read, meant);
    }

    #[test]
    fn any_bytes_can_be_parsed(bytes in vec(any::<u8>(), 0..64)) {
        let text = decode(&bytes);
        let lines = text.split(['\n', '\r']).count();
        if let Ok(properties) = parse(&text) {
            prop_assert!(properties.iter().all(|property| (1..=lines).contains(&property.line)));
            let kept = Properties::parse(&bytes).expect("the same text");
            prop_assert!(properties.iter().all(|property| kept.get(&property.key).is_some()));
        }
    }
}
